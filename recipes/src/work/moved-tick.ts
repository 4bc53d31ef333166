/** Finds the run that a change of timing would lose, because it has moved from the future into the past. */
import { latestTick, type TickAfter } from './ticks.ts';
import { TimeZone } from './time-zone.ts';

interface TimingChange {
  readonly former: TickAfter;
  readonly tickAfter: TickAfter;
  /** That of the new timing. */
  readonly timeZone: string | undefined;
  /** The last run, and the tick that the former timing has after it. */
  readonly last: number;
  readonly owed: number;
  /** When the new timing begins. It is before `owed`. */
  readonly now: number;
}

/** The passed tick of the new timing that stands for `owed`, unless its next one does. */
export function movedTick({ former, tickAfter, timeZone, last, owed, now }: TimingChange): number | undefined {
  const first = tickAfter(last);
  if (first > now) return undefined;
  const zone = new TimeZone(timeZone ?? 'UTC');
  // Days count first: 22:00 stands for 04:00 of its own day, although that of the next day is nearer.
  const isNearerLater = (time: number, earlier: number, later: number): boolean =>
    (2 * zone.dayOf(time) - zone.dayOf(earlier) - zone.dayOf(later) || 2 * time - earlier - later) > 0;
  const tick = latestTick(tickAfter, { tick: first, now });
  return isNearerLater(tick, last, owed) && isNearerLater(tickAfter(now), owed, former(owed)) ? tick : undefined;
}
