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
