/** Whatever has `on` is an emitter for RxJS and for Node. */
import { on, once } from 'node:events';
import { firstValueFrom, fromEvent } from 'rxjs';
import { expect, it, vi } from 'vitest';
import * as zk from 'zookeeper-client-ts';
import * as recipes from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';

const PATH = '/a/b';
const fails = () => Promise.reject(new Error('planned'));
const start = (source) => source.start();
const create = async (source, client) => {
  await source.start();
  await client.create(`${PATH}/c`, { parents: true });
};
const stranger = async (source, client) => {
  await client.create(`${PATH}/locks/stranger`, { parents: true });
  await source.using(() => undefined);
};
const discoveryOf = (client) => new recipes.ServiceDiscovery(client, '/a').start();
const register = async (source, client) => {
  await source.start();
  await discoveryOf(client).registerService(recipes.makeServiceInstance({ name: 'b' }));
};
const made =
  (Class, ...rest) =>
  (client) =>
    new Class(client, PATH, ...rest);

/** By the class that defines `on`: how to make one, an event, and what causes it. */
const ROWS = {
  CuratorFramework: [(client) => client, 'lifecycle', (client) => client.close()],
  ZooKeeper: [(client) => client.zookeeper, 'session', (_, client) => client.close()],
  CuratorCache: [made(recipes.CuratorCache), 'created', create],
  NodeCache: [made(recipes.NodeCache), 'nodeChanged', create],
  PathChildrenCache: [made(recipes.PathChildrenCache), 'childAdded', create],
  TreeCache: [made(recipes.TreeCache), 'nodeAdded', create],
  PersistentWatcher: [made(recipes.PersistentWatcher), 'event', create],
  ServiceCache: [(client) => discoveryOf(client).serviceCache('b'), 'cacheChanged', register],
  ServiceProvider: [(client) => discoveryOf(client).serviceProvider('b'), 'instancesChanged', register],
  ServiceDiscovery: [
    discoveryOf,
    'error',
    (source, client) =>
      client.create(`${PATH}/c`, { parents: true, data: '{' }).then(() => source.queryForInstances('b')),
  ],
  LeaderLatch: [made(recipes.LeaderLatch), 'leader', start],
  LeaderSelector: [made(recipes.LeaderSelector, { takeLeadership: fails }), 'error', start],
  LeaderHandle: [(client) => recipes.lead(client, PATH, fails), 'error', () => undefined],
  Instance: [(client) => recipes.shards(client, PATH, { keys: [] }, fails), 'closed', (source) => source.close()],
  FairLock: [
    made(recipes.InterProcessMutex),
    'revoke',
    async (lock, client) => recipes.attemptRevoke(client, (await lock.acquire()).path),
  ],
  InterProcessSemaphoreV2: [made(recipes.InterProcessSemaphoreV2, 1), 'error', stranger],
  JobQueue: [made(recipes.JobQueue, { partitions: 1 }), 'done', (queue) => queue.work(() => 1) && queue.add(1)],
  ItemQueue: [made(recipes.DistributedQueue), 'error', (queue) => queue.onMessage(fails) && queue.put(Buffer.of(1))],
  SharedCount: [made(recipes.SharedCount, 0), 'change', (count) => count.start().then(() => count.setCount(1))],
  SharedValue: [
    made(recipes.SharedValue, Buffer.of(0)),
    'change',
    (value) => value.start().then(() => value.setValue(Buffer.of(1))),
  ],
  GroupMember: [made(recipes.GroupMember, 'me'), 'membersChanged', create],
  PersistentNode: [made(recipes.PersistentNode), 'nodeCreated', start],
  PersistentTtlNode: [made(recipes.PersistentTtlNode, { ttlMs: 60_000 }), 'nodeCreated', start],
};

it('each exported class with `on` has a row', () => {
  const ownerOf = (each) => (Object.hasOwn(each.prototype, 'on') ? each.name : ownerOf(Object.getPrototypeOf(each)));
  const owners = Object.values({ ...zk, ...recipes })
    .filter((each) => each.prototype && 'on' in each.prototype)
    .map(ownerOf);
  expect(new Set([...owners, 'LeaderHandle', 'Instance'])).toEqual(new Set(Object.keys(ROWS)));
});

it.each(Object.entries(ROWS))(
  '%s serves fromEvent, once and on, removes listeners in a chain, and refuses an unknown event',
  async (_, [make, event, cause]) => {
    await using server = await TestingServer.start({ extendedTypesEnabled: true });
    await using client = await zk.connect(server.connectString);
    client.on('error', () => undefined);
    const source = make(client);
    const removed = vi.fn();
    for (const add of ['on', 'once', 'addListener']) {
      source[add](event, removed)();
      for (const remove of ['off', 'removeListener']) {
        source[add](event, removed);
        expect(source[remove](event, removed)).toBe(source);
      }
    }
    expect(() => source.on('misspelt', removed)).toThrow(/^event: there is no event "misspelt"/);
    const loop = on(source, event);
    const heard = [firstValueFrom(fromEvent(source, event)), once(source, event), loop.next()];
    await Promise.all([...heard, cause(source, client)]);
    await loop.return();
    expect(removed).not.toHaveBeenCalled();
  },
);

it('only a queue and a latch have a pause that Node could call', () => {
  const pausing = Object.values({ ...zk, ...recipes }).filter(({ prototype }) => prototype?.on && prototype.pause);
  expect(pausing.map(({ name }) => name).sort()).toEqual(['JobQueue', 'LeaderLatch']);
});

it('a slow reader of events.on neither pauses nor resumes a queue, but a listener can', async () => {
  await using server = await TestingServer.start();
  await using client = await zk.connect(server.connectString);
  const queue = new recipes.JobQueue(client, PATH);
  const loop = on(queue, 'done', { highWaterMark: 1 });
  queue.work(() => 1);
  for (let count = 0; count < 4; count++) await (await queue.add(count)).result();
  await new Promise((resolve) => queue.once('done', () => resolve(queue.pause())) && queue.add(4));
  for (let count = 0; count < 5; count++) await loop.next();
  // Writes keep their order.
  await queue.add(5);
  expect(await queue.isPaused()).toBe(true);
});

it('a slow reader of events.on neither pauses nor resumes a latch', async () => {
  await using server = await TestingServer.start();
  await using client = await zk.connect(server.connectString);
  const latch = new recipes.LeaderLatch(client, PATH);
  const loop = on(latch, 'leader', { highWaterMark: 1 });
  latch.start();
  for (let count = 0; count < 3; count++) {
    latch.resume();
    await latch.leadership();
    expect(await latch.getParticipants()).toHaveLength(1);
    await latch.pause();
  }
  for (let count = 0; count < 3; count++) await loop.next();
  await expect(latch.leadership({ timeoutMs: 100 })).rejects.toMatchObject({ name: 'AcquireTimeoutError' });
});

it.each(Object.entries(ROWS).filter(([, [, event]]) => event !== 'error'))(
  "Node's waits on %s and on its client outlast a failure of the program's code",
  async (_, [make, event, cause]) => {
    await using server = await TestingServer.start({ extendedTypesEnabled: true });
    await using client = await zk.connect(server.connectString);
    client.on('error', () => undefined);
    const source = make(client);
    const remove = source.on(event, () => {
      remove();
      throw new Error('planned');
    });
    const heard = [once(source, event), on(source, event).next()];
    const closed = once(client, 'lifecycle');
    await expect(Promise.all([...heard, cause(source, client)])).resolves.toHaveLength(3);
    await client.close();
    expect(await closed).toEqual(['STOPPED']);
  },
);

it("Node's waits hear of a failed job, whose error still reaches the program", async () => {
  await using server = await TestingServer.start();
  await using client = await zk.connect(server.connectString);
  const queue = new recipes.JobQueue(client, PATH);
  const errors = [];
  // Node's own listener has this name too.
  client.on('error', function errorHandler({ message }) {
    errors.push(message);
  });
  const heard = [once(queue, 'failed'), on(queue, 'failed').next()];
  queue.work(fails, { attempts: 2, retryPauseMs: 1 });
  await queue.add(1, { id: 'a' });
  expect(await Promise.all(heard)).toMatchObject([[{ id: 'a' }, {}], { value: [{ id: 'a' }, {}] }]);
  expect(errors).toEqual(['planned', 'planned']);
});

it("Node's wait rejects if the recipe's own work fails", async () => {
  await using server = await TestingServer.start();
  await using client = await zk.connect(server.connectString);
  client.on('error', () => undefined);
  await client.create(PATH, { parents: true, acl: zk.READ_ACL });
  const latch = new recipes.LeaderLatch(client, PATH).start();
  await expect(once(latch, 'leader')).rejects.toMatchObject({ code: 'NO_AUTH' });
});
