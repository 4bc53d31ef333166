/** Runs work at the times of a cron expression or a period, in one of all instances of a service. */
import { type CuratorFramework, InvalidArgumentError } from 'zookeeper-client-ts';
import { checkOptions, optionNames, withHabits } from 'zookeeper-client-ts/internal';
import { checkRecipe } from '../call/recipe-arguments.ts';
import { SCHEDULE_HABITS, SCHEDULE_USAGE } from '../habits/cron.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { POLICY_OPTIONS } from '../work/failure-policy.ts';
import { ticksOf } from '../work/ticks.ts';
import { toTickPolicy } from './run-end.ts';
import { type ScheduleHandle, toHandle } from './schedule-handle.ts';
import { CATCH_UPS } from './schedule-znodes.ts';
import { type ScheduledJob, toTask } from './scheduled-job.ts';
import { Scheduler } from './scheduler.ts';

/** Either `cron` or `everyMs` is needed. */
export interface ScheduleOptions {
  /**
   * Minute, hour, day, month and weekday, such as `30 2 * * MON-FRI`. A sixth field in front gives the seconds. If both
   * day and weekday are given, either may match. The day `L` is the last of a month, and the weekday `MON#1` is its
   * first Monday. `@hourly`, `@daily`, `@weekly`, `@monthly` and `@yearly` tick at the start of each; weeks start on
   * Sunday. A day that never comes, such as 30 February, is refused. The step `5/15` means every 15, from 5 on.
   *
   * An expression names fixed times if its seconds, minutes and hours have no `*` and no `/`. Fixed times run once on
   * each of their days, also when daylight saving time begins or ends. Other expressions follow the clock.
   *
   * | expression        | the clock skips from 02:00 to 03:00 | the clock repeats 02:00 to 03:00 |
   * | ----------------- | ----------------------------------- | -------------------------------- |
   * | `30 2 * * *`      | runs at 03:00                       | runs at the first 02:30          |
   * | `0,30 2,3 * * *`  | runs once at 03:00, then at 03:30   | runs at each of its times once   |
   * | `0,30 * * * *`    | runs every 30 minutes               | runs every 30 minutes            |
   * | `0-59/30 2 * * *` | does not run on that day            | runs four times                  |
   */
  readonly cron?: string | undefined;
  /** The IANA name of the time zone of `cron`. Default: `UTC`, whatever the machine's zone. */
  readonly timeZone?: string | undefined;
  /** The time between two ticks. They count from 1970-01-01T00:00Z. */
  readonly everyMs?: number | undefined;
  /**
   * What becomes of ticks that were missed while no instance was up, during an outage, or while earlier work was
   * running:
   * - `once`, the default: the latest one runs;
   * - `skip`: the latest one runs only if it is at most a minute late, and the instance was up at its time;
   * - `all`: every one runs, oldest first. Later ticks wait while a failing one is retried.
   */
  readonly catchUp?: 'skip' | 'once' | 'all' | undefined;
  /** This instance's name, for `readSchedule` and the console. Default: what a lock stores, as a rule `host:pid`. */
  readonly id?: string | undefined;
  /**
   * How often a tick is tried, by all instances together, before it is given up. Default: until the next tick is due, or
   * with `catchUp: 'all'` until it succeeds.
   */
  readonly attempts?: number | undefined;
  /** The pause after the first failed attempt: 1,000 by default. It doubles each time, up to an hour. */
  readonly retryPauseMs?: number | undefined;
  /**
   * After this time an attempt has failed, and its signal fires. The schedule waits at most another second for the work,
   * and then goes on beside it. Default: no limit.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * A tick is given up when so many instances have died or lost their session while they ran it. 3 by default, but
   * `catchUp: 'all'` and `oncePerPeriod` have no limit. From the third crash on, a tick that is not given up pauses for
   * 10 s, and twice as long each time, up to an hour.
   */
  readonly maxCrashes?: number | undefined;
}

const OPTIONS = withHabits(
  optionNames<keyof ScheduleOptions>({
    cron: true,
    timeZone: true,
    everyMs: true,
    catchUp: true,
    id: true,
    ...POLICY_OPTIONS,
  }),
  SCHEDULE_HABITS,
);

/**
 * Runs `work` at each tick, in one of the processes that use the same path. The servers' clock decides, and one run ends before
 * the next begins. A new schedule begins with its next tick. Returns a function that stops this instance and waits for its
 * work. It also has `runNow`, `pause` and `resume`.
 *
 * If `work` throws, the client emits `error`, and the tick is retried after a growing pause. If the leader crashes during
 * the work, the next leader starts it again. Unless `catchUp` is `all`, a later tick replaces one that is not done. When
 * `leadership.signal` fires, return or throw soon. The tick then runs again, and that counts as no attempt.
 * If `work` returns an Observable, the tick is done when that completes. The signal unsubscribes, which counts as a throw.
 *
 * A tick is given up at its `attempts` or `maxCrashes`, or when it throws an `UnrecoverableError`. Later ticks still run.
 * If a run holds up three ticks, or one for a minute, the leader emits a `RecipeStateError`, ever more rarely.
 *
 * Work that never reads the signal is done when it returns, also after `stop()`, or an outage that the session survives.
 * If the servers refuse to record it, the client emits `error`. The leader then stays and retries each second, so that
 * nobody repeats the work. If the client is closed during the work, another instance starts it again.
 *
 * The leader's options apply. A changed expression applies from the start of the instance that has it. If the former
 * expression still owed a tick, it applies from that tick. That tick then counts as missed, unless the new expression has
 * one soon after it: within half the time to the former one's next.
 *
 * The leader reads the servers' time before each tick, and at least once a minute. If that clock steps forward, the
 * ticks in between count as missed. If it steps back, the schedule waits until the time of its last run has passed
 * again. While that lies more than two seconds ahead, the leader emits a `RecipeStateError` once an hour, and stores it
 * as `lastError`. Delete `<path>-last-run` to go on; the leader notices that within a minute.
 *
 *     const stop = schedule(client, '/jobs/report', { cron: '0 6 * * *', timeZone: 'Europe/Berlin' }, (leadership, tick) =>
 *       report(tick, leadership.signal),
 *     );
 *
 * @throws InvalidArgumentError, also for an invalid expression or an unknown time zone; RecipeStateError if this
 *   client already runs a schedule at `path`
 */
export function schedule<T>(
  client: CuratorFramework,
  path: string,
  options: ScheduleOptions,
  work: ((leadership: Ownership, tick: Date) => unknown) | ScheduledJob<T>,
): ScheduleHandle {
  checkRecipe(client, path, SCHEDULE_USAGE);
  checkOptions('schedule(client, path, options, work)', options, OPTIONS);
  const { cron, everyMs, timeZone = cron === undefined ? undefined : 'UTC', catchUp = 'once', id } = options;
  const timing = { cron, timeZone, everyMs };
  const tickAfter = ticksOf(timing);
  if (!CATCH_UPS.includes(catchUp)) throw new InvalidArgumentError('catchUp', "pass 'skip', 'once' or 'all'");
  const plan = { timing, tickAfter, catchUp, owesCurrentPeriod: false };
  const policy = toTickPolicy(plan, options);
  const task = typeof work === 'function' ? { work } : toTask(path, work);
  return toHandle(client, path, new Scheduler(client, path, { plan, policy, task, id }).stop);
}
