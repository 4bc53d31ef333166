/** Tells a shutdown that a call waits for a job. The client's workers go on if no other worker takes it. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { workloadOf } from 'zookeeper-client-ts/internal';
import { silentSignalOf } from '../../waiting/spare-signals.ts';
import type { JobInspector } from './job-inspector.ts';

interface Queue {
  readonly client: CuratorFramework;
  readonly path: string;
}

type Inspector = Pick<JobInspector<unknown, unknown>, 'job'>;

/** Returns a function that says that the wait is over. */
export const demandJob = (queue: Queue, inspector: Inspector, id: string): (() => void) | undefined =>
  workloadOf(queue.client)?.addDemand?.({ queue: queue.path, isUnmet: () => needsWorker(queue, inspector, id) });

/** Whoever reads a job during a shutdown may be polling for its end. That demand lasts until it is met. */
export function demandPolledJob(queue: Queue, inspector: Inspector, id: string): void {
  const workload = workloadOf(queue.client);
  if (!workload?.isDraining) return;
  const remove = workload.addDemand?.({
    queue: queue.path,
    async isUnmet() {
      const isUnmet = await needsWorker(queue, inspector, id);
      if (!isUnmet) remove?.();
      return isUnmet;
    },
  });
}

/** Never rejects: the call meets the same error, or sits the outage out. */
const needsWorker = ({ client: { clock } }: Queue, inspector: Inspector, id: string): Promise<boolean> =>
  inspector.job(id, silentSignalOf(clock)).then(
    (job) => job?.state === 'waiting' || (job?.state === 'delayed' && Number(job.dueAt) <= clock.wallTime()),
    () => false,
  );
