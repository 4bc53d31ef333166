import { JuteWriter, MarshallingError, type Zxid } from 'zookeeper-protocol-ts';
import { isError } from 'zookeeper-protocol-ts/internal';
import { LearnerStatistics } from '../admin/learner-statistics.ts';
import { assert, InvariantError } from '../invariant.ts';
import type { Millis, Stream, StreamHandler } from '../ports.ts';
import type { LinkId } from '../zab/contract.ts';
import { packetsOf, type QuorumMessage, type Sender, writeMessage } from '../zab/messages.ts';
import { proposalBytesMax } from '../zab/proposal.ts';
import { QuorumPacketReader } from './quorum-packets.ts';
import { SnapshotStream } from './snapshot-stream.ts';

/** Receives the events of a {@link QuorumStream}. */
export interface QuorumStreamOwner {
  /** The largest request of a client, in bytes. */
  readonly frameBytesMax: number;
  /** Default: {@link QUEUED_BYTES_MAX}. */
  readonly queuedBytesMax?: number | undefined;
  onMessage(link: LinkId, message: QuorumMessage): void;
  /** Called once, whoever ended it. */
  onLinkClosed(link: LinkId, reason: string): void;
  /** The owner must call {@link QuorumStream.flush} at the end of the turn. */
  onLinkWritten(stream: QuorumStream): void;
  /** Part of the history was sent. The owner must call {@link QuorumStream.sendMore} in a later turn. */
  onHistoryTaken(stream: QuorumStream): void;
  /** All slices of {@link QuorumStream.sendHistory} were written. */
  onHistorySent(link: LinkId): void;
}

/** Receives a snapshot chunk by chunk. */
export interface SnapshotSink {
  write(bytes: Uint8Array): void;
  /** All of it has arrived. */
  end(): void;
}

/**
 * A stream between a leader and a learner (`LearnerHandler`, `Learner`). It carries packets in both directions, and at
 * most one snapshot from the leader. The packets of a turn are sent in one write. History is sent slice by slice, as
 * the stream drains.
 */
export class QuorumStream implements StreamHandler {
  readonly link: LinkId;
  readonly statistics: LearnerStatistics;
  readonly #owner: QuorumStreamOwner;
  readonly #stream: Stream;
  readonly #sender: Sender;
  readonly #packets: QuorumPacketReader;
  readonly #queuedBytesMax: number;
  readonly #writer = new JuteWriter(64 * 1024);
  /** A snapshot is being received. */
  #snapshot: { readonly stream: SnapshotStream; readonly sink: SnapshotSink } | undefined;
  /** The rest of the history that is being sent. */
  #slices: Generator<Uint8Array, void, void> | undefined;
  #isPaused = false;
  /** Bytes that were received but not read, because the stream is paused. */
  #unread = EMPTY;
  #isClosed = false;
  #hasSpoken = false;
  /** Whether the other end has dialled, and has left before its first byte, as health checks do. */
  isProbe = false;

  /** Packets written since the stream last drained. */
  #queuedPackets = 0;

  /** @param sender the role of the other end */
  constructor(link: LinkId, owner: QuorumStreamOwner, stream: Stream, sender: Sender, establishedAt: Millis = 0) {
    this.link = link;
    this.statistics = new LearnerStatistics(establishedAt);
    this.#owner = owner;
    this.#stream = stream;
    this.#sender = sender;
    const bytesMax = proposalBytesMax(owner.frameBytesMax);
    this.#queuedBytesMax = Math.max(owner.queuedBytesMax ?? QUEUED_BYTES_MAX, 4 * bytesMax);
    this.#packets = new QuorumPacketReader({
      bytesMax: sender === 'leader' ? Math.max(LEADER_BYTES_MAX, bytesMax) : bytesMax,
    });
  }

  get remote(): string {
    return `${this.#stream.remote.host}:${this.#stream.remote.port}`;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get queuedPackets(): number {
    return this.queuedBytes === 0 ? 0 : this.#queuedPackets;
  }

  get queuedBytes(): number {
    return this.#writer.length + this.#stream.queuedBytes;
  }

  send(message: QuorumMessage): void {
    if (this.#isClosed) return;
    const packets = packetsOf(message);
    this.#queuedPackets += packets;
    this.statistics.onSent(zxidOf(message), packets);
    assert(this.#slices === undefined, 'ZAB-5: nothing is sent in the middle of the history');
    writeMessage(this.#writer, message);
    this.#owner.onLinkWritten(this);
  }

  /**
   * Sends a snapshot or a part of the log, slice by slice as the other end takes them. Nothing else may be sent before
   * {@link QuorumStreamOwner.onHistorySent}. If the generator throws, the stream closes.
   */
  sendHistory(slices: Generator<Uint8Array, void, void>): void {
    this.flush();
    if (this.#isClosed) {
      slices.return();
      return;
    }
    this.#slices = slices;
    this.sendMore();
  }

  /** Sends more slices of the history while the stream has room. */
  sendMore(): void {
    while (this.#slices !== undefined && !this.#isClosed && this.#stream.queuedBytes < HISTORY_BYTES_QUEUED_MAX) {
      const slice = this.#nextSlice(this.#slices);
      if (slice !== undefined) {
        this.#stream.write(slice);
        continue;
      }
      if (this.#isClosed) return;
      this.#slices = undefined;
      this.#owner.onHistorySent(this.link);
    }
  }

  /** Treats the bytes after the last received packet as a snapshot. */
  receiveSnapshot(sink: SnapshotSink): void {
    this.#snapshot = { stream: new SnapshotStream((bytes) => sink.write(bytes)), sink };
  }

  /** Reads nothing more until {@link resume}, not even what has arrived. */
  pause(): void {
    if (this.#isPaused || this.#isClosed) return;
    this.#isPaused = true;
    this.#stream.pause();
  }

  resume(): void {
    if (!this.#isPaused || this.#isClosed) return;
    this.#isPaused = false;
    this.#stream.resume();
    const unread = this.#unread;
    this.#unread = EMPTY;
    this.onBytes(unread);
  }

  flush(): void {
    if (this.#isClosed || this.#writer.length === 0) return;
    this.#stream.write(this.#writer.take());
    if (this.#stream.queuedBytes <= this.#queuedBytesMax) return;
    this.#stream.destroy();
    this.#end(`it does not read: ${this.#stream.queuedBytes} bytes wait for it`);
  }

  close(reason: string): void {
    if (this.#isClosed) return;
    this.flush();
    this.#stream.close();
    this.#end(reason);
  }

  onBytes(bytes: Uint8Array): void {
    if (this.#isClosed) return;
    this.#hasSpoken = true;
    try {
      this.#read(bytes);
    } catch (error) {
      if (!(error instanceof MarshallingError)) throw error;
      this.close(`unreadable: ${error.message}`);
    }
  }

  onDrain(): void {
    this.#queuedPackets = 0;
    if (this.#slices === undefined) return;
    // Continue in a later turn. The kernel may accept megabytes at once, which would starve other work.
    this.#owner.onHistoryTaken(this);
  }

  onClose(error: Error | undefined): void {
    this.isProbe = !this.#hasSpoken && this.#sender !== 'leader';
    this.#end(error === undefined ? 'closed by the other end' : error.message);
  }

  #read(bytes: Uint8Array): void {
    let rest = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    while (!this.#isClosed && !this.#isPaused) {
      const behind = this.#snapshot === undefined ? this.#readPackets(rest) : this.#readSnapshot(this.#snapshot, rest);
      if (behind === undefined) return;
      rest = behind;
    }
    // One chunk: nothing arrives while the stream is paused.
    if (this.#isPaused) this.#unread = Buffer.concat([this.#unread, rest]);
  }

  /** @returns the bytes after the snapshot, once it is complete */
  #readSnapshot({ stream, sink }: { stream: SnapshotStream; sink: SnapshotSink }, bytes: Buffer): Buffer | undefined {
    const behind = stream.push(bytes);
    if (behind === undefined) return undefined;
    this.#snapshot = undefined;
    sink.end();
    return behind;
  }

  /** @returns the remaining bytes, if a packet started a snapshot or paused the stream */
  #readPackets(bytes: Buffer): Buffer | undefined {
    this.#packets.push(bytes);
    while (!this.#isClosed) {
      const message = this.#packets.nextMessage(this.#sender);
      if (message === undefined) return undefined;
      this.statistics.onReceived({ isRequest: message.kind === 'request' }, packetsOf(message));
      this.#owner.onMessage(this.link, message);
      if (this.#snapshot !== undefined || this.#isPaused) return this.#packets.takeRest();
    }
    return undefined;
  }

  /** @returns undefined after the last slice, or after a read error has closed the stream */
  #nextSlice(slices: Generator<Uint8Array, void, void>): Uint8Array | undefined {
    try {
      const { done, value } = slices.next();
      return done === true ? undefined : value;
    } catch (error) {
      if (!isError(error) || error instanceof InvariantError) throw error;
      this.close(`the history can't be read: ${error.message}`);
      return undefined;
    }
  }

  #end(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    // Release the snapshot. Until then, the tree retains the old state of changed znodes.
    this.#slices?.return();
    this.#slices = undefined;
    this.#unread = EMPTY;
    this.#owner.onLinkClosed(this.link, reason);
  }
}

/** The zxid that a message refers to. */
const zxidOf = (message: QuorumMessage): Zxid | undefined =>
  'zxid' in message ? message.zxid : 'batch' in message ? message.batch.last : undefined;

const EMPTY = Buffer.alloc(0);
/**
 * The largest transaction accepted from a leader. An Apache ZooKeeper leader may propose one that its own learners
 * reject, such as closing a session with many ephemerals. The ensemble survives if enough others accept it.
 */
const LEADER_BYTES_MAX = 256 * 1024 * 1024;
/** Limit for history bytes queued in this process. The kernel buffers at least as much again. */
const HISTORY_BYTES_QUEUED_MAX = 128 * 1024;
/**
 * A peer with more unread bytes is disconnected, so that it can't exhaust the leader's memory. `WriteWindow` keeps a
 * quorum far below it. Four of the largest transactions always fit.
 */
const QUEUED_BYTES_MAX = 256 * 1024 * 1024;
