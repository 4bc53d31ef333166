/**
 * Turns the times of a wall clock into instants, across changes of daylight saving time. A wall time is written as the
 * instant at which a clock in UTC shows the same. The rules are those of classic cron:
 *
 * - A fixed time of day runs once on every day. If the clock skips it, it runs at the moment of the change. If the clock
 *   shows it twice, it runs the first time.
 * - Other expressions follow the clock: they match nothing in a skipped hour, and twice in a repeated one.
 */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { nameOfKind } from 'zookeeper-client-ts/internal';

export interface WallTimes {
  /** The first matching wall time later than `wall`; infinite if there is none. */
  readonly after: (wall: number) => number;
  readonly isFixedTime: boolean;
}

/** No change moves a clock by more than this, and two changes are more than three times this apart. */
const CHANGE_MS_MAX = 86_400_000;

export class TimeZone {
  readonly #format: Intl.DateTimeFormat;

  /** @throws InvalidArgumentError */
  constructor(name: unknown) {
    const remedy = "pass an IANA name, such as 'Europe/Berlin' or 'UTC'";
    if (typeof name !== 'string')
      throw new InvalidArgumentError('timeZone', `${nameOfKind(name)} is no zone: ${remedy}`);
    try {
      this.#format = new Intl.DateTimeFormat('en-US', { timeZone: name, timeZoneName: 'longOffset' });
    } catch (cause) {
      throw new InvalidArgumentError('timeZone', `${JSON.stringify(name)} is unknown: ${remedy}`, { cause });
    }
  }

  /** The first instant later than `time` at which one of the wall times is due. */
  nextInstant(times: WallTimes, time: number): number {
    let from = time + 1;
    for (;;) {
      const offset = this.#offsetAt(from);
      const firstWall = times.isFixedTime ? this.#firstNewWall(from, offset) : from + offset;
      const instant = Math.max(times.after(firstWall - 1) - offset, from);
      if (instant === Number.POSITIVE_INFINITY) return instant;
      // Two changes may lie in between, and cancel each other. Only one near the instant matters.
      if (instant - from > 3 * CHANGE_MS_MAX) from = instant - 2 * CHANGE_MS_MAX;
      else if (this.#offsetAt(instant) === offset) return instant;
      else from = this.#changeBetween(from, instant);
    }
  }

  /** The date on the wall at that instant, in days since 1970. */
  dayOf(instant: number): number {
    return Number.isFinite(instant) ? Math.floor((instant + this.#offsetAt(instant)) / 86_400_000) : instant;
  }

  /** The first wall time that the clock has not reached before `instant`. */
  #firstNewWall(instant: number, offset: number): number {
    const earlier = instant - CHANGE_MS_MAX;
    const earlierOffset = this.#offsetAt(earlier);
    if (earlierOffset === offset) return instant + offset;
    const change = this.#changeBetween(earlier, instant);
    const wallAtChange = change + earlierOffset;
    return change === instant ? wallAtChange : Math.max(wallAtChange, instant + offset);
  }

  /** The first instant that has the offset of `later`. */
  #changeBetween(earlier: number, later: number): number {
    const offset = this.#offsetAt(later);
    let [before, after] = [earlier, later];
    while (after - before > 1) {
      const middle = Math.floor((before + after) / 2);
      if (this.#offsetAt(middle) === offset) after = middle;
      else before = middle;
    }
    return after;
  }

  /** How far the wall clock is ahead of UTC, in ms. */
  #offsetAt(instant: number): number {
    const [, sign, hours = 0, minutes = 0, seconds = 0] =
      /GMT(\D)(\d+):(\d+)(?::(\d+))?/.exec(this.#format.format(instant)) ?? [];
    const ms = ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1_000;
    return sign === '+' ? ms : -ms;
  }
}
