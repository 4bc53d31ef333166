/** The time limit of an orderly stop. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { JOBS_MS, warnOfMistake, workloadOf } from 'zookeeper-client-ts/internal';
import { checkTimeout } from '../call/acquire-timeout.ts';
import { checkLimit, LimitedCalls, toListenerLimit } from '../call/limited-call.ts';
import { doneUnlessSlow } from '../waiting/closing.ts';
import { pause } from '../waiting/pause.ts';
import type { CloseQueueOptions } from '../work/queue-lifecycle.ts';

interface Stoppable {
  /** Resolves when the running jobs are over. Never rejects. */
  stop(): Promise<void>;
  /** Fires the signals of the running jobs. */
  interrupt(): void;
  /** Takes the running jobs away. */
  takeAway(): void;
}

/**
 * `timeoutMs` limits the running jobs, and `signal` only the wait. Without `timeoutMs`, the times of the client's drain
 * apply, if one is under way. The caller may be a listener.
 */
export function stopWithin(
  client: CuratorFramework,
  path: string,
  options: CloseQueueOptions | undefined,
  { stop, interrupt, takeAway }: Stoppable,
): Promise<void> {
  if (options?.constructor === Object) checkLimit('close(options)', options);
  if ((options as unknown) === true)
    warnOfMistake(
      'close(true) waits for the running jobs: pass { timeoutMs: 0 } to give them back at once',
      stopWithin,
    );
  const { signal, timeoutMs } = toListenerLimit('close(options)', options);
  const workload = workloadOf(client);
  const { runMs, cleanUpMs } =
    timeoutMs === undefined && workload?.isDraining
      ? workload.timeForJobs
      : { runMs: checkTimeout(timeoutMs === undefined ? JOBS_MS : timeoutMs), cleanUpMs: 0 };
  const isLimited = runMs !== Number.POSITIVE_INFINITY;
  const over = new AbortController();
  const stopped = stop().then(() => over.abort());
  const limited = async (): Promise<void> => {
    await pause(client.clock, runMs, over.signal);
    if (cleanUpMs > 0 && !over.signal.aborted) {
      interrupt();
      await pause(client.clock, cleanUpMs, over.signal);
    }
    if (over.signal.aborted) return;
    takeAway();
    await doneUnlessSlow(client, stopped);
  };
  return new LimitedCalls(client, path).close({ signal }, isLimited ? limited() : stopped);
}
