/**
 * Before Node 24, an `AsyncLocalStorage` that is on slows every promise of the process. So none may be on while our code
 * only waits. This needs a process of its own, as `recipes/async-context.test.ts` does.
 */
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { once } from 'node:events';
import { afterAll, afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { type CuratorFramework, connect, READ_ACL } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import * as recipes from 'zookeeper-recipes-ts';
import { jobEvents$, messages$, watchLeader } from 'zookeeper-recipes-ts/rx';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { startWork } from '../../../nestjs/src/start-work.ts';

const server = await TestingServer.start();
afterAll(() => server.close());

let client: CuratorFramework;
let tests = 0;
beforeEach(async () => {
  client = await connect(server.connectString, { namespace: `test-${tests++}` });
  client.on('error', ignore);
});
afterEach(() => client.close());

const storagesOn = new Set<unknown>();
const { run, disable } = AsyncLocalStorage.prototype;
Object.assign(AsyncLocalStorage.prototype, {
  run(...args: unknown[]) {
    storagesOn.add(this);
    return Reflect.apply(run, this, args);
  },
  disable() {
    storagesOn.delete(this);
    disable.call(this);
  },
});

const FAR = { cron: `0 3 1 ${1 + ((new Date().getUTCMonth() + 6) % 12)} *` };
const TEXTS = { serializer: recipes.string };
const ignore = () => undefined;
const fail = () => Promise.reject(new Error('failed'));
const until = (isMet: () => unknown) => vi.waitUntil(isMet, { interval: 5, timeout: 60_000 });
const untilChildren = (path: string, count: number) =>
  until(async () => (await client.getChildren(path).catch(() => [])).length === count);
const untilPlanned = (path: string) => until(async () => (await recipes.readSchedule(client, path))?.cron);
/** Resolves when the callback that `start` gets has been called. */
const called = (start: (callback: () => Promise<void>) => unknown) =>
  new Promise<void>((resolve) => start(async () => resolve()));

async function behindHolder(lock: () => recipes.InterProcessLock, line = '/a', waiter = lock()): Promise<void> {
  await lock().acquire();
  waiter.using(ignore).catch(ignore);
  await untilChildren(line, 2);
}
const semaphore = () => new recipes.InterProcessSemaphoreV2(client, '/a', 1);
const semaphoreMutex = () => new recipes.InterProcessSemaphoreMutex(client, '/a');
const mutex = () => new recipes.InterProcessMutex(client, '/a');
const asSecondOfMulti = (lock: () => recipes.InterProcessLock, line?: string) =>
  behindHolder(lock, line, new recipes.InterProcessMultiLock(client, ['/first', lock()]));

/** Each resolves when its recipe waits. */
const WAITS: Record<string, () => Promise<unknown>> = {
  'a schedule before its first tick'() {
    recipes.schedule(client, '/a', FAR, ignore);
    return untilPlanned('/a');
  },
  'a schedule after a tick': () => called((work) => recipes.schedule(client, '/a', FAR, work).runNow()),
  async 'a schedule before a retry'() {
    recipes.oncePerPeriod(client, '/a', 1e12, fail, { retryPauseMs: 1e6 });
    await until(async () => (await recipes.readSchedule(client, '/a'))?.lastError);
  },
  'a schedule that has given up on its work'() {
    recipes.oncePerPeriod(client, '/a', 1e12, () => new Promise(ignore), { timeoutMs: 1, attempts: 1 });
    return called((listener) => client.on('error', listener));
  },
  'a schedule that may not record its tick'() {
    recipes.oncePerPeriod(client, '/a', 1e12, () => client.setAcl('/a-last-run', READ_ACL));
    return called((listener) => client.on('error', listener));
  },
  'a schedule that adds jobs': () =>
    called((add) => recipes.schedule(client, '/a', FAR, { queue: { add }, data: 1 }).runNow()),
  oncePerPeriod: () => called((work) => recipes.oncePerPeriod(client, '/a', 1e12, work)),
  async "Nest's @Cron, @Leader and @Processor"() {
    const roles = [
      { kind: 'cron', method: 'a', name: '/a', options: FAR, disabled: false },
      { kind: 'leader', method: 'b', name: '/b', options: {} },
      { kind: 'processor', method: 'c', name: 'c', options: {} },
    ] as const;
    const findQueue = () => new recipes.JobQueue(client, '/c');
    await called((call) => startWork(client, [{ roles, nameOf: ({ kind }) => kind, call, findQueue }]));
    await untilPlanned('/a');
  },
  async 'a job worker beside a stored schedule and a delayed job'() {
    const queue = new recipes.JobQueue(client, '/a');
    jobEvents$(queue).subscribe({ error: ignore });
    await Promise.all([queue.setSchedule('far', FAR, 1), queue.add(2, { delayMs: 1e6 }), queue.add(3)]);
    await called((work) => queue.work(work));
  },
  async 'the consumer of a queue'() {
    const queue = new recipes.DistributedQueue(client, '/a', TEXTS);
    await queue.put('one');
    await called((consume) => queue.onMessage(consume));
  },
  async 'a stream of messages'() {
    const queue = new recipes.DistributedQueue(client, '/a', TEXTS);
    await queue.put('one');
    await called((next) => messages$(queue).subscribe({ next, error: ignore }));
  },
  'a mutex': () => behindHolder(mutex),
  'a write lock': () => behindHolder(() => new recipes.InterProcessReadWriteLock(client, '/a').writeLock),
  'a semaphore': () => behindHolder(semaphore, '/a/leases'),
  'a semaphore mutex': () => behindHolder(semaphoreMutex, '/a/leases'),
  'a multi lock, for a mutex': () => asSecondOfMulti(mutex),
  'a multi lock, for a semaphore': () => asSecondOfMulti(semaphore, '/a/leases'),
  'a multi lock, for a semaphore mutex': () => asSecondOfMulti(semaphoreMutex, '/a/leases'),
  async lockManager() {
    await new recipes.InterProcessReadWriteLock(client, '/a').writeLock.acquire();
    recipes.lockManager(client, '/').request('a', ignore).catch(ignore);
    await untilChildren('/a', 2);
  },
  async 'lead, and a selector behind it'() {
    await called((work) => recipes.lead(client, '/a', work));
    new recipes.LeaderSelector(client, '/a', { takeLeadership: ignore }).start();
    await untilChildren('/a', 2);
  },
  async 'a latch whose listener has returned, and one behind it'() {
    await called((listener) => new recipes.LeaderLatch(client, '/a').start().on('leader', listener));
    new recipes.LeaderLatch(client, '/a').start();
    await untilChildren('/a', 2);
  },
  async 'shards without a key'() {
    const shards = recipes.shards(client, '/a', { keys: ['one'], settleMs: 0 }, (_, { signal }) =>
      once(signal, 'abort'),
    );
    await until(() => storagesOn.size > 0);
    shards.setKeys([]);
  },
  async barriers() {
    await client.create('/b');
    new recipes.DistributedBarrier(client, '/b').waitOnBarrier().catch(ignore);
    new recipes.DistributedDoubleBarrier(client, '/a', 2).enter().catch(ignore);
    await untilChildren('/a', 1);
  },
  'caches, shared values, members and discovery': () =>
    Promise.all([
      new recipes.CuratorCache(client, '/a').start(),
      new recipes.NodeCache(client, '/a').start(),
      new recipes.PathChildrenCache(client, '/a').start(),
      new recipes.TreeCache(client, '/a').start(),
      new recipes.SharedCount(client, '/b', 0).start(),
      new recipes.GroupMember(client, '/c', 'one').start(),
      new recipes.ServiceDiscovery(client, '/d').start().serviceProvider('one').start(),
    ]),
  async 'watch streams'() {
    await client.create('/a');
    await client.watch('/a')[Symbol.asyncIterator]().next();
    await called((next) => watch(client, '/a').entries$.subscribe(next));
    await called((next) => watchLeader(client, '/a').subscribe(next));
  },
};

it.each(Object.entries(WAITS))('no async context is on while this waits: %s', async (_, start) => {
  await start();
  // A recipe that has just ended a step gets the time to begin its next one.
  for (let trip = 0; trip < 10; trip++) await client.sync('/');
  await expect.poll(() => storagesOn.size, { interval: 5, timeout: 15_000 }).toBe(0);
});

describe("a schedule's stop does not wait for its caller", () => {
  it('in the work', () =>
    called((done) => {
      const stop: recipes.ScheduleHandle = recipes.oncePerPeriod(client, '/a', 1e12, () =>
        client.sync('/').then(() => stop().then(done)),
      );
    }));

  it("in the function that makes a job's data", () =>
    called((add) => {
      const data = (): Promise<void> => handle.close();
      const handle = recipes.schedule(client, '/a', { everyMs: 20 }, { queue: { add }, data });
    }));

  it('in a callback of a resource that an earlier tick has opened', () =>
    called((done) => {
      let socket: AsyncResource | undefined;
      const stop = recipes.oncePerPeriod(client, '/a', 20, async () => {
        await socket?.runInAsyncScope(() => stop().then(done));
        socket = new AsyncResource('socket');
      });
    }));

  it('in work that cleans up after its time limit', async () => {
    const participants = await new Promise((resolve) => {
      const work = async ({ signal }: recipes.Ownership) => {
        await once(signal, 'abort');
        // By now the attempt has its ending.
        for (let step = 0; step < 200; step++) await undefined;
        await stop();
        resolve(client.getChildren('/a'));
      };
      const stop = recipes.oncePerPeriod(client, '/a', 1e12, work, { timeoutMs: 20 });
    });
    expect(participants).toHaveLength(1);
  });

  it('in a listener of its errors', async () => {
    const stop = recipes.oncePerPeriod(client, '/a', 1e12, fail);
    const participants = await new Promise((resolve) =>
      client.once('error', () => resolve(stop().then(() => client.getChildren('/a')))),
    );
    expect(participants).toHaveLength(1);
  });
});
