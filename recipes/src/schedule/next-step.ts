/** Decides from the stored schedule and the servers' time which tick is due. */

import { latestTick, type TickAfter, type Timing, ticksOf } from '../work/ticks.ts';
import type { CatchUp, ScheduleState, StoredSchedule } from './schedule-znodes.ts';

/** A schedule as this instance was told it. */
export interface Plan {
  readonly timing: Timing;
  readonly tickAfter: TickAfter;
  readonly catchUp: CatchUp;
  /** `oncePerPeriod`: the period that has begun is due, unless it is recorded as done or given up. */
  readonly owesCurrentPeriod: boolean;
}

export type Step =
  | { readonly kind: 'run'; readonly tick: number; readonly since: number }
  | { readonly kind: 'wait'; readonly until: number; readonly since: number };

/** With `skip`, a tick may begin this late. A fail-over takes a session timeout, which is at most 40 s by default. */
const LATE_MS_MAX = 60_000;

/** `joinedAt` is the time at which this instance started the schedule. */
export function nextStep(
  plan: Plan,
  stored: Pick<StoredSchedule, 'lastTick' | 'state'>,
  { now, joinedAt }: { readonly now: number; readonly joinedAt: number },
): Step {
  const { tickAfter, catchUp } = plan;
  const since = sinceOf(plan, stored, { now, joinedAt });
  const first = tickAfter(Math.max(since, stored.lastTick ?? since));
  if (first > now) return { kind: 'wait', until: first, since };
  if (catchUp === 'all') return { kind: 'run', tick: first, since };

  const tick = latestTick(tickAfter, { tick: first, now });
  const isOnTime = tick >= joinedAt && now - tick <= LATE_MS_MAX;
  const isBegun = stored.state?.begun?.tick === tick || stored.state?.open?.tick === tick;
  if (catchUp === 'once' || isOnTime || isBegun) return { kind: 'run', tick, since };
  return { kind: 'wait', until: tickAfter(tick), since: tick };
}

function sinceOf(
  { timing, owesCurrentPeriod }: Plan,
  { lastTick, state }: Pick<StoredSchedule, 'lastTick' | 'state'>,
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
  return Math.min(owed - 1, Math.max(joinedAt, state.since), now);
}

const isSameTiming = (one: Timing, other: Timing): boolean =>
  one.cron === other.cron && one.timeZone === other.timeZone && one.everyMs === other.everyMs;

/** Undefined if this process can't compute it: another one may know more time zones. */
export function firstOwedTick(state: ScheduleState, lastTick: number | undefined): number | undefined {
  try {
    return ticksOf(state)(Math.max(state.since, lastTick ?? state.since));
  } catch {
    return undefined;
  }
}
