/** One worker of `killed-limits.fixture.ts`. Each completion appends the job to a log, in its own transaction. */
import { setTimeout as sleep } from 'node:timers/promises';
import { closeOnSignals, connect } from 'zookeeper-client-ts';
import { JobQueue } from 'zookeeper-recipes-ts';

const [connectString, root, concurrency] = process.argv.slice(2);
const client = await connect(connectString, { sessionTimeoutMs: 2_000 });
const jobs = new JobQueue(client, `${root}/jobs`);
const deadLetters = new JobQueue(client, `${root}/letters`);
closeOnSignals(client, { timeoutMs: 1_000 });
jobs.on('error', () => undefined);

/** A job that was cancelled goes on as if it had succeeded, so only the queue can drop its write. */
async function holdUntilOpen(job) {
  const { data, signal } = job;
  const isShut = () => client.checkExists(data.gate, { signal }).catch(() => true);
  let step = 0;
  do {
    job.progress({ pid: process.pid, step: step++ });
    await sleep(100);
  } while (!signal.aborted && (await isShut()));
  if (signal.reason?.code !== 'JOB_CANCELLED') signal.throwIfAborted();
}

async function perform(job) {
  const { id, data, schedule } = job;
  if (data.gate !== undefined) await holdUntilOpen(job);
  const entry = JSON.stringify({ id, schedule: schedule?.name, tick: schedule?.tick.getTime() });
  job.write([client.op.create(`${root}/log/`, { mode: 'PERSISTENT_SEQUENTIAL', data: entry })]);
  if (data.fails) throw new Error('planned');
  return id;
}

jobs.work(perform, { concurrency: Number(concurrency), maxCrashes: 100, deadLetters });
