/** The time limit of an orderly stop. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { checkTimeout } from '../call/acquire-timeout.ts';
import { checkLimit, LimitedCalls, toListenerLimit } from '../call/limited-call.ts';
import { doneUnlessSlow } from '../waiting/closing.ts';
import { pause } from '../waiting/pause.ts';
import type { CloseQueueOptions } from '../work/queue-lifecycle.ts';

/** Kubernetes kills a process 30 s after SIGTERM. Its jobs should be back in the queue by then. */
const STOP_TIMEOUT_MS = 25_000;

interface Stoppable {
  /** Resolves when the running jobs are over. Never rejects. */
  stop(): Promise<void>;
  /** Takes the running jobs away. */
  interrupt(): void;
}

/** `timeoutMs` limits the running jobs, and `signal` only the wait. The caller may be a listener. */
export function stopWithin(
  client: CuratorFramework,
  path: string,
  options: CloseQueueOptions | undefined,
  { stop, interrupt }: Stoppable,
): Promise<void> {
  if (options?.constructor === Object) checkLimit('close(options)', options);
  const { signal, timeoutMs = STOP_TIMEOUT_MS } = toListenerLimit('close(options)', options);
  const isLimited = checkTimeout(timeoutMs) !== Number.POSITIVE_INFINITY;
  const over = new AbortController();
  const stopped = stop().then(() => over.abort());
  const limited = async (): Promise<void> => {
    await pause(client.clock, timeoutMs, over.signal);
    if (over.signal.aborted) return;
    interrupt();
    await doneUnlessSlow(client, stopped);
  };
  return new LimitedCalls(client, path).close({ signal }, isLimited ? limited() : stopped);
}
