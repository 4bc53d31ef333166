/**
 * How often a candidate makes way for better ones. One in a crash loop asks again and again, and remembers nothing. So
 * the others keep a growing interval between their concessions, and lead meanwhile.
 *
 * What must always hold: the time for which dead sessions block the line counts neither as that interval nor as steady.
 */

const FIRST_INTERVAL_MS = 60_000;
const INTERVAL_MS_MAX = 16 * 60_000;
/** If nobody has asked for this long after an interval, the better one has proved itself. */
const STEADY_MS = 10 * 60_000;

export class Concessions {
  #intervalMs = 0;
  #endAt = -Infinity;

  /** How long a leader goes on before it makes way, ms. */
  waitMs(now: number): number {
    return Math.max(0, this.#endAt - now);
  }

  /**
   * Whether a candidate passes its turn. The intervals of the candidates end at slightly different times, and that must
   * not cause short leaderships. So half an interval will do.
   */
  mayPass(now: number): boolean {
    return this.waitMs(now) <= this.#intervalMs / 2;
  }

  /**
   * The interval begins when the candidate's turn comes back, or else when the better ones could all have died in their
   * turns. If it takes longer than that, somebody has led.
   * @param betterOnes how many it makes way for
   */
  note(now: number, betterOnes: number, sessionMs: number): void {
    const isFirst = now > this.#endAt + STEADY_MS;
    this.#intervalMs = isFirst ? FIRST_INTERVAL_MS : Math.min(2 * this.#intervalMs, INTERVAL_MS_MAX);
    // A session in a folder lasts an hour, but ends with its process.
    this.#endAt = now + betterOnes * Math.min(1.5 * sessionMs, STEADY_MS) + this.#intervalMs;
  }

  onTurn(now: number): void {
    this.#endAt = Math.min(this.#endAt, now + this.#intervalMs);
  }
}
