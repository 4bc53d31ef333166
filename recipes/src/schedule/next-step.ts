/** Decides from the stored schedule and the servers' time which tick is due. */

import { movedTick } from '../work/moved-tick.ts';
import { latestTick, type TickAfter, type Timing, ticksOf } from '../work/ticks.ts';
import type { CatchUp, ScheduleState, ScheduleZnodes } from './schedule-znodes.ts';

/** A schedule as this instance was told it. */
export interface TickPlan {
  readonly timing: Timing;
  readonly tickAfter: TickAfter;
  readonly catchUp: CatchUp;
  /** `oncePerPeriod`: the period that has begun is due, unless it is recorded as done or given up. */
  readonly owesCurrentPeriod: boolean;
}

export type Step = Pick<ScheduleState, 'since' | 'missed'> &
  ({ readonly kind: 'run'; readonly tick: number } | { readonly kind: 'wait'; readonly until: number });

/** With `skip`, a tick may begin this late. A fail-over takes a session timeout, which is at most 40 s by default. */
const LATE_MS_MAX = 60_000;

/** `joinedAt` is the time at which this instance started the schedule. */
export function nextStep(
  plan: TickPlan,
  stored: Pick<ScheduleZnodes, 'lastTick' | 'state'>,
  { now, joinedAt }: { readonly now: number; readonly joinedAt: number },
): Step {
  const { catchUp } = plan;
  const since = sinceOf(plan, stored, { now, joinedAt });
  const from = Math.max(since, stored.lastTick ?? since);
  const missed = missedOf(plan, stored.state, { from, now });
  const tickAfter = withTick(plan.tickAfter, missed);
  const first = tickAfter(from);
  if (first > now) return { kind: 'wait', until: first, since };
  if (catchUp === 'all') return { kind: 'run', tick: first, since, missed };

  const tick = latestTick(tickAfter, { tick: first, now });
  const isOnTime = tick >= joinedAt && now - tick <= LATE_MS_MAX;
  const isBegun = stored.state?.begun?.tick === tick || stored.state?.open?.tick === tick;
  if (catchUp === 'once' || isOnTime || isBegun) return { kind: 'run', tick, since, missed };
  return { kind: 'wait', until: tickAfter(tick), since: tick };
}

function sinceOf(
  { timing, tickAfter, owesCurrentPeriod }: TickPlan,
  { lastTick, state }: Pick<ScheduleZnodes, 'lastTick' | 'state'>,
  { now, joinedAt }: { readonly now: number; readonly joinedAt: number },
): number {
  if (owesCurrentPeriod) {
    const period = now - (now % (timing.everyMs ?? 1));
    return state?.givenUp === period ? period : period - 1;
  }
  // 1. A new schedule begins when it was started. One that only has a record goes on from there.
  if (state === undefined) return Math.min(lastTick ?? joinedAt, now);
  // 2. An operator has deleted the record. That must not replay all ticks since the first.
  if (lastTick === undefined && state.finished !== undefined) return now;
  // 3. A clock that was ahead may have left a later `since`. Lowering it repeats nothing, because the record stays.
  if (isSameTiming(state, timing)) return Math.min(state.since, now);
  // 4. A new timing applies from the first tick that the old one still owes, or else from this instance's start.
  const owed = firstOwedTick(state, lastTick) ?? Number.POSITIVE_INFINITY;
  const since = Math.min(owed - 1, Math.max(joinedAt, state.since), now);
  const former = storedTicksOf(state);
  if (former === undefined || owed <= now || !Number.isFinite(owed)) return since;
  // 5. The old timing's next run may have moved to a time that has passed.
  const last = Math.max(state.since, lastTick ?? state.since);
  const moved = movedTick({ former, tickAfter, timeZone: timing.timeZone, last, owed, now: since });
  return moved === undefined ? since : moved - 1;
}

/** The tick after `from` that a former timing owes, unless the new one makes up for it. */
function missedOf(
  { timing, tickAfter, catchUp, owesCurrentPeriod }: TickPlan,
  state: ScheduleState | undefined,
  { from, now }: { readonly from: number; readonly now: number },
): number | undefined {
  if (state === undefined || owesCurrentPeriod) return undefined;
  if (isSameTiming(state, timing)) return (state.missed ?? from) > from ? state.missed : undefined;
  const former = storedTicksOf(state);
  const tick = former?.(from) ?? Number.POSITIVE_INFINITY;
  if (former === undefined || tick > now) return undefined;
  const missed = catchUp === 'all' ? tick : latestTick(former, { tick, now });
  // A run that has moved from 04:00 to 06:00 is still the same run.
  const next = tickAfter(from);
  const isMadeUp = next < (missed + former(missed)) / 2 || (catchUp !== 'all' && next <= now);
  return isMadeUp ? undefined : missed;
}

const withTick = (tickAfter: TickAfter, tick: number | undefined): TickAfter =>
  tick === undefined ? tickAfter : (time) => (time < tick ? Math.min(tick, tickAfter(time)) : tickAfter(time));

const isSameTiming = (one: Timing, other: Timing): boolean =>
  one.cron === other.cron && one.timeZone === other.timeZone && one.everyMs === other.everyMs;

export const firstOwedTick = (state: ScheduleState, lastTick: number | undefined): number | undefined =>
  storedTicksOf(state)?.(Math.max(state.since, lastTick ?? state.since));

/** Undefined if this process can't compute them: another one may know more time zones. */
function storedTicksOf(state: ScheduleState): TickAfter | undefined {
  try {
    return withTick(ticksOf(state), state.missed);
  } catch {
    return undefined;
  }
}
