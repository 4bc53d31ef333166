/** Reads a schedule from outside. It writes nothing, and needs no running instance. */
import { type CuratorFramework, joinPath } from 'zookeeper-client-ts';
import { type CallLimit, LimitedCalls } from '../call/limited-call.ts';
import { checkRecipe } from '../call/recipe-arguments.ts';
import { leaderOf } from '../election/participant.ts';
import type { JobFailure } from '../work/stored-failure.ts';
import { isPausedAt } from './controls.ts';
import { firstOwedTick } from './next-step.ts';
import { readStored } from './schedule-znodes.ts';

/** Times are the servers'. The settings are those of the latest leader that has stored any. */
export interface ScheduleStatus {
  readonly cron: string | undefined;
  /** Set together with `cron`. */
  readonly timeZone: string | undefined;
  readonly everyMs: number | undefined;
  readonly catchUp: 'skip' | 'once' | 'all' | undefined;
  /** The last finished tick. The details are missing if its leader has stored none. */
  readonly lastRun:
    | { readonly tick: Date; readonly startedAt?: Date; readonly durationMs?: number; readonly by?: string }
    | undefined;
  /**
   * The first tick that is neither done, skipped, given up nor running. A time in the past means that the schedule is late.
   * Undefined while it is paused.
   */
  readonly nextRun: Date | undefined;
  /** What the work last threw, or why the schedule stands still. The next finished run clears it. */
  readonly lastError:
    | (Partial<JobFailure> & { readonly message: string; readonly at: Date; readonly by: string })
    | undefined;
  /** The `id` of the instance that runs the ticks; undefined if no instance is up. */
  readonly leader: string | undefined;
  /** The tick that the leader is working on. */
  readonly running: { readonly tick: Date; readonly startedAt: Date } | undefined;
}

/**
 * Apart from {@link ScheduleStatus}, because programs make values of that type.
 * @inline
 */
type ScheduleAttempts = {
  /** The tick that pauses after a failure, and when its next attempt is due. A later tick may replace it before. */
  readonly retry: { readonly tick: Date; readonly attempt: number; readonly at: Date } | undefined;
  readonly isPaused: boolean;
  /** The last attempts that have ended, newest first: at most 20, and fewer if their errors are long. */
  readonly runs: readonly {
    readonly tick: Date;
    /** Counts from 1. Crashes and interruptions don't raise it. */
    readonly attempt: number;
    /** `skipped`: the last job was unfinished. `interrupted`: it was stopped, and does not count. */
    readonly outcome: 'done' | 'skipped' | 'failed' | 'crashed' | 'interrupted';
    readonly startedAt: Date;
    /** Unknown after a crash. */
    readonly durationMs: number | undefined;
    readonly by: string;
    /** The beginning of the error's message. */
    readonly error: string | undefined;
    /** Whether `runNow` made this tick. */
    readonly isManual: boolean;
  }[];
};

/**
 * Reads the state of a `schedule` or a `oncePerPeriod`. Resolves to undefined if none has ever led at this path.
 * @throws DeserializationError if a later version or another program wrote the state
 */
export async function readSchedule(
  client: CuratorFramework,
  path: string,
  options: CallLimit = {},
): Promise<(ScheduleStatus & ScheduleAttempts) | undefined> {
  checkRecipe(client, path);
  return await new LimitedCalls(client, path).run('readSchedule(client, path, options)', options, (signal) =>
    statusOf(client, path, signal),
  );
}

async function statusOf(
  client: CuratorFramework,
  path: string,
  signal: AbortSignal,
): Promise<(ScheduleStatus & ScheduleAttempts) | undefined> {
  const { hasRecord, lastTick, state } = await readStored(client, path, signal);
  if (!hasRecord && state === undefined) return undefined;
  const { begun, finished, error, open, runs = [] } = state ?? {};
  const isUndone = (tick: number) => open?.isManual || lastTick === undefined || tick > lastTick;
  const isOpen = begun !== undefined && isUndone(begun.tick) && (open === undefined || open.runBy !== undefined);
  const [leader, runner, isPaused] = await Promise.all([
    leaderOf(client, { path, lineName: 'lock-', signal }),
    isOpen ? client.checkExists(joinPath(path, begun.znode), { signal }) : undefined,
    isPausedAt(client, path, signal),
  ]);
  const running = runner && begun;
  const next = new Date(
    (state && firstOwedTick(state, running && !open?.isManual ? running.tick : lastTick)) ?? Number.NaN,
  );
  const details = finished?.tick === lastTick &&
    finished && { startedAt: new Date(finished.startedAt), durationMs: finished.durationMs, by: finished.by };
  return {
    cron: state?.cron,
    timeZone: state?.timeZone,
    everyMs: state?.everyMs,
    catchUp: state?.catchUp,
    lastRun: lastTick === undefined ? undefined : { tick: new Date(lastTick), ...details },
    nextRun: isPaused || Number.isNaN(next.getTime()) ? undefined : next,
    lastError: error && { name: 'Error', ...error, at: new Date(error.at) },
    leader: leader?.id,
    running: running && { tick: new Date(running.tick), startedAt: new Date(running.startedAt) },
    retry:
      open?.retryAt !== undefined && isUndone(open.tick)
        ? { tick: new Date(open.tick), attempt: open.attempts + 1, at: new Date(open.retryAt) }
        : undefined,
    isPaused,
    runs: runs.map(({ tick, attempt, outcome, startedAt, durationMs, by, error, isManual }) => ({
      tick: new Date(tick),
      attempt,
      outcome,
      startedAt: new Date(startedAt),
      durationMs,
      by,
      error,
      isManual: isManual === true,
    })),
  };
}
