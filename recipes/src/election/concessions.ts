/**
 * How often a candidate makes way for better ones. One in a crash loop asks again and again, and remembers nothing. So
 * the others keep a growing interval between their concessions, and lead meanwhile.
 */

/** It is longer than the default session, for which a killed leader blocks the line. */
const FIRST_INTERVAL_MS = 60_000;
const INTERVAL_MS_MAX = 16 * 60_000;
/** If nobody has asked for this long after an interval, the better one has proved itself. */
const STEADY_MS = 10 * 60_000;

export class Concessions {
  /** The highest priority that it has made way for since the interval began to grow. */
  #priority = 0;
  #intervalMs = 0;
  #endAt = 0;

  /** How long a leader goes on before it makes way for this priority, ms. A higher one than before need not wait. */
  waitMs(priority: number, now: number): number {
    return priority > this.#priority ? 0 : Math.max(0, this.#endAt - now);
  }

  /**
   * Whether a candidate passes its turn. The intervals of the candidates end at slightly different times, and that must
   * not cause short leaderships. So half an interval will do.
   */
  mayPass(priority: number, now: number): boolean {
    return this.waitMs(priority, now) <= this.#intervalMs / 2;
  }

  note(priority: number, now: number): void {
    const isFirst = priority > this.#priority || now > this.#endAt + STEADY_MS;
    if (isFirst) this.#priority = priority;
    this.#intervalMs = isFirst ? FIRST_INTERVAL_MS : Math.min(2 * this.#intervalMs, INTERVAL_MS_MAX);
    this.#endAt = now + this.#intervalMs;
  }
}
