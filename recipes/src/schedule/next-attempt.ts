/** Decides what the leader does next. It weighs the tick that is due against a failure's pause, `runNow` and `pause`. */
import { RETRY_PAUSE_MS_MAX } from '../work/failure-policy.ts';
import { nextStep, type TickPlan } from './next-step.ts';
import type { OpenTick, ScheduleState, ScheduleZnodes } from './schedule-znodes.ts';

/** `state` is to be stored first. */
export type NextAttempt = { readonly state: ScheduleState } & (
  | { readonly kind: 'takeRequest' }
  | { readonly kind: 'begin'; readonly open: OpenTick }
  | { readonly kind: 'wait'; readonly until: number }
);

export interface Situation {
  readonly now: number;
  /** When this instance started the schedule. */
  readonly joinedAt: number;
  readonly isPaused: boolean;
  /** When `runNow` was called, if no leader has taken that request. */
  readonly requestedAt: number | undefined;
}

/** No attempt is running. */
export function nextAttempt(
  plan: TickPlan,
  stored: Pick<ScheduleZnodes, 'lastTick' | 'state'>,
  situation: Situation,
): NextAttempt {
  const { now, isPaused, requestedAt } = situation;
  const { lastTick } = stored;
  // Deleting the record is an operator's way to start afresh.
  const isReset = lastTick === undefined && stored.state?.finished !== undefined;
  const earlier = isReset ? undefined : stored.state;
  const step = nextStep(
    plan,
    { lastTick, state: stored.state && { ...stored.state, open: earlier?.open, givenUp: earlier?.givenUp } },
    situation,
  );
  const due = step.kind === 'run' ? step.tick : undefined;
  // A later tick replaces one that is not done.
  const left = earlier?.open?.isManual || earlier?.open?.tick === due ? earlier?.open : undefined;
  // A tick that has never run awaits no retry. In a pause it counts as missed, and otherwise a request waits for it.
  const isUnstarted = left !== undefined && !left.isRequested && !hasRun(left, earlier?.runs);
  const open = isUnstarted && isPaused ? undefined : left;
  const state: ScheduleState = {
    schedule: 1,
    ...plan.timing,
    catchUp: plan.catchUp,
    since: step.since,
    missed: step.missed,
    begun: open && earlier?.begun,
    finished: earlier?.finished,
    error: earlier?.error,
    open,
    givenUp: earlier?.givenUp,
    lastJob: earlier?.lastJob,
    runs: stored.state?.runs,
  };

  if (isUnstarted && !isPaused) return { kind: 'begin', state, open: left };
  // 1. A request retries the tick that is not done, or else makes a tick of its own.
  if (requestedAt !== undefined) {
    const asked: OpenTick =
      open !== undefined && !open.isManual ? open : { ...toOpen(manualTick(state, requestedAt)), isManual: true };
    return { kind: 'takeRequest', state: { ...state, open: { ...asked, retryAt: undefined, isRequested: true } } };
  }
  // 2. What was asked for goes first, also in a pause.
  if (open?.isRequested) return { kind: 'begin', state, open };
  if (isPaused) return { kind: 'wait', state, until: Number.POSITIVE_INFINITY };
  // 3. A new tick does not wait for the pause of an earlier one.
  if (step.kind === 'run' && (open === undefined || open.isManual))
    return { kind: 'begin', state, open: toOpen(step.tick) };
  const nextTick = step.kind === 'wait' ? step.until : plan.tickAfter(now);
  if (open === undefined) return { kind: 'wait', state, until: nextTick };
  // 4. The open tick is retried. A pause longer than any that we set comes from a clock that was ahead.
  const { retryAt = now } = open;
  if (retryAt <= now || retryAt - now > 2 * RETRY_PAUSE_MS_MAX) return { kind: 'begin', state, open };
  return {
    kind: 'wait',
    state,
    until: plan.catchUp === 'all' && !open.isManual ? retryAt : Math.min(retryAt, nextTick),
  };
}

/** A tick is stored before its work begins, and a pause, a request or a stop may come between. */
const hasRun = ({ tick, attempts, crashes }: OpenTick, runs: ScheduleState['runs']): boolean =>
  attempts + crashes > 0 || runs?.[0]?.tick === tick;

const toOpen = (tick: number): OpenTick => ({ tick, attempts: 0, crashes: 0 });

/** A tick names its job, so it differs from those before it, even if a test's clock stands still. */
function manualTick({ runs = [] }: ScheduleState, requestedAt: number): number {
  const taken = runs.map(({ tick }) => tick).filter((tick) => tick < requestedAt + 1_000);
  return taken.reduce((free, tick) => Math.max(free, tick + 1), requestedAt);
}
