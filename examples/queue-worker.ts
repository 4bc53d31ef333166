/**
 * A worker on a queue that Java can share. Start as many as you need. On SIGTERM a worker finishes its jobs, or
 * returns them to the queue if they take too long. If it crashes or freezes, other workers get its jobs after the
 * session timeout. No job is lost, but a job that had just finished may run again.
 *
 *     npx tsx node_modules/curator-ts/examples/queue-worker.ts
 *
 * CONNECT names servers in place of the folder ./data. Jobs are put by
 * `new DistributedQueue(client, '/queues/work', { serializer: json() }).put({ id: 'a', workMs: 100 })`.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, DistributedQueue, json } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';

interface Job {
  readonly id: string;
  readonly workMs: number;
}

/**
 * The signal fires before anybody else can get the job. Work that stops then has not failed: the job is delivered
 * again.
 */
async function work({ id, workMs }: Job, signal: AbortSignal | undefined): Promise<void> {
  console.log(`begins ${id}`);
  await sleep(workMs, undefined, { signal });
  // A process that was frozen learns here that it has lost the job.
  signal?.throwIfAborted();
  console.log(`has done ${id}`);
}

await using client = await connect(process.env.CONNECT ?? embedded('./data'), {
  operationTimeoutMs: 10_000,
});
const stopped = new Promise((resolve) => {
  for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, resolve);
});

/** Service managers kill a process some time after SIGTERM: systemd after 90 s, Kubernetes after 30. */
const FINISH_WITHIN_MS = 20_000;

await using jobs = new DistributedQueue<Job>(client, '/queues/work', {
  serializer: json<Job>(),
  errorPath: '/queues/work-failed',
});
jobs.on('error', (error) => console.error(String(error)));
jobs.onMessage((job, { held }) => work(job, held?.signal), { concurrency: 4, errorMode: 'reject' });
console.log('waits for jobs');
await stopped;
// Close the queue before the client, whose session holds the locks of running jobs.
await jobs.close({ timeoutMs: FINISH_WITHIN_MS });
