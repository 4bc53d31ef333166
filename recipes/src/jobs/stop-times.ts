/** The times that the running jobs get when their queue closes, or their worker stops. */
import { type CuratorFramework, InvalidArgumentError } from 'zookeeper-client-ts';
import { SHUTDOWN_MS, type StopTimes, workloadOf } from 'zookeeper-client-ts/internal';
import { checkTimeout } from '../call/acquire-timeout.ts';
import { checkLimit, toListenerLimit } from '../call/limited-call.ts';
import type { CloseQueueOptions } from '../work/queue-lifecycle.ts';

/**
 * `timeoutMs` limits the running jobs, and `signal` only the wait. Without `timeoutMs`, the times of the client's drain
 * apply, if one is under way. The caller may be a listener.
 * @throws InvalidArgumentError
 */
export function toStopTimes(
  client: CuratorFramework,
  options: CloseQueueOptions | undefined,
): StopTimes & { readonly signal: AbortSignal | undefined } {
  if (options?.constructor === Object) checkLimit('close(options)', options);
  if ((options as unknown) === true)
    throw new InvalidArgumentError(
      'options',
      'close(true) forces nothing: pass { timeoutMs: 0 } to give the running jobs back at once',
    );
  const { signal, timeoutMs } = toListenerLimit(options);
  const { timeForJobs } = workloadOf(client);
  if (timeoutMs === undefined && timeForJobs !== undefined) return { ...timeForJobs, signal };
  return { runMs: checkTimeout(timeoutMs === undefined ? SHUTDOWN_MS : timeoutMs), cleanUpMs: 0, signal };
}
