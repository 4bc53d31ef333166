/** Runs work at the times of a cron expression or a period, in one of all instances of a service. */
import { type CuratorFramework, InvalidArgumentError } from 'zookeeper-client-ts';
import { checkOptions, nameOfKind, optionNames } from 'zookeeper-client-ts/internal';
import type { CallLimit } from '../limited-call.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { checkRecipe } from '../recipe-arguments.ts';
import { CATCH_UPS } from './schedule-znodes.ts';
import { Scheduler, type Work } from './scheduler.ts';
import { ticksOf } from './ticks.ts';

/** Either `cron` or `everyMs` is needed. */
export interface ScheduleOptions {
  /** Minute, hour, day, month and weekday, such as `30 2 * * MON-FRI`. A sixth field in front gives the seconds. */
  readonly cron?: string | undefined;
  /** The IANA name of the time zone of `cron`. Default: `UTC`, whatever the machine's zone. */
  readonly timeZone?: string | undefined;
  /** The time between two ticks. They count from 1970-01-01T00:00Z. */
  readonly everyMs?: number | undefined;
  /** What becomes of missed ticks: none runs, the latest runs (the default), or all run in order. */
  readonly catchUp?: 'skip' | 'once' | 'all' | undefined;
  /** This instance's name, for `readSchedule` and the console. Default: what a lock stores, as a rule `host:pid`. */
  readonly id?: string | undefined;
}

/** The job that a schedule adds at each tick. Its id is `<path>@<tick in ISO 8601>`. */
export interface ScheduledJob<T> {
  /** A `JobQueue`, or anything else that ignores an id which it knows. The result of `add` is awaited. */
  readonly queue: { add(data: T, options: { readonly id: string; readonly signal: AbortSignal }): unknown };
  /** The job's data, or a function that makes it for a tick. */
  readonly data: T | ((tick: Date) => T | Promise<T>);
}

const OPTIONS = optionNames<keyof ScheduleOptions>({
  cron: true,
  timeZone: true,
  everyMs: true,
  catchUp: true,
  id: true,
});

/**
 * Runs `work` at each tick, in one of the processes that use the same path. The servers' clock decides, and runs never
 * overlap. A new schedule begins with its next tick. Returns a function that stops this instance and waits for its work.
 *
 * If `work` throws, the client emits `error`, and the tick is retried after a growing pause. If the leader crashes during
 * the work, the next leader starts it again. Unless `catchUp` is `all`, a later tick replaces one that is not done. When
 * `leadership.signal` fires, finish soon, or throw to mark the work as not done.
 *
 *     const stop = schedule(client, '/jobs/report', { cron: '0 6 * * *', timeZone: 'Europe/Berlin' }, (leadership, tick) =>
 *       report(tick, leadership.signal),
 *     );
 *
 * @throws InvalidArgumentError, also for an invalid expression or an unknown time zone
 */
export function schedule<T>(
  client: CuratorFramework,
  path: string,
  options: ScheduleOptions,
  work: ((leadership: Ownership, tick: Date) => unknown) | ScheduledJob<T>,
): (options?: CallLimit) => Promise<void> {
  checkRecipe(client, path);
  checkOptions('schedule(client, path, options, work)', options, OPTIONS);
  const { cron, everyMs, timeZone = cron === undefined ? undefined : 'UTC', catchUp = 'once', id } = options;
  const timing = { cron, timeZone, everyMs };
  const tickAfter = ticksOf(timing);
  if (!CATCH_UPS.includes(catchUp)) throw new InvalidArgumentError('catchUp', "pass 'skip', 'once' or 'all'");
  const plan = { timing, tickAfter, catchUp, owesCurrentPeriod: false, id };
  return new Scheduler(client, path, plan, typeof work === 'function' ? work : toWork(path, work)).stop;
}

/** A job's id has at most 256 characters, and the tick takes 25. */
const JOB_PATH_LENGTH_MAX = 231;

function toWork<T>(path: string, job: ScheduledJob<T>): Work {
  if (typeof job?.queue?.add !== 'function' || !('data' in job)) {
    throw new InvalidArgumentError('work', `a function or { queue, data } is needed, not ${nameOfKind(job)}`);
  }
  if (path.length > JOB_PATH_LENGTH_MAX) {
    throw new InvalidArgumentError(
      'path',
      `it is part of each job's id: use at most ${JOB_PATH_LENGTH_MAX} characters`,
    );
  }
  const { queue, data } = job;
  // A queue can't store a function, so `T` is none.
  const dataAt = typeof data === 'function' ? (data as (tick: Date) => T | Promise<T>) : () => data;
  return async ({ signal }, tick) => {
    const id = `${path}@${tick.toISOString()}`;
    await queue.add(await dataAt(tick), { id, signal });
  };
}
