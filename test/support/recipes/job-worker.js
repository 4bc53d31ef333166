/** One worker of `killed-jobs.fixture.ts`. Each completion appends the job to a log, in its own transaction. */
import { setTimeout as sleep } from 'node:timers/promises';
import { closeOnSignals, connect } from 'zookeeper-client-ts';
import { JobQueue } from 'zookeeper-recipes-ts';

const [connectString, path, log] = process.argv.slice(2);
const client = await connect(connectString, { sessionTimeoutMs: 2_000 });
const jobs = new JobQueue(client, path);
closeOnSignals(client, jobs);
jobs.on('error', () => undefined);

async function perform(job) {
  const { id, key, token, attempt, data } = job;
  // It ignores its signal, so only the server keeps a former holder from completing the job.
  await sleep(data.workMs);
  const entry = JSON.stringify({ id, key, token: `${token}` });
  job.write([client.op.create(`${log}/`, { mode: 'PERSISTENT_SEQUENTIAL', data: entry })]);
  if (data.hasFollowUp) job.followUp(jobs, { workMs: 0 }, { id: `after ${id}`, ifKnown: 'replace' });
  if (data.failsOnce && attempt === 1) throw new Error('planned');
  return id;
}

jobs.work(perform, { concurrency: 4, retryPauseMs: 50, maxCrashes: 100 });
