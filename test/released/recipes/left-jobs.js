/** A job queue with jobs in every state, as either version leaves it. */
import { expect } from 'vitest';

const HOUR_MS = 3_600_000;
const forEver = () => new Promise(() => undefined);

export const PATH = '/r/jobs';
export const LEFT = {
  done: { state: 'done', result: { of: 'done' } },
  failed: { state: 'failed', attempts: 1, error: { message: 'for good' } },
  retried: { state: 'waiting', attempts: 0 },
  pausing: { state: 'delayed', attempts: 1, error: { message: 'for now' } },
  claimed: { state: 'running' },
  delayed: { state: 'delayed', attempts: 0 },
  late: { state: 'waiting', priority: 7 },
  'ü/1': { state: 'waiting', key: 'a/b' },
  'ü/2': { key: 'a/b' },
  urgent: { state: 'waiting', priority: -7 },
};
export const IDS = Object.keys(LEFT);
export const jobsIn = async (queue) =>
  Object.fromEntries(await Promise.all(IDS.map(async (id) => [id, await queue.getJob(id)])));

/** Replaces what differs from run to run in the line of a znode. */
export const withoutTimes = (line) =>
  line
    .replace(/\w{9}-\w{20}-/g, '<time>-<serial>-')
    .replace(/(?<=\/0\/)\w{9}-/, '<time>-')
    .replace(/(?<=(running|cancels)\/)\w{12}/, '<worker>')
    .replace(/(?<=@|cancels\/.*-)\w{20}\b/g, '<serial>')
    .replace(/\d{13}/g, '<time>');

/** Leaves a paused queue with the jobs of `LEFT`. The data of each is its id. */
export async function leaveJobs({ JobQueue, UnrecoverableError, connect, client }, server, partitions = 1) {
  const queue = new JobQueue(client, PATH, { partitions });
  const add = (id, options) => queue.add(id, { id, ...options });
  for (const id of ['done', 'failed', 'retried', 'pausing']) await add(id);

  const dying = await connect(server.connectString);
  const worker = new JobQueue(dying, PATH);
  // The failures are meant, and `LEFT` checks them.
  worker.on('error', () => undefined);
  const work = ({ id }) => {
    if (id === 'done') return { of: id };
    if (id === 'claimed') return forEver();
    throw Object.assign(id === 'pausing' ? new Error('for now') : new UnrecoverableError('for good'), { stack: id });
  };
  worker.work(work, { retryPauseMs: HOUR_MS });
  await expect.poll(() => queue.counts()).toMatchObject({ done: 1, failed: 2, delayed: 1, running: 0 });
  await add('claimed');
  await expect.poll(() => queue.counts()).toMatchObject({ running: 1 });
  await dying.close();

  await queue.retry('retried');
  await add('delayed', { delayMs: HOUR_MS });
  for (const id of ['late', 'ü/1', 'ü/2', 'urgent']) await add(id, { priority: LEFT[id].priority, key: LEFT[id].key });
  await queue.pause();
  expect(await jobsIn(queue)).toMatchObject(LEFT);
  return queue;
}
