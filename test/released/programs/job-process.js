/**
 * A worker or a producer of `killed-jobs.test.ts`, with the package of a folder. It prints one line of JSON for each event.
 * Its times are by the machine's monotonic clock, which all processes share.
 */
import { writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

const [role, folder, connectString, path, log] = process.argv.slice(2);
const { closeOnSignals, connect, JobQueue } = await import(
  pathToFileURL(`${folder}/node_modules/curator-ts/dist/index.js`).href
);

const print = (event) => writeSync(1, `${JSON.stringify(event)}\n`);
const printError = (error) => print({ error: error.code ?? error.message });
const now = () => Number(process.hrtime.bigint() / 1_000n);
const ignore = () => undefined;

const logger = { debug: ignore, info: ignore, warn: (warning) => print({ warning }), error: ignore };
const client = await connect(connectString, { sessionTimeoutMs: 3_000, logger });
const jobs = new JobQueue(client, path, { partitions: 32, keepDone: { count: 10, ageMs: 500 } });
client.on('error', printError);

/** Each completion appends the job to the log, in its own transaction. After SIGURG, the process dies in its next job. */
function work() {
  let isDoomed = false;
  closeOnSignals(client, jobs);
  process.on('SIGURG', () => (isDoomed = true));
  async function perform(job) {
    const { key, token, attempt, data } = job;
    await sleep(5);
    if (isDoomed) process.kill(process.pid, 'SIGKILL');
    const entry = JSON.stringify({ name: data.name, key, token: `${token}`, pid: process.pid });
    job.write([client.op.create(`${log}/`, { mode: 'PERSISTENT_SEQUENTIAL', data: entry })]);
    if (data.hasFollowUp) job.followUp(jobs, { name: `after ${data.name}` });
    if (data.failsOnce && attempt === 1) throw new Error('planned');
  }
  jobs.work(perform, { concurrency: 3, retryPauseMs: 20, maxCrashes: 100 });
}

/** All producers share the keys, and the two ids that are replaced. */
function toJob(number) {
  const name = `${process.pid}-${number}`;
  const data = { name, hasFollowUp: number % 5 === 0, failsOnce: number % 7 === 0 };
  const job = { data, priority: number % 3, delayMs: number % 9 === 0 ? 50 : 0 };
  if (number % 8 === 1) return { ...job, id: 'replaced', ifKnown: 'replace' };
  if (number % 8 === 5) return { ...job, id: 'replaced in line', ifKnown: 'replace', key: 'key 0' };
  return { ...job, id: number % 4 === 0 ? name : undefined, key: number % 2 === 0 ? `key ${number % 6}` : undefined };
}

/** It adds slowly, so that the workers are mostly idle. A job whose add has failed may be stored or not. */
async function produce() {
  for (let number = 0; ; await sleep(50)) {
    const batch = Array.from({ length: number % 11 === 10 ? 4 : 1 }, () => toJob(number++));
    for (const job of batch) print({ offered: job, at: now() });
    try {
      await jobs.addBulk(batch);
      for (const { data } of batch) print({ stored: data.name, at: now() });
    } catch (error) {
      printError(error);
    }
  }
}

if (role === 'worker') work();
else await produce();
