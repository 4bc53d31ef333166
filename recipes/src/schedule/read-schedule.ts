/** Reads a schedule from outside. It writes nothing, and needs no running instance. */
import { type CuratorFramework, joinPath } from 'zookeeper-client-ts';
import { type CallLimit, LimitedCalls } from '../call/limited-call.ts';
import { checkRecipe } from '../call/recipe-arguments.ts';
import { leaderOf } from '../election/participant.ts';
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
  /** The first tick that is neither done, skipped nor running. A time in the past means that the schedule is late. */
  readonly nextRun: Date | undefined;
  /** What the work last threw, or why the schedule stands still. The next finished tick clears it. */
  readonly lastError: { readonly message: string; readonly at: Date; readonly by: string } | undefined;
  /** The `id` of the instance that runs the ticks; undefined if no instance is up. */
  readonly leader: string | undefined;
  /** The tick that the leader is working on. */
  readonly running: { readonly tick: Date; readonly startedAt: Date } | undefined;
}

/**
 * Reads the state of a `schedule` or a `oncePerPeriod`. Resolves to undefined if none has ever led at this path.
 * @throws DeserializationError if a later version or another program wrote the state
 */
export async function readSchedule(
  client: CuratorFramework,
  path: string,
  options: CallLimit = {},
): Promise<ScheduleStatus | undefined> {
  checkRecipe(client, path);
  return await new LimitedCalls(client, path).run('readSchedule(client, path, options)', options, (signal) =>
    statusOf(client, path, signal),
  );
}

async function statusOf(
  client: CuratorFramework,
  path: string,
  signal: AbortSignal,
): Promise<ScheduleStatus | undefined> {
  const { hasRecord, lastTick, state } = await readStored(client, path, signal);
  if (!hasRecord && state === undefined) return undefined;
  const { begun, finished, error } = state ?? {};
  const isOpen = begun !== undefined && (lastTick === undefined || begun.tick > lastTick);
  const [leader, runner] = await Promise.all([
    leaderOf(client, { path, lineName: 'lock-', signal }),
    isOpen ? client.checkExists(joinPath(path, begun.znode), { signal }) : undefined,
  ]);
  const running = runner && begun;
  const next = new Date((state && firstOwedTick(state, running?.tick ?? lastTick)) ?? Number.NaN);
  const details = finished?.tick === lastTick &&
    finished && { startedAt: new Date(finished.startedAt), durationMs: finished.durationMs, by: finished.by };
  return {
    cron: state?.cron,
    timeZone: state?.timeZone,
    everyMs: state?.everyMs,
    catchUp: state?.catchUp,
    lastRun: lastTick === undefined ? undefined : { tick: new Date(lastTick), ...details },
    nextRun: Number.isNaN(next.getTime()) ? undefined : next,
    lastError: error && { message: error.message, at: new Date(error.at), by: error.by },
    leader: leader?.id,
    running: running && { tick: new Date(running.tick), startedAt: new Date(running.startedAt) },
  };
}
