/** How the end of an attempt changes the stored state: the counts, the pause, the error and the list of runs. */
import {
  DEFAULT_MAX_CRASHES,
  type FailurePolicy,
  pauseAfterFailure,
  retryPauseAfter,
  TooManyCrashesError,
  toFailurePolicy,
} from '../work/failure-policy.ts';
import { toFailure } from '../work/stored-failure.ts';
import type { TickPlan } from './next-step.ts';
import type { OpenTick, ScheduleState, StoredRun } from './schedule-znodes.ts';

/** The state while an attempt runs. */
export type RunningState = ScheduleState & {
  readonly begun: NonNullable<ScheduleState['begun']>;
  readonly open: OpenTick & { readonly runBy: string };
};

export const isRunning = (state: ScheduleState | undefined): state is RunningState =>
  state?.begun !== undefined && state.open?.runBy !== undefined;

/** The end of an attempt, as its own instance sees it. */
export type Ending = { readonly durationMs: number } & (
  | { readonly outcome: 'done' | 'skipped'; readonly lastJob: number | undefined }
  | { readonly outcome: 'failed'; readonly thrown: unknown }
  | { readonly outcome: 'interrupted' }
);

/** @throws InvalidArgumentError */
export function toTickPolicy(plan: TickPlan, options: Parameters<typeof toFailurePolicy>[0]): FailurePolicy {
  // These two promise to leave nothing out, so only the program may set them a limit.
  const keepsTrying = plan.catchUp === 'all' || plan.owesCurrentPeriod;
  const policy = toFailurePolicy(options, {
    attempts: Number.POSITIVE_INFINITY,
    maxCrashes: keepsTrying ? Number.POSITIVE_INFINITY : DEFAULT_MAX_CRASHES,
  });
  // Attempts without a limit must become rarer, and a pause of 0 never grows.
  return Number.isFinite(policy.attempts) ? policy : { ...policy, retryPauseMs: Math.max(policy.retryPauseMs, 1) };
}

export function afterEnding(state: RunningState, ending: Ending, policy: FailurePolicy): ScheduleState {
  const { outcome, durationMs } = ending;
  const { tick, startedAt } = state.begun;
  const by = state.open.runBy;
  if (ending.outcome === 'interrupted')
    return { ...withoutAttempt(state), runs: runsWith(state, { outcome, durationMs }) };
  if (ending.outcome === 'failed') {
    const error = { ...toFailure(ending.thrown), at: startedAt + durationMs, by };
    const attempts = state.open.attempts + 1;
    const pauseMs = pauseAfterFailure(policy, attempts, ending.thrown);
    const failed = { ...state, error, runs: runsWith(state, { outcome, durationMs, error: error.message }) };
    return pauseMs === undefined ? givenUp(failed) : pausing(failed, { attempts, retryAt: error.at + pauseMs });
  }
  return {
    ...state,
    begun: undefined,
    finished: state.open.isManual ? state.finished : { tick, startedAt, durationMs, by },
    error: undefined,
    open: undefined,
    lastJob: ending.lastJob,
    runs: runsWith(state, { outcome, durationMs }),
  };
}

/** For an attempt that counts for nothing. */
export const withoutAttempt = (state: RunningState): ScheduleState => ({
  ...state,
  open: { ...state.open, runBy: undefined },
});

/** The first pause of a tick that has crashed three times, and is not given up. An instance needs time to start again. */
const PAUSE_AFTER_CRASHES_MS = 10_000;

export interface Crash {
  readonly state: ScheduleState;
  readonly error: Error;
  /** The tick is given up, or crashes go on, perhaps one for each tick. A single one may be a machine's. */
  readonly isSerious: boolean;
}

/** For a leader that finds the attempt of an earlier one still open. */
export function afterCrash(state: RunningState, policy: FailurePolicy, now: number): Crash {
  const by = state.open.runBy;
  const crashes = state.open.crashes + 1;
  const isGivenUp = crashes >= policy.maxCrashes;
  const error = isGivenUp
    ? new TooManyCrashesError(`its instance died or lost its session ${crashes} times (maxCrashes), last ${by}`)
    : new Error(`its instance ${by} died or lost its session`);
  const runs = runsWith(state, { outcome: 'crashed' });
  // The stack is that of the finder, which says nothing about the crash.
  const crashed = { ...state, runs, error: { name: error.name, message: error.message, at: now, by } };
  if (isGivenUp) return { state: givenUp(crashed), error, isSerious: true };
  if (crashes >= DEFAULT_MAX_CRASHES) {
    const retryAt = now + retryPauseAfter(crashes - DEFAULT_MAX_CRASHES + 1, PAUSE_AFTER_CRASHES_MS);
    return { state: pausing(crashed, { crashes, retryAt }), error, isSerious: true };
  }
  const inARow = runs.slice(0, DEFAULT_MAX_CRASHES).filter(({ outcome }) => outcome === 'crashed').length;
  const open = { ...state.open, crashes, runBy: undefined };
  return { state: { ...crashed, open }, error, isSerious: inARow === DEFAULT_MAX_CRASHES };
}

/** `begun` stays, because a reader of the state may take it as the sign that the tick is to be retried. */
const pausing = (state: RunningState, counts: Partial<OpenTick>): ScheduleState => ({
  ...state,
  open: { ...state.open, ...counts, runBy: undefined, isRequested: undefined },
});

/** The record stays, because the tick is not done. `since` keeps it from running again. */
function givenUp(state: RunningState): ScheduleState {
  const { tick, isManual } = state.open;
  const closed = { ...state, begun: undefined, open: undefined };
  return isManual ? closed : { ...closed, since: Math.max(state.since, tick), givenUp: tick };
}

/** The leader writes the state three times for each tick, so the list is short. */
const RUNS_MAX = { count: 20, bytes: 4_096, errorLength: 200 };

function runsWith(
  { begun, open, runs: earlier = [] }: RunningState,
  { outcome, durationMs, error }: Pick<StoredRun, 'outcome' | 'durationMs' | 'error'>,
): StoredRun[] {
  const run: StoredRun = {
    tick: open.tick,
    attempt: open.attempts + 1,
    outcome,
    startedAt: begun.startedAt,
    durationMs,
    by: open.runBy,
    error: error?.slice(0, RUNS_MAX.errorLength),
    isManual: open.isManual,
  };
  const runs = [run, ...earlier].slice(0, RUNS_MAX.count);
  while (Buffer.byteLength(JSON.stringify(runs)) > RUNS_MAX.bytes) runs.pop();
  return runs;
}
