/** A user's service, which writes all that it holds into a journal. `journal.fixture.ts` has the format. */

/** It reads `JOURNAL` and `SESSION_MS` from its environment, and `FOLDER`, or else `CONNECT` and `OPTIONS` as JSON. */
export const SERVICE: string = `
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { CuratorFramework, closeOnSignals, JobQueue, lead, lockManager, schedule } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';

const now = () => Number(process.hrtime.bigint()) / 1e6;
const note = (what, more, at = now()) =>
  appendFileSync(process.env.JOURNAL, JSON.stringify({ at, pid: process.pid, what, ...more }) + '\\n');

const sessionTimeoutMs = Number(process.env.SESSION_MS) || undefined;
const client = CuratorFramework.builder({ ...JSON.parse(process.env.OPTIONS ?? '{}'), sessionTimeoutMs })
  .connectString(process.env.FOLDER ? embedded(process.env.FOLDER) : process.env.CONNECT)
  .build()
  .start();
client.on('state', (state) => state === 'LOST' && note('lost'));
client.on('state', () => client.connected && note('connected', { name: BigInt.asUintN(64, client.sessionId).toString(16) }));
let isStopping = false;
closeOnSignals(client, () => (isStopping = true), { timeoutMs: 8_000 });

let runs = 0;
async function hold(kind, name, { signal, token }, ms) {
  const run = runs++;
  // The clock is read first: a process that freezes in between must not note a later time.
  const at = now();
  signal.throwIfAborted();
  note('begins', { run, kind, name, token: String(token), sessionTimeoutMs }, at);
  const onAbort = () => note('aborted', { run });
  signal.addEventListener('abort', onAbort);
  for (let seenAt = at; seenAt < at + ms; note('holds', { run }, seenAt)) {
    await sleep(20);
    seenAt = now();
    signal.throwIfAborted();
  }
  signal.removeEventListener('abort', onAbort);
  note('returns', { run });
}

async function repeat(pauseMs, step) {
  for (let count = 0; !isStopping; count++) {
    await step(count).catch((error) => note('fails', { name: String(error) }));
    await sleep(pauseMs);
  }
}

lead(client, '/leader', (leadership) => hold('leader', '', leadership, Infinity));
schedule(client, '/schedule', { everyMs: 500 }, (leadership, tick) => hold('tick', String(+tick), leadership, 200));
const locks = lockManager(client, '/locks');
repeat(10, () => locks.request('only', (lock) => hold('lock', '', lock, 100)));
const queue = new JobQueue(client, '/jobs');
queue.work((job) => hold('job', job.id, job, 100), { concurrency: 2, maxCrashes: 1000 });
repeat(200, async (count) => {
  const id = process.pid + '-' + count;
  const askedAt = now();
  await queue.add('', { id });
  note('added', { name: id, askedAt });
});
`;
