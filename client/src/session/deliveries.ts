/**
 * Queues replies and events for the user, in order of arrival (the event thread of ZooKeeper's Java client). No user
 * code runs while bytes are being parsed.
 *
 * A reply settles a promise, whose continuations run later. An event that follows a reply waits for those
 * continuations, so that it cannot overtake the reply. A reply that follows an event need not wait, because listeners
 * run synchronously.
 */
import { ITEM_BYTES, UNDELIVERED_BYTES_MAX } from '../checks/memory-limits.ts';
import type { Clock } from './ports.ts';

interface Delivery {
  readonly kind: 'answer' | 'event';
  readonly run: () => void;
  /** How many bytes the session had received by then. */
  readonly receivedBytes: number;
}

export class Deliveries {
  readonly #clock: Clock;
  /** In order of arrival. Those before `#next` are delivered, and cleared. */
  #waiting: (Delivery | undefined)[] = [];
  #next = 0;
  #receivedBytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether a later turn of the event loop will deliver more replies. Events don't count, because they may never end. */
  get hasBacklog(): boolean {
    return this.#waiting.some((each) => each?.kind === 'answer');
  }

  /** Whether the session should stop reading. Replies that alternate with events can arrive faster than they leave. */
  get isOverloaded(): boolean {
    const oldest = this.#waiting[this.#next];
    if (oldest === undefined) return false;
    const count = this.#waiting.length - this.#next;
    return this.#receivedBytes - oldest.receivedBytes + count * ITEM_BYTES > UNDELIVERED_BYTES_MAX;
  }

  onReceived(byteCount: number): void {
    this.#receivedBytes += byteCount;
  }

  /** `run` must not throw. */
  add(kind: Delivery['kind'], run: () => void): void {
    this.#waiting.push({ kind, run, receivedBytes: this.#receivedBytes });
    if (this.#waiting.length === 1) this.#clock.soon(() => this.#deliver());
  }

  #deliver(): void {
    let answered = false;
    // Deliveries added during the loop are appended and delivered too.
    for (let next = this.#waiting[this.#next]; next !== undefined; next = this.#waiting[this.#next]) {
      const { kind, run } = next;
      if (kind === 'event' && answered) break;
      answered = answered || kind === 'answer';
      run();
      this.#waiting[this.#next++] = undefined;
    }
    // Trim the queue only after the loop, so that `add` does not schedule a second turn.
    if (2 * this.#next >= this.#waiting.length) {
      this.#waiting = this.#waiting.slice(this.#next);
      this.#next = 0;
    }
    if (this.#waiting.length > 0) this.#clock.soon(() => this.#deliver());
  }
}
