/**
 * A service of `rolling-upgrade.test.ts`. It uses each main recipe without options, and appends its events to a journal that all
 * processes share. Its working directory decides which package it imports. When the file `lastOrders` exists, it stops feeding.
 */
import { appendFileSync, existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  closeOnSignals,
  connect,
  DistributedQueue,
  InterProcessMutex,
  JobQueue,
  lead,
  lockManager,
  string,
} from 'curator-ts';

const [by, connectString, journal, lastOrders] = process.argv.slice(1);
const record = (did, recipe, value) => appendFileSync(journal, `${JSON.stringify({ by, did, recipe, value })}\n`);
const recordError = (recipe) => (error) => record('failed', recipe, error.code ?? String(error));

let isStopping = false;
const isFeeding = () => !isStopping && !existsSync(lastOrders);
const client = await connect(connectString);
closeOnSignals(client, () => (isStopping = true));

/** The work of a holder or a leader. It ends at once when its signal fires. */
async function hold(recipe, { signal, token }, steps) {
  record('entered', recipe, String(token));
  try {
    for (let step = 0; step < steps; step++) {
      await sleep(20, undefined, { signal });
      record('worked', recipe);
    }
  } finally {
    record('left', recipe);
  }
}

async function contend(recipe, request) {
  while (!isStopping) await request((held) => hold(recipe, held, 1)).catch(recordError(recipe));
}

/**
 * Feeds a queue, and returns its handler. That works on an item until this process has stored three more, so the backlog stands on
 * a machine of any speed. It also keeps all consumers busy: one whose work takes no time leaves the queue to another for seconds.
 */
function feed(recipe, store) {
  let stored = 0;
  async function run() {
    for (let number = 0; isFeeding(); await sleep(30)) {
      const item = `${by} ${number++}`;
      try {
        await store(item);
        record('stored', recipe, item);
        stored++;
      } catch (error) {
        recordError(recipe)(error);
      }
    }
    record('fed', recipe);
  }
  run();
  return async (item, signal) => {
    record('began', recipe, item);
    const enough = stored + 3;
    while (stored < enough && isFeeding()) await sleep(10, undefined, { signal });
    record('worked', recipe, item);
  };
}

lead(client, '/leader', (leadership) => hold('leader', leadership, Infinity));

const locks = lockManager(client, '/locks');
const mutex = new InterProcessMutex(client, '/mutex');
contend('lock', (work) => locks.request('import', work));
contend('mutex', (work) => mutex.using(work));

const queue = new DistributedQueue(client, '/queue', { serializer: string });
const handleMessage = feed('queue', (item) => queue.put(item));
queue.onMessage((item, { held }) => handleMessage(item, held.signal));

const jobs = new JobQueue(client, '/jobs');
const handleJob = feed('jobs', (item) => jobs.add(item));
jobs.work(({ data, signal }) => handleJob(data, signal));
