/** The calls that programs make on a schedule. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { type CallLimit, LimitedCalls } from '../call/limited-call.ts';
import { checkRecipe } from '../call/recipe-arguments.ts';
import { runInOrder } from '../waiting/run-in-order.ts';
import { pause, requestRun, resume } from './controls.ts';
import { createEmpty, statePathOf } from './schedule-znodes.ts';

/**
 * What `schedule` and `oncePerPeriod` return. Calling it stops this instance. `runNow`, `pause` and `resume` act on the
 * whole schedule, and also work after that.
 */
export interface ScheduleHandle extends AsyncDisposable {
  (options?: CallLimit): Promise<void>;
  /** Stops this instance, as calling the handle does: fires the signal of its work, and waits for the work. */
  close(options?: CallLimit): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
  /**
   * Asks for a run, and resolves when that is stored. The leader starts it when no other is running, also while the
   * schedule is paused. Requests that wait together cause one run.
   *
   * If a tick pauses after a failure, that tick is retried now. Otherwise the run is an extra one, whose tick is the time
   * of the request. It fails as any tick does, but is retried only until the next tick is due.
   */
  runNow(options?: CallLimit): Promise<void>;
  /**
   * When it resolves, no instance begins another tick or retry, also after a restart. A run that has begun goes on.
   */
  pause(options?: CallLimit): Promise<void>;
  /** Ends the pause. Its ticks count as missed, so `catchUp` says which of them run. */
  resume(options?: CallLimit): Promise<void>;
}

type Control = Pick<ScheduleHandle, 'runNow' | 'pause' | 'resume'>;

/**
 * Controls a `schedule` or a `oncePerPeriod` from a process that does not run it. The calls reject with `NoNodeError` if
 * none has ever led at this path.
 *
 *     await controlSchedule(client, '/jobs/report').runNow();
 */
export function controlSchedule(
  client: CuratorFramework,
  path: string,
): Pick<ScheduleHandle, 'runNow' | 'pause' | 'resume'> {
  checkRecipe(client, path);
  return toControl(client, path, { createsState: false });
}

export function toHandle(client: CuratorFramework, path: string, stop: ScheduleHandle['close']): ScheduleHandle {
  // A call may come before the first leader has created the state.
  const control = toControl(client, path, { createsState: true });
  return Object.assign((options?: CallLimit) => stop(options), control, {
    close: stop,
    [Symbol.asyncDispose]: () => stop(),
  });
}

function toControl(client: CuratorFramework, path: string, { createsState }: { createsState: boolean }): Control {
  const calls = new LimitedCalls(client, path);
  const toCall =
    (name: keyof Control, write: typeof pause) =>
    (options: CallLimit = {}): Promise<void> =>
      calls.request(`${name}(options)`, options, (signal) => {
        const work = async () => {
          if (createsState) await createEmpty(client, statePathOf(path), signal);
          await write(client, path, signal);
        };
        return runInOrder(client, statePathOf(path), work, signal);
      });
  return { runNow: toCall('runNow', requestRun), pause: toCall('pause', pause), resume: toCall('resume', resume) };
}
