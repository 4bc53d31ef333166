import { type Clock, type Millis, postponed } from './ports.ts';
import { PresentTime } from './present-time.ts';

/** A server's one alarm. How late it rings shows how long the server was away. */
export class Alarm {
  readonly #clock: Clock;
  readonly #presentTime: PresentTime;
  readonly #wake: (lateMs: Millis, presentMs: Millis) => void;
  #at: Millis = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, tickTimeMs: Millis, wake: (lateMs: Millis, presentMs: Millis) => void) {
    this.#clock = clock;
    this.#presentTime = new PresentTime(clock, tickTimeMs);
    this.#wake = wake;
  }

  /** See {@link PresentTime}. */
  presentMs(): Millis {
    return this.#presentTime.now(this.#at);
  }

  /** The time on the machine's clock for a deadline that counts by {@link presentMs}. */
  toClockMs(deadline: Millis): Millis {
    return postponed(deadline, this.#presentTime.awayMs);
  }

  /** Only an earlier deadline resets it. */
  ringBy(at: Millis): void {
    if (at >= this.#at) return;
    this.#at = at;
    this.#clock.setAlarm(at, () => this.#ring());
  }

  stop(): void {
    this.#clock.setAlarm(Number.POSITIVE_INFINITY, () => undefined);
  }

  #ring(): void {
    const lateMs = this.#clock.now() - this.#at;
    const presentMs = this.presentMs();
    this.#at = Number.POSITIVE_INFINITY;
    this.#wake(lateMs, presentMs);
  }
}
