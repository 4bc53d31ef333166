/**
 * Our side of `recipes.ts`: `node recipes-process.js HOSTS ROOT TREE`. It prints `row<TAB>figure`. Keep it in step with
 * `FourUses.java`. Queues deliver at least once, one item at a time.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import { CuratorCache, DistributedQueue, InterProcessMutex, LeaderLatch, string } from 'zookeeper-recipes-ts';
import { median } from './rates.ts';

const [hosts = '', root = '', tree = ''] = process.argv.slice(2);
const ITEMS = 1000;

const open = () => connect(hosts, { sessionTimeoutMs: 40_000 });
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
  for (let turn = 1; turn <= 100; turn++) {
    const next = new LeaderLatch(turn % 2 === 0 ? first : second, path).start();
    await pause(20);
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
  for (let item = 0; item < ITEMS; item++) await producer.put('item');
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
  for (let item = 0; item < 200; item++) {
    await pause(10);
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
  for (let write = 0; write < 2000; write++)
    took.push(await timeMs(() => Promise.all([arrivals.expect(1), first.setData(path, `v${write}`)])));
  subscription.unsubscribe();
  return median(took.slice(1000));
}

async function loadMs(smallValues: boolean): Promise<number> {
  await using cache = new CuratorCache(second, tree, { smallValues });
  return await timeMs(() => cache.start());
}

await locksPerSecond(all, `${root}/warm`, 3000);
await locksPerSecond([first], `${root}/warm`, 3000);
say('a mutex, one client, per second', await locksPerSecond([first], `${root}/one`, 2000));
say('a mutex, eight clients, per second', await locksPerSecond(all, `${root}/eight`, 2000));
say("from a leader's close to the next leader, ms", await handOverMs(`${root}/leader`));
await itemsPerSecond([first], `${root}/q0`);
say('a queue, one consumer, per second', await itemsPerSecond([first], `${root}/q1`));
say('a queue, eight consumers, per second', await itemsPerSecond(all, `${root}/q8`));
say('from put to the consumer, ms', await deliveryMs(`${root}/q`));
say('from put to the start, seven consumers that work, ms', await startMs(`${root}/q7`));
say('from a write to the subscriber, ms', await changeMs(`${root}/value`));
await loadMs(false);
say('a cache loads 20,000 znodes, ms', await loadMs(false));
await loadMs(true);
say('the same with smallValues, ms', await loadMs(true));
await Promise.all(all.map((client) => client.close()));
