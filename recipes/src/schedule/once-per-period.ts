/** The simplest schedule: a period, whose work is due as soon as the period has begun. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { checkOptions, optionNames } from 'zookeeper-client-ts/internal';
import { checkRecipe, checkWhole } from '../call/recipe-arguments.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { POLICY_OPTIONS } from '../work/failure-policy.ts';
import { ticksOf } from '../work/ticks.ts';
import { toTickPolicy } from './run-end.ts';
import type { ScheduleOptions } from './schedule.ts';
import { type ScheduleHandle, toHandle } from './schedule-handle.ts';
import { Scheduler } from './scheduler.ts';

const OPTIONS = optionNames<'id' | keyof typeof POLICY_OPTIONS>({ id: true, ...POLICY_OPTIONS });

/**
 * Runs `work` once per period, in one of the processes that use the same path. Returns a function that stops the
 * schedule and waits for running work. Periods count from 1970-01-01T00:00Z, so periods of 86,400,000 ms begin at
 * midnight UTC. It is `schedule` with `everyMs`, except that the first start runs the work for the current period.
 *
 * If `work` throws, the client emits `error`, and the work is retried in the same period after a growing pause. Periods
 * are skipped if no process was running, or if earlier work outlasted them. If the leader crashes or loses leadership
 * during the work, the next leader starts it again. When `leadership.signal` fires, return or throw soon: the work
 * then runs again. Protect writes that must not repeat with `leadership.transaction` or the token. If `work` returns an
 * Observable, the period is done when that completes, and the signal unsubscribes.
 *
 * A period is given up only at the `attempts` or `maxCrashes` that you pass, or by an `UnrecoverableError`.
 *
 *     const stop = oncePerPeriod(client, '/jobs/report', 3_600_000, (leadership, period) => report(period, leadership.signal));
 */
export function oncePerPeriod(
  client: CuratorFramework,
  path: string,
  periodMs: number,
  work: (leadership: Ownership, period: Date) => unknown,
  options: Pick<ScheduleOptions, 'id' | 'attempts' | 'retryPauseMs' | 'timeoutMs' | 'maxCrashes'> = {},
): ScheduleHandle {
  checkWhole('periodMs', periodMs, { min: 1, max: Number.MAX_SAFE_INTEGER });
  checkRecipe(client, path);
  checkOptions('oncePerPeriod(client, path, periodMs, work, options)', options, OPTIONS);
  const timing = { everyMs: periodMs };
  const plan = { timing, tickAfter: ticksOf(timing), catchUp: 'once', owesCurrentPeriod: true } as const;
  const policy = toTickPolicy(plan, options);
  return toHandle(client, path, new Scheduler(client, path, { plan, policy, task: { work }, id: options.id }).stop);
}
