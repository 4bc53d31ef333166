/** Tells a shutdown that a call waits for a job. The client's workers go on if no other worker takes it. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { workloadOf } from 'zookeeper-client-ts/internal';
import type { JobInspector } from './job-inspector.ts';

/** Returns a function that says that the wait is over. */
export const demandJob = <T, Result>(
  { client, path }: { readonly client: CuratorFramework; readonly path: string },
  inspector: JobInspector<T, Result>,
  id: string,
  signal: AbortSignal,
): (() => void) | undefined =>
  workloadOf(client)?.addDemand?.({
    queue: path,
    isUnmet: () =>
      inspector.job(id, signal).then(
        (job) => job?.state === 'waiting' || job?.state === 'delayed',
        // The call meets the same error, or sits the outage out. The shutdown asks again.
        () => false,
      ),
  });
