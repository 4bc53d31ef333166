/**
 * Queues replies and events for the user, in order of arrival (the event thread of ZooKeeper's Java client). No user
 * code runs while bytes are being parsed.
 *
 * A reply settles a promise, whose continuations run later. An event that follows a reply waits for those
 * continuations, so that it cannot overtake the reply. A reply that follows an event need not wait, because listeners
 * run synchronously.
 */
import type { Clock } from './transport.ts';

type Delivery = { readonly kind: 'answer' | 'event'; readonly run: () => void };

export class Deliveries {
  readonly #clock: Clock;
  /** In order of arrival. Its length is bounded by what was received or requested. */
  #waiting: Delivery[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether a later turn of the event loop will deliver more. */
  get hasBacklog(): boolean {
    return this.#waiting.length > 0;
  }

  /** `run` must not throw. */
  add(kind: Delivery['kind'], run: () => void): void {
    this.#waiting.push({ kind, run });
    if (this.#waiting.length === 1) this.#clock.soon(() => this.#deliver());
  }

  #deliver(): void {
    let answered = false;
    let count = 0;
    // Deliveries added during the loop are appended and delivered too.
    for (const { kind, run } of this.#waiting) {
      if (kind === 'event' && answered) break;
      answered = answered || kind === 'answer';
      run();
      count++;
    }
    // Trim the queue only after the loop, so that `add` does not schedule a second turn.
    this.#waiting = this.#waiting.slice(count);
    if (this.#waiting.length > 0) this.#clock.soon(() => this.#deliver());
  }
}
