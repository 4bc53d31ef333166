/** What `growth.ts` measures: a workload for each recipe, for any number of participants. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { CuratorFramework } from 'zookeeper-client-ts';
import * as recipes from 'zookeeper-recipes-ts';

export interface Stage {
  /** One for each participant. They may all be the same client. */
  readonly clients: readonly CuratorFramework[];
  /** A client for the other side, such as the producer for consumers. Its traffic is not counted. */
  readonly outsider: CuratorFramework;
  readonly path: string;
  /** Closes the recipe after the measurement. */
  readonly keep: <T extends AsyncDisposable>(recipe: T) => T;
  /** Ends the preparation: traffic before it is not counted. */
  readonly begin: () => Promise<void>;
}

/** Resolves to the number of operations. */
export type Workload = (stage: Stage) => Promise<number>;
type Make<T> = (client: CuratorFramework, path: string, stage: Stage) => T;

/** Operations of each participant. */
const TURNS = 5;
const ITEMS = 20;
/** More, because a consumer's start is counted as well. */
const BACKLOG_ITEMS = 50;
const serializer = recipes.string;
const times = <T>(count: number, run: (index: number) => T) =>
  Promise.all(Array.from({ length: count }, (_, index) => run(index)));
const makeAll = <T>(stage: Stage, make: Make<T>) =>
  Promise.all(stage.clients.map((client) => make(client, stage.path, stage)));

/** All participants repeat an operation at the same time. */
const together =
  <T>(make: Make<T>, operate: (recipe: Awaited<T>, index: number) => Promise<unknown>, turns = TURNS): Workload =>
  async (stage) => {
    const all = await makeAll(stage, make);
    await stage.begin();
    await Promise.all(
      all.map(async (recipe, index) => {
        for (let turn = 0; turn < turns; turn++) await operate(recipe, index);
      }),
    );
    return all.length * turns;
  };

/** Each participant goes through the life of a recipe once. */
const once =
  (live: Make<Promise<unknown>>): Workload =>
  async (stage) =>
    (await makeAll(stage, live)).length;

const locking = (make: Make<{ acquire(): Promise<{ release(): Promise<void> }> }>): Workload =>
  together(make, async (lock) => (await lock.acquire()).release());

const counting = <T>(make: Make<T>, count: (counter: Awaited<T>) => Promise<{ succeeded: boolean }>): Workload =>
  together(make, async (counter) => {
    while (!(await count(counter)).succeeded);
  });

/** An operation is one change that one participant sees. */
const observing =
  (
    make: Make<AsyncDisposable | Promise<AsyncDisposable>>,
    change: (stage: Stage, turn: number) => Promise<unknown>,
  ): Workload =>
  async (stage) => {
    await stage.outsider.create(stage.path, { data: Buffer.alloc(4) });
    for (const recipe of await makeAll(stage, make)) stage.keep(recipe);
    await stage.begin();
    for (let turn = 0; turn < TURNS; turn++) {
      await change(stage, turn);
      await sleep(100);
    }
    return stage.clients.length * TURNS;
  };
const write = ({ outsider, path }: Stage, turn: number) => outsider.setData(path, Buffer.alloc(4, turn + 1));
const addChild = ({ outsider, path }: Stage, turn: number) => outsider.create(`${path}/new-${turn}`, { data: 'x' });
const discovery: Make<recipes.ServiceDiscovery> = (client, path, { keep }) =>
  keep(new recipes.ServiceDiscovery(client, path).start());
const register: Make<Promise<unknown>> = (...on) =>
  discovery(...on).registerService(recipes.makeServiceInstance({ name: 'api', address: '127.0.0.1', port: 80 }));
const addInstance = (stage: Stage) => register(stage.outsider, stage.path, stage);

interface AnyQueue {
  readonly queue: Pick<recipes.DistributedQueue<string>, 'onMessage'>;
  readonly put: (index: number) => Promise<void>;
}
const plain =
  (maxItems?: number): Make<AnyQueue> =>
  (client, path, { keep }) => {
    const queue = keep(new recipes.DistributedQueue(client, path, { serializer, maxItems }));
    return { queue, put: () => queue.put('job') };
  };
const withIds =
  (uniqueIds: boolean): Make<AnyQueue> =>
  (client, path, { keep }) => {
    const queue = keep(new recipes.DistributedIdQueue(client, path, { serializer, uniqueIds }));
    return { queue, put: () => queue.put('job', crypto.randomUUID()) };
  };
const withPriorities: Make<AnyQueue> = (client, path, { keep }) => {
  const queue = keep(new recipes.DistributedPriorityQueue(client, path, { serializer }));
  return { queue, put: (index) => queue.put('job', index % 7) };
};
const delayed =
  (delayMs: number): Make<AnyQueue> =>
  (client, path, { keep }) => {
    const queue = keep(new recipes.DistributedDelayQueue(client, path, { serializer }));
    return { queue, put: () => queue.put('job', Date.now() + delayMs) };
  };

/** The participants consume a backlog, or wait for items that are put one at a time. */
const consuming =
  (
    make: Make<AnyQueue>,
    { isIdle = false, ...options }: recipes.OnMessageOptions & { isIdle?: boolean } = {},
  ): Workload =>
  async (stage) => {
    const count = stage.clients.length * (isIdle ? ITEMS : BACKLOG_ITEMS);
    const { put } = make(stage.outsider, stage.path, stage);
    if (!isIdle) await times(count, put);
    let consumed = 0;
    for (const { queue } of await makeAll(stage, make)) queue.onMessage(() => void consumed++, options);
    for (let index = 0; index < count; index++) {
      if (isIdle) await put(index);
      while (consumed <= index) await sleep(1);
    }
    return count;
  };

const producing = (make: Make<AnyQueue>): Workload => together(make, ({ put }, index) => put(index), ITEMS);

export const WORKLOADS: Readonly<Record<string, Workload>> = {
  InterProcessMutex: locking((client, path) => new recipes.InterProcessMutex(client, path)),
  InterProcessReadWriteLock: together(
    (client, path) => new recipes.InterProcessReadWriteLock(client, path),
    async (lock, index) => (await (index % 2 === 0 ? lock.readLock : lock.writeLock).acquire()).release(),
  ),
  InterProcessSemaphoreV2: locking((client, path) => new recipes.InterProcessSemaphoreV2(client, path, 3)),
  InterProcessSemaphoreMutex: locking((client, path) => new recipes.InterProcessSemaphoreMutex(client, path)),
  InterProcessMultiLock: locking(
    (client, path) => new recipes.InterProcessMultiLock(client, [`${path}/a`, `${path}/b`]),
  ),
  LeaderLatch: once(async (client, path) => {
    await using latch = new recipes.LeaderLatch(client, path).start();
    await latch.leadership();
  }),
  LeaderSelector: once(
    (client, path, { keep }) =>
      new Promise<void>((resolve) => {
        keep(new recipes.LeaderSelector(client, path, { takeLeadership: async () => resolve() })).start();
      }),
  ),
  'oncePerPeriod: join': once(async (client, path, { keep }) => {
    keep({ [Symbol.asyncDispose]: recipes.oncePerPeriod(client, path, 3_600_000, () => undefined) });
  }),
  DistributedBarrier: async (stage) => {
    const barrier = new recipes.DistributedBarrier(stage.outsider, stage.path);
    await barrier.setBarrier();
    const passed = makeAll(stage, (client, path) => new recipes.DistributedBarrier(client, path).waitOnBarrier());
    await sleep(300);
    await barrier.removeBarrier();
    return (await passed).length;
  },
  DistributedDoubleBarrier: async (stage) => {
    const { length } = stage.clients;
    const members = await makeAll(stage, (client, path) => new recipes.DistributedDoubleBarrier(client, path, length));
    await Promise.all(members.map((member) => member.enter()));
    await Promise.all(members.map((member) => member.leave()));
    return length;
  },
  DistributedAtomicLong: counting(
    (client, path) => new recipes.DistributedAtomicLong(client, path),
    (counter) => counter.increment(),
  ),
  'DistributedAtomicInteger, promoted': counting(
    (client, path) =>
      new recipes.DistributedAtomicInteger(client, path, {
        promotedToLock: { path: `${path}-lock`, timeoutMs: 60_000 },
      }),
    (counter) => counter.increment(),
  ),
  DistributedAtomicValue: counting(
    (client, path) => new recipes.DistributedAtomicValue(client, path),
    (value) => value.trySet(Buffer.from(crypto.randomUUID())),
  ),
  CachedAtomicLong: counting(
    (client, path) => new recipes.CachedAtomicLong(new recipes.DistributedAtomicLong(client, path), 100),
    (ids) => ids.next(),
  ),
  CachedAtomicInteger: counting(
    (client, path) => new recipes.CachedAtomicInteger(new recipes.DistributedAtomicInteger(client, path), 100),
    (ids) => ids.next(),
  ),
  SharedValue: observing((client, path) => new recipes.SharedValue(client, path, '', { serializer }).start(), write),
  SharedCount: observing((client, path) => new recipes.SharedCount(client, path, 0).start(), write),
  NodeCache: observing((client, path) => new recipes.NodeCache(client, path).start(), write),
  CuratorCache: observing((client, path) => new recipes.CuratorCache(client, path).start(), addChild),
  PathChildrenCache: observing((client, path) => new recipes.PathChildrenCache(client, path).start(), addChild),
  TreeCache: observing((client, path) => new recipes.TreeCache(client, path).start(), addChild),
  PersistentWatcher: observing((client, path) => new recipes.PersistentWatcher(client, path).start(), write),
  GroupMember: observing(
    (client, path) => new recipes.GroupMember(client, path, crypto.randomUUID(), { data: 'x', serializer }).start(),
    addChild,
  ),
  ServiceCache: observing(
    (...on) =>
      register(...on).then(() =>
        discovery(...on)
          .serviceCache('api')
          .start(),
      ),
    addInstance,
  ),
  ServiceProvider: observing(
    (...on) =>
      register(...on).then(() =>
        discovery(...on)
          .serviceProvider('api')
          .start(),
      ),
    addInstance,
  ),
  'ServiceDiscovery: register': once(register),
  PersistentNode: once((client, path, { keep }) =>
    keep(new recipes.PersistentNode(client, `${path}/${crypto.randomUUID()}`, { data: 'x', serializer }))
      .start()
      .waitForInitialCreate(),
  ),
  PersistentTtlNode: once((client, path, { keep }) =>
    keep(
      new recipes.PersistentTtlNode(client, `${path}/${crypto.randomUUID()}`, {
        data: 'x',
        serializer,
        ttlMs: 600_000,
      }),
    )
      .start()
      .waitForInitialCreate(),
  ),
  'DistributedQueue: backlog': consuming(plain()),
  'DistributedQueue: idle consumers': consuming(plain(), { isIdle: true }),
  'DistributedQueue: prefetch 8': consuming(plain(), { prefetch: 8 }),
  'DistributedQueue: at most once': consuming(plain(), { delivery: 'at-most-once' }),
  'DistributedQueue: put': producing(plain()),
  'DistributedQueue: put, full': (stage) => {
    plain()(stage.outsider, stage.path, stage).queue.onMessage(() => undefined);
    return producing(plain(50))(stage);
  },
  'DistributedIdQueue: backlog': consuming(withIds(false)),
  'DistributedIdQueue: put, unique': producing(withIds(true)),
  'DistributedPriorityQueue: backlog': consuming(withPriorities),
  'DistributedDelayQueue: backlog': consuming(delayed(0)),
  'DistributedDelayQueue: a put seen': async (stage) => {
    const make = delayed(3_600_000);
    const { put } = make(stage.outsider, stage.path, stage);
    await times(stage.clients.length * ITEMS, put);
    for (const { queue } of await makeAll(stage, make)) queue.onMessage(() => undefined);
    await stage.begin();
    for (let index = 0; index < ITEMS; index++) await put(index);
    return stage.clients.length * ITEMS;
  },
  'SimpleDistributedQueue: take': async (stage) => {
    const make = (client: CuratorFramework) => stage.keep(new recipes.SimpleDistributedQueue(client, stage.path));
    const producer = make(stage.outsider);
    await times(stage.clients.length * ITEMS, () => producer.offer(Buffer.from('job')));
    return together(make, (queue) => queue.take(), ITEMS)(stage);
  },
};
