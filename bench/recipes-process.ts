/**
 * Our side of `recipes.ts`: `node recipes-process.js HOSTS ROOT TREE full|short`. It prints `row<TAB>figure`. Keep it in
 * step with `FourUses.java`. Queues deliver at least once, one item at a time.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import { CuratorCache, DistributedQueue, InterProcessMutex, LeaderLatch, string } from 'zookeeper-recipes-ts';
import { median } from './rates.ts';

const [hosts = '', root = '', tree = '', length] = process.argv.slice(2);
/** A short run suits a slow link: it has few operations, and pauses until each is over. */
const isShort = length === 'short';
const [ITEMS, TURNS, SETTLE_MS] = isShort ? [200, 6, 200] : [1000, 100, 10];

const open = () => connect(hosts);
const [first, second] = await Promise.all([open(), open()]);
const all = [first, second, ...(await Promise.all(Array.from({ length: 6 }, open)))];

const say = (row: string, figure: number): void => console.log(`${row}\t${figure}`);
const queueOf = (client: CuratorFramework, path: string) => new DistributedQueue(client, path, { serializer: string });

/** Counts what a callback receives. */
class Arrivals {
  #left = 0;
  #onAll: (() => void) | undefined;

  expect(count: number): Promise<void> {
    this.#left = count;
    return new Promise((resolve) => (this.#onAll = resolve));
  }

  readonly count = (): void => {
    if (--this.#left === 0) this.#onAll?.();
  };
}

async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}

async function locksPerSecond(clients: readonly CuratorFramework[], path: string, ms: number): Promise<number> {
  const endsAt = performance.now() + ms;
  let count = 0;
  const contend = async (client: CuratorFramework): Promise<void> => {
    const mutex = new InterProcessMutex(client, path);
    for (; performance.now() < endsAt; count++) await (await mutex.acquire()).release();
  };
  const tookMs = await timeMs(() => Promise.all(clients.map(contend)));
  return (1000 * count) / tookMs;
}

async function handOverMs(path: string): Promise<number> {
  const took: number[] = [];
  let leader = new LeaderLatch(first, path).start();
  await leader.leadership();
  for (let turn = 1; turn <= TURNS; turn++) {
    const next = new LeaderLatch(turn % 2 === 0 ? first : second, path).start();
    await pause(2 * SETTLE_MS);
    const startedAt = performance.now();
    const closed = leader.close();
    await next.leadership();
    took.push(performance.now() - startedAt);
    leader = next;
    await closed;
  }
  await leader.close();
  return median(took);
}

async function itemsPerSecond(clients: readonly CuratorFramework[], path: string): Promise<number> {
  await using producer = queueOf(first, path);
  if (isShort) await Promise.all(Array.from({ length: ITEMS }, () => producer.put('item')));
  else for (let item = 0; item < ITEMS; item++) await producer.put('item');
  const arrivals = new Arrivals();
  const consumers = clients.map((client) => queueOf(client, path));
  const tookMs = await timeMs(() => {
    for (const consumer of consumers) consumer.onMessage(arrivals.count);
    return arrivals.expect(ITEMS);
  });
  await Promise.all(consumers.map((consumer) => consumer.close()));
  return (1000 * ITEMS) / tookMs;
}

async function deliveryMs(path: string): Promise<number> {
  await using producer = queueOf(first, path);
  await using consumer = queueOf(second, path);
  const arrivals = new Arrivals();
  consumer.onMessage(arrivals.count);
  const took: number[] = [];
  for (let item = 0; item < 2 * TURNS; item++) {
    await pause(SETTLE_MS);
    took.push(await timeMs(() => Promise.all([arrivals.expect(1), producer.put('item')])));
  }
  return median(took);
}

/** Most consumers are idle when an item arrives. An item's value is the time of its put, and the first 50 warm up. */
async function startMs(path: string): Promise<number> {
  await using producer = queueOf(first, path);
  const consumers = all.slice(1).map((client) => queueOf(client, path));
  const arrivals = new Arrivals();
  const done = arrivals.expect(350);
  const took: number[] = [];
  const work = async (putAt: string): Promise<void> => {
    took.push(performance.now() - Number(putAt));
    await pause(30 + 90 * Math.random());
    arrivals.count();
  };
  for (const consumer of consumers) consumer.onMessage(work);
  for (let item = 0, dueAt = performance.now(); item < 350; item++) {
    dueAt -= 30 * Math.log(1 - Math.random());
    await pause(Math.max(dueAt - performance.now(), 0));
    await producer.put(`${performance.now()}`);
  }
  await done;
  await Promise.all(consumers.map((consumer) => consumer.close()));
  return median(took.slice(50));
}

/** The first half of the writes warms up. */
async function changeMs(path: string): Promise<number> {
  await first.create(path);
  const arrivals = new Arrivals();
  const subscription = watch(second, path).data$.subscribe(arrivals.count);
  await arrivals.expect(1);
  const took: number[] = [];
  for (let write = 0; write < (isShort ? 20 : 2000); write++)
    took.push(await timeMs(() => Promise.all([arrivals.expect(1), first.setData(path, `v${write}`)])));
  subscription.unsubscribe();
  return median(took.slice(took.length / 2));
}

async function loadMs(): Promise<number> {
  await using cache = new CuratorCache(second, tree);
  return await timeMs(() => cache.start());
}

if (!isShort) await locksPerSecond(all, `${root}/warm`, 3000);
if (!isShort) await locksPerSecond([first], `${root}/warm`, 3000);
const LOCKS_MS = isShort ? 5000 : 2000;
say('a mutex, one client, per second', await locksPerSecond([first], `${root}/one`, LOCKS_MS));
say('a mutex, eight clients, per second', await locksPerSecond(all, `${root}/eight`, LOCKS_MS));
say("from a leader's close to the next leader, ms", await handOverMs(`${root}/leader`));
if (!isShort) await itemsPerSecond([first], `${root}/q0`);
say('a queue, one consumer, per second', await itemsPerSecond([first], `${root}/q1`));
say('a queue, eight consumers, per second', await itemsPerSecond(all, `${root}/q8`));
say('from put to the consumer, ms', await deliveryMs(`${root}/q`));
if (!isShort) say('from put to the start, seven consumers that work, ms', await startMs(`${root}/q7`));
say('from a write to the subscriber, ms', await changeMs(`${root}/value`));
await loadMs();
say('a cache loads 20,000 znodes, ms', await loadMs());
await Promise.all(all.map((client) => client.close()));
