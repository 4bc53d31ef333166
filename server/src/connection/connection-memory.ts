import { JuteWriter } from 'zookeeper-protocol-ts';
import { assert } from '../invariant.ts';

/** Memory limits for all connections together, in bytes. */
export interface ConnectionMemoryLimits {
  /** Received bytes that are not being processed yet: incomplete frames and unread complete ones. */
  readonly inboundBytesMax: number;
  /** Answers and events that clients have not read. */
  readonly outboundBytesMax: number;
  /** A request above this size is large; -1: none is (`largeRequestThreshold`). */
  readonly largeRequestThreshold: number;
  /** Large requests that are being processed (`largeRequestMaxBytes`). */
  readonly largeRequestBytesMax: number;
}

/** The initial size of a reply buffer. */
const REPLY_CHUNK_BYTES = 16 * 1024;

/**
 * The number of connections that can buffer output at once. When another needs a writer, the oldest borrower sends its
 * buffer. A turn with ten thousand pings therefore needs no more memory than one with 64.
 */
const WRITERS_MAX = 64;

/** Holds a writer. `send` must return it with {@link ConnectionMemory.giveBackWriter}. */
export interface WriterBorrower {
  send(): void;
}

/**
 * Counts the memory of all connections against the limits, and lends them writers for a turn. An idle connection holds
 * no writer.
 *
 * Invariants: a closed connection has released everything, so all sums are 0 without connections (MEM-1). A writer has
 * one borrower (MEM-2).
 */
export class ConnectionMemory {
  readonly limits: ConnectionMemoryLimits;
  #inbound = 0;
  #outbound = 0;
  #largeRequests = 0;
  /** Free writers. Free and borrowed writers together never exceed `WRITERS_MAX`. */
  readonly #writers: JuteWriter[] = [];
  /** Oldest first. A `Set` would allocate a new table whenever it empties, which is once a turn. */
  readonly #borrowers: WriterBorrower[] = [];

  constructor(limits: ConnectionMemoryLimits) {
    this.limits = limits;
  }

  /** Current usage, in bytes. */
  get held(): { readonly inbound: number; readonly outbound: number; readonly largeRequests: number } {
    return { inbound: this.#inbound, outbound: this.#outbound, largeRequests: this.#largeRequests };
  }

  /** Whether unread output exceeds its limit, so that the server must disconnect a client. */
  get isOutboundOver(): boolean {
    return this.#outbound > this.limits.outboundBytesMax;
  }

  /**
   * Counts received bytes; a negative number releases them.
   * @returns false if the total exceeds the limit
   */
  addInbound(bytes: number): boolean {
    this.#inbound += bytes;
    return this.#inbound <= this.limits.inboundBytesMax;
  }

  addOutbound(bytes: number): void {
    this.#outbound += bytes;
  }

  isLarge(requestBytes: number): boolean {
    const { largeRequestThreshold } = this.limits;
    return largeRequestThreshold >= 0 && requestBytes > largeRequestThreshold;
  }

  /** @returns false, and takes nothing, if there is no room for a large request of this size */
  takeLargeRequest(bytes: number): boolean {
    if (this.#largeRequests + bytes > this.limits.largeRequestBytesMax) return false;
    this.#largeRequests += bytes;
    return true;
  }

  giveBackLargeRequest(bytes: number): void {
    this.#largeRequests -= bytes;
  }

  /** Lends an empty writer. Must not be called while another borrower is in the middle of a frame. */
  borrowWriter(borrower: WriterBorrower): JuteWriter {
    if (this.#borrowers.length === WRITERS_MAX) this.#borrowers[0]?.send();
    this.#borrowers.push(borrower);
    return this.#writers.pop() ?? new JuteWriter(REPLY_CHUNK_BYTES);
  }

  /** Takes a writer back. If `takenBytes` shows that it has grown, it is not reused. */
  giveBackWriter(borrower: WriterBorrower, writer: JuteWriter, { takenBytes }: { takenBytes: number }): void {
    const index = this.#borrowers.indexOf(borrower);
    assert(index >= 0, 'MEM-2: a writer is given back once');
    if (index === 0) this.#borrowers.shift();
    else this.#borrowers.splice(index, 1);
    if (takenBytes <= REPLY_CHUNK_BYTES) this.#writers.push(writer);
  }
}
