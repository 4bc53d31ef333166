/** One process of `embedded.ts`. It loads the built package, as a user's program does, and answers each order. */
import { setTimeout as sleep } from 'node:timers/promises';
import type * as Client from 'zookeeper-client-ts';
import type * as Recipes from 'zookeeper-recipes-ts';
import { peer } from './peer.ts';

export type System = 'embedded' | 'zkserver' | 'proper-lockfile';

/** The answer to each is a number. */
export type Order =
  /** Takes the lock, and keeps it. */
  | { readonly kind: 'hold' }
  /** Takes and releases that lock. Answers with the machine's time at which it got it. */
  | { readonly kind: 'succeed' }
  /** Takes and releases a lock, again and again. Answers with the rate. */
  | { readonly kind: 'load'; readonly name: string; readonly ms: number }
  | { readonly kind: 'store'; readonly jobs: number };

interface Locks {
  /** What the process reports first: how long it took to connect. */
  readonly connectMs: number;
  request(name: string, work: () => unknown): Promise<unknown>;
  store?(jobs: number): Promise<unknown>;
}

/** By default, proper-lockfile rejects at once if the lock is taken. */
const POLL_MS = 100;

const built = (file: string) => import(new URL(`../../dist/${file}`, import.meta.url).href);

async function ours(system: System, address: string): Promise<Locks> {
  const { connect, JobQueue, lockManager }: typeof Client & typeof Recipes = await built('index.js');
  const connectString = system === 'embedded' ? (await built('embedded.js')).embedded(address) : address;
  const startedAt = performance.now();
  const client = await connect(connectString);
  const locks = lockManager(client, '/locks');
  return {
    connectMs: performance.now() - startedAt,
    request: (name, work) => locks.request(name, work),
    store: (jobs) =>
      new JobQueue(client, '/jobs').addBulk(Array.from({ length: jobs }, () => ({ data: 'x'.repeat(100) }))),
  };
}

function theirs(folder: string): Locks {
  // The package has no types.
  const { lock } = peer('proper-lockfile') as { lock(file: string): Promise<() => Promise<void>> };
  const tryLock = (name: string) =>
    lock(`${folder}/${name}`).catch((error) => (error.code === 'ELOCKED' ? undefined : Promise.reject(error)));
  return {
    connectMs: Number.NaN,
    async request(name, work) {
      let release = await tryLock(name);
      while (release === undefined) release = await sleep(POLL_MS).then(() => tryLock(name));
      await work();
      await release();
    },
  };
}

async function obey(locks: Locks, order: Order): Promise<number> {
  switch (order.kind) {
    case 'hold':
      return new Promise((resolve) => void locks.request('held', () => new Promise(() => resolve(0))));
    case 'succeed': {
      let heldAt = 0;
      await locks.request('held', () => (heldAt = Number(process.hrtime.bigint()) / 1e6));
      return heldAt;
    }
    case 'load': {
      const startedAt = performance.now();
      let count = 0;
      while (performance.now() - startedAt < order.ms) await locks.request(order.name, () => count++);
      return (1000 * count) / (performance.now() - startedAt);
    }
    case 'store':
      await locks.store?.(order.jobs);
      return 0;
  }
}

const [system, address = ''] = process.argv.slice(2) as [System, string];
const locks = system === 'proper-lockfile' ? theirs(address) : await ours(system, address);
process.on('message', async (order: Order) => process.send?.(await obey(locks, order)));
process.on('disconnect', () => process.exit());
process.send?.(locks.connectMs);
