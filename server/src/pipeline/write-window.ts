import { Fifo } from '../fifo.ts';
import type { Request } from '../request/request.ts';
import type { Writes } from './writes.ts';

/** A quarter of what may wait on a stream between servers, so that a quorum is never dropped for being slow. */
const WINDOW_BYTES_MAX = 64 * 1024 * 1024;

export interface WriteWindowOptions<R extends Request> {
  readonly writes: Writes<R>;
  readonly logQueuedBytesMax: number;
  /** Bytes of log that are not durable yet. */
  readonly logQueuedBytes: () => number;
  /** A further limit for the bytes that wait for their commit, which follows the free space. Default: none. */
  readonly uncommittedBytesMax?: (() => number) | undefined;
}

/**
 * Limits the bytes of writes that wait for a quorum, or for this server's disk. Further writes wait here, from
 * whichever client or learner they come. Reads of other sessions and pings go on meanwhile.
 *
 * Invariant: writes and syncs leave in the order of their arrival. The last one that fits may exceed the limit.
 */
export class WriteWindow<R extends Request> {
  readonly #writes: Writes<R>;
  readonly #uncommittedBytesMax: (() => number) | undefined;
  readonly #logQueuedBytesMax: number;
  readonly #logQueuedBytes: () => number;
  readonly #waiting = new Fifo<() => void>();
  #isStopped = false;

  constructor({ writes, logQueuedBytesMax, logQueuedBytes, uncommittedBytesMax }: WriteWindowOptions<R>) {
    this.#writes = writes;
    this.#uncommittedBytesMax = uncommittedBytesMax;
    this.#logQueuedBytesMax = logQueuedBytesMax;
    this.#logQueuedBytes = logQueuedBytes;
  }

  get #pendingBytesMax(): number {
    return Math.min(this.#logQueuedBytesMax, WINDOW_BYTES_MAX, this.#uncommittedBytesMax?.() ?? WINDOW_BYTES_MAX);
  }

  get isFull(): boolean {
    return this.#writes.pendingBytes > this.#pendingBytesMax || this.#logQueuedBytes() > this.#logQueuedBytesMax;
  }

  /** Whether {@link release} would pass something on. */
  get mayRelease(): boolean {
    return this.#waiting.length > 0 && !this.#isStopped && !this.isFull;
  }

  submit(request: R): void {
    if (this.#isStopped) return;
    if (this.#waiting.length > 0 || this.isFull) this.#holdBack('submit', request);
    else this.#writes.submit(request);
  }

  sync(request: R): void {
    if (this.#isStopped) return;
    if (this.#waiting.length > 0 || this.isFull) this.#holdBack('sync', request);
    else this.#writes.sync(request);
  }

  /** A method of its own, because a closure would cost each call of the two above an allocation. */
  #holdBack(kind: 'submit' | 'sync', request: R): void {
    this.#waiting.push(() => this.#writes[kind](request));
  }

  /** Calls `send` once the writes that wait now have left. */
  afterWaiting(send: () => void): void {
    if (this.#waiting.length === 0) return send();
    this.#waiting.push(() => {
      this.flush();
      send();
    });
  }

  /** Passes on the waiting requests that fit now. */
  release(): void {
    while (this.mayRelease) this.#waiting.shift()?.();
  }

  flush(): void {
    if (!this.#isStopped) this.#writes.flush();
  }

  /** Passes nothing on any more, even in the middle of a turn. */
  stop(): void {
    this.#isStopped = true;
  }
}
