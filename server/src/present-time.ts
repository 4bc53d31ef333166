import type { Clock, Millis } from './ports.ts';

/**
 * Monotonic time, minus the time that the server was frozen or starved of CPU. The timeouts of peers count by it, so a
 * server doesn't take its own absence for their silence.
 *
 * Invariant: it never falls. After a thaw, bytes may be read before the overdue alarm rings. If only the alarm noticed
 * the freeze, the deadlines of that moment would then lie too far ahead, by its whole length.
 */
export class PresentTime {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #tickTimeMs: Millis;
  #awayMs: Millis = 0;
  #readAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'now'>, tickTimeMs: Millis) {
    this.#clock = clock;
    this.#tickTimeMs = tickTimeMs;
  }

  /** How far the machine's clock is ahead. */
  get awayMs(): Millis {
    return this.#awayMs;
  }

  /** @param alarmAt when the server meant to wake, by the machine's clock. More than a tick after it, it was away. */
  now(alarmAt: Millis): Millis {
    const now = this.#clock.now();
    const lateMs = now - Math.max(alarmAt, this.#readAt);
    if (lateMs > this.#tickTimeMs) this.#awayMs += lateMs;
    this.#readAt = now;
    return now - this.#awayMs;
  }
}
