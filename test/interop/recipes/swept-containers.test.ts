/**
 * Each container that a recipe shares with Java Curator, across the sweeps of Apache's server. Our recipe comes first, so that
 * the containers are ours. Java's recipe is made once, and must go on working.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type CuratorFramework, connect, OPEN_ACL, Permission } from 'zookeeper-client-ts';
import {
  DistributedAtomicLong,
  DistributedBarrier,
  DistributedDelayQueue,
  DistributedDoubleBarrier,
  DistributedIdQueue,
  DistributedPriorityQueue,
  DistributedQueue,
  GroupMember,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  LeaderLatch,
  LeaderSelector,
  makeServiceInstance,
  model,
  ServiceDiscovery,
  SharedValue,
  SimpleDistributedQueue,
  string,
} from 'zookeeper-recipes-ts';
import {
  type ApacheZooKeeper,
  startApacheZooKeeper,
  whyNoApacheZooKeeper,
  whyNotWithout,
} from '../../support/apache/apache-zookeeper.ts';
import { CrossPeer } from '../../support/apache/cross-peer.fixture.ts';
import { CONTAINERS, STORES_IN_CONTAINERS } from '../../support/recipes/stored-values.fixture.ts';

const JARS = [
  ...['zookeeper', 'zookeeper-jute', 'guava', 'slf4j-api', 'slf4j-nop'],
  ...['curator-client', 'curator-framework', 'curator-recipes', 'curator-x-discovery'],
  ...['jackson-databind', 'jackson-core', 'jackson-annotations'],
].map((name) => `/usr/share/java/${name}.jar`);
const missing = whyNoApacheZooKeeper() ?? whyNotWithout('swept containers', [...JARS, '/usr/bin/javac']);
const PATIENT = { timeout: 20_000 };

class SweptRecipes extends CrossPeer {
  protected override get command(): readonly string[] {
    const source = fileURLToPath(new URL('SweptRecipes.java', import.meta.url));
    return ['java', '-Dzookeeper.sasl.client=false', '-cp', JARS.join(':'), source];
  }

  async open(kind: string, path: string): Promise<void> {
    this.say(`open ${kind} ${path}`);
    await this.line('OPENED');
  }

  async use(path: string): Promise<void> {
    this.say(`use ${path}`);
    await this.line('USED');
  }
}

let server: ApacheZooKeeper;
let all: CuratorFramework[] = [];
let java: SweptRecipes;
let paths = 0;

const newPath = (): string => `/swept/${++paths}`;
const untilGone = (path: string) => expect.poll(() => all[0].checkExists(path), PATIENT).toBeUndefined();
/** The path is a new znode, which has had no child yet. */
const untilRestored = (path: string) =>
  expect.poll(() => all[0].checkExists(path), PATIENT).toMatchObject({ cversion: 0 });

/** The paths of a stored queue may be containers. */
const createContainers = (path: string) =>
  Promise.all([path, `${path}-locks`].map((each) => all[0].createContainers(each)));

async function untilSweep(): Promise<void> {
  const path = newPath();
  await all[0].delete(await all[0].create(`${path}/child`, { containers: true }));
  await untilGone(path);
}

/** `compete` lets them collide, so that several follow the queue by its events. */
function startConsumers(clients: readonly CuratorFramework[], path: string, Queue, rank?: () => unknown) {
  const got: string[] = [];
  const queues = clients.map((client) => new Queue(client, path, { serializer: string }));
  for (const queue of queues) queue.onMessage((value) => sleep(20).then(() => got.push(value)));
  const compete = async () => {
    await Promise.all(Array.from({ length: 15 }, () => queues[0].put('ours', rank?.())));
    await expect.poll(() => all[0].checkExists(path), PATIENT).toMatchObject({ numChildren: 0 });
  };
  return { got, compete, close: () => Promise.all(queues.map((queue) => queue.close())) };
}

const PRODUCERS = [
  ['producer', DistributedQueue, undefined],
  ['id-producer', DistributedIdQueue, () => 'id'],
  ['priority-producer', DistributedPriorityQueue, () => 1],
  ['delay-producer', DistributedDelayQueue, Date.now],
];

const locking = (lock) => () => lock.using(() => undefined);

/**
 * Java creates these containers itself at each use. A row makes our recipe, and returns a function that uses it once. `meanwhile` is
 * Java's use, for the rows that need both sides at the same time.
 */
const REMADE_BY_JAVA = {
  mutex: (client, path) => locking(new InterProcessMutex(client, path)),
  'write-lock': (client, path) => locking(new InterProcessReadWriteLock(client, path).writeLock),
  semaphore: (client, path) => locking(new InterProcessSemaphoreMutex(client, path)),
  latch: (client, path) => async () => {
    await using latch = new LeaderLatch(client, path).start();
    await latch.leadership();
  },
  selector: (client, path) => async () => {
    let selector: LeaderSelector;
    await new Promise((takeLeadership) => (selector = new LeaderSelector(client, path, { takeLeadership }).start()));
    await selector.close();
  },
  barrier: (client, path) => {
    const barrier = new DistributedBarrier(client, `${path}/barrier`);
    return () => barrier.setBarrier().then(() => barrier.removeBarrier());
  },
  'double-barrier': (client, path) => {
    const barrier = new DistributedDoubleBarrier(client, path, 1);
    return () => barrier.enter().then(() => barrier.leave());
  },
  counter: (client, path) => {
    const counter = new DistributedAtomicLong(client, `${path}/counter`);
    return () => counter.increment().then(() => client.delete(`${path}/counter`));
  },
  'simple-queue': (client, path) => {
    const queue = new SimpleDistributedQueue(client, path, { keepPaths: false });
    return async (meanwhile) => {
      await Promise.all([meanwhile?.(), queue.offer(Buffer.from('ours'))]);
      expect(String(await queue.take())).toBe(meanwhile ? 'java' : 'ours');
    };
  },
  member: (client, path) => async (meanwhile) => {
    await using _member = await new GroupMember(client, path, 'ours').start();
    await meanwhile?.();
  },
  discovery: (client, path) => {
    const discovery = new ServiceDiscovery(client, path).start();
    return async (meanwhile) => {
      const instance = makeServiceInstance({ name: 'web' });
      await discovery.registerService(instance);
      await meanwhile?.();
      await discovery.unregisterService(instance);
    };
  },
};

describe.skipIf(missing !== undefined)("across the server's sweeps", () => {
  beforeAll(async () => {
    server = await startApacheZooKeeper({ properties: { 'znode.container.checkIntervalMs': 300 } });
    all = await Promise.all([1, 2, 3].map(() => connect(server.connectString)));
    await all[0].create('/swept');
    java = new SweptRecipes(server.connectString);
  });
  afterAll(async () => {
    await java?.[Symbol.asyncDispose]();
    await Promise.all(all.map((client) => client.close()));
    await server?.stop();
  });

  it.each(STORES_IN_CONTAINERS)('$call stays in $container', async ({ store, make }) => {
    const path = newPath();
    const empty = await make(all[0], path);
    const stored = await store(all[0], path);
    await empty();
    await untilSweep();
    expect((await all[0].getData(path)).data).toEqual(stored);
    expect(await model(`${path}/{name}`, string).all(all[0]).get()).toEqual(new Map());
    await model(path, string).at(all[0]).delete();
    expect(await all[0].checkExists(path)).toBeUndefined();
  });

  it("Java's counter goes on in a container that ours keeps", async () => {
    const path = newPath();
    const empty = await CONTAINERS['a parent'](all[0], path);
    const counter = new DistributedAtomicLong(all[0], path);
    await counter.increment();
    await empty();
    await java.open('own-counter', path);
    await java.use(path);
    await untilSweep();
    expect(await counter.increment()).toMatchObject({ postValue: 3n });
  });

  it('a value in a znode of its own gets no child, also if it begins empty', async () => {
    const [counted, shared] = [newPath(), newPath()];
    for (const client of all) await new DistributedAtomicLong(client, counted).increment();
    await using _first = await new SharedValue(all[0], shared, '', { serializer: string }).start();
    await using second = await new SharedValue(all[1], shared, '', { serializer: string }).start();
    for (const text of ['new', '', 'newer']) await second.setValue(text);
    for (const path of [counted, shared]) await all[2].sync(path).then(() => all[2].delete(path));
  });

  it('a value that may not have a child is refused in a parent, and stored in any other znode', async () => {
    const [parent, plain] = [newPath(), newPath()];
    await CONTAINERS['a parent'](all[0], parent);
    await all[0].create(plain);
    const acl = OPEN_ACL.map((entry) => ({ ...entry, perms: Permission.READ | Permission.WRITE }));
    for (const path of [parent, plain]) await all[0].setACL(path, acl);
    await expect(model(parent, string).at(all[0]).set('new')).rejects.toThrow(`${parent} may be a container`);
    await model(plain, string).at(all[0]).set('new');
    expect(String((await all[0].getData(plain)).data)).toBe('new');
  });

  it('a barrier refuses a parent, but not a barrier that has become one. Java opens it', async () => {
    const [parent, path] = [newPath(), newPath()];
    await CONTAINERS['a parent'](all[0], parent);
    await expect(new DistributedBarrier(all[0], parent).setBarrier()).rejects.toThrow('a path of its own');
    const [outer, inner] = [path, `${path}/inner`].map((each) => new DistributedBarrier(all[0], each));
    for (const barrier of [outer, inner, outer]) await barrier.setBarrier();
    await inner.removeBarrier();
    await java.open('own-barrier', path);
    await java.use(path);
    await outer.waitOnBarrier({ timeoutMs: 0 });
  });

  describe.each([1, 3])('with %i of our clients', (count) => {
    it.each(PRODUCERS)("the items of Java's %s arrive after a container's last sweep", async (kind, Queue, rank) => {
      const path = newPath();
      await createContainers(path);
      await java.open(kind, path);
      const { got, compete, close } = startConsumers(all.slice(0, count), path, Queue, rank);
      for (let round = 0; round < 3; round++) {
        await compete();
        await (round === 0 ? untilRestored(path) : untilSweep());
        await java.use(path);
        await expect.poll(() => got.filter((value) => value === 'java'), PATIENT).toHaveLength(round + 1);
      }
      await close();
    });

    it.each(PRODUCERS)("the items of Java's %s wait while none of our consumers runs", async (kind, Queue, rank) => {
      const path = newPath();
      for (let round = 0; round < 3; round++) {
        const { got, compete, close } = startConsumers(all.slice(0, count), path, Queue, rank);
        await compete();
        await close();
        expect(got.toSorted()).toEqual([...Array(round === 0 ? 0 : 2).fill('java'), ...Array(15).fill('ours')]);
        if (round === 0) await java.open(kind, path);
        await untilSweep();
        await java.use(path);
        await java.use(path);
        // Java puts in the background.
        await expect.poll(() => all[0].checkExists(path), PATIENT).toMatchObject({ numChildren: 2 });
      }
    });

    it("Java's consumer finds the paths that our consumers have used", async () => {
      const path = newPath();
      const { compete, close } = startConsumers(all.slice(0, count), path, DistributedQueue);
      await compete();
      await java.open('consumer', path);
      await close();
      await using producer = new DistributedQueue(all[0], path, { serializer: string });
      for (let round = 0; round < 3; round++) {
        await untilSweep();
        await Promise.all([producer.put('for Java'), java.use(path)]);
      }
    });

    it("Java's consumer finds the folder of the locks", async () => {
      const path = newPath();
      await all[0].ensurePath(path);
      await all[0].createContainers(`${path}-locks`);
      const { compete, close } = startConsumers(all.slice(0, count), path, DistributedDelayQueue, Date.now);
      await using producer = new DistributedDelayQueue(all[0], path, { serializer: string });
      await compete();
      for (let round = 0; round < 3; round++) {
        await (round === 0 ? untilRestored(`${path}-locks`) : untilSweep());
        if (round === 0) await java.open('consumer', path);
        // Java's plain queue knows no due times, so only that tries to lock this item.
        await Promise.all([producer.put('for Java', Date.now() + 3_600_000), java.use(path)]);
      }
      await close();
    });

    it.each([
      ['queue', 'ensurePath'],
      ['errorPath', 'ensurePath'],
      ['queue', 'no options'],
      ['errorPath', 'no options'],
    ])("Java's consumer follows the %s if it was made with %s", async (role, how) => {
      const [path, source] = [newPath(), newPath()];
      if (how === 'ensurePath') for (const each of [path, `${path}-locks`]) await all[0].ensurePath(each);
      const queues = all.slice(0, count).map(
        (client) =>
          new DistributedQueue(client, role === 'queue' ? path : source, {
            serializer: string,
            errorPath: role === 'queue' ? undefined : path,
          }),
      );
      for (const [round, queue] of [...queues, ...queues].entries()) {
        await queue.put('for Java');
        if (role === 'errorPath')
          for await (const message of queue.consume()) {
            await message.reject();
            break;
          }
        // Only now, because Java would make the path persistent itself.
        if (round === 0) await java.open('consumer', path);
        await java.use(path);
        await untilSweep();
      }
      await Promise.all(queues.map((queue) => queue.close()));
    });

    it.each(Object.entries(REMADE_BY_JAVA))("Java's %s and ours go on", async (kind, open) => {
      const path = newPath();
      const uses = all.slice(0, count).map((client) => open(client, path));
      await uses[0]();
      await java.open(kind, path);
      for (const use of [...uses, uses[0]]) {
        // Java's recipe may have made it anew, and the server keeps a container that was never used.
        if ((await all[0].checkExists(kind === 'discovery' ? `${path}/web` : path))?.cversion !== 0)
          await untilGone(path);
        if (use.length > 0) await use(() => java.use(path));
        else await java.use(path).then(use);
      }
      await untilGone(path);
    });
  });
});
