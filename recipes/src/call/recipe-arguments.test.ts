import { describe, expect, it } from 'vitest';
import { FakeServers, settle } from '../fake-client.fixture.ts';
import * as recipes from '../index.ts';

const client = new FakeServers().newClient().start().framework;
const refused = (argument, message = '') =>
  expect.objectContaining({ code: 'INVALID_ARGUMENT', argument, message: expect.stringContaining(message) });
const errorOf = async (run) => {
  try {
    return await run();
  } catch (error) {
    return error;
  }
};

const makers = {
  DistributedAtomicLong: (...args) => new recipes.DistributedAtomicLong(...args),
  DistributedBarrier: (...args) => new recipes.DistributedBarrier(...args),
  DistributedDoubleBarrier: (...args) => new recipes.DistributedDoubleBarrier(...args, 2),
  DistributedQueue: (...args) => new recipes.DistributedQueue(...args),
  CuratorCache: (...args) => new recipes.CuratorCache(...args),
  GroupMember: (...args) => new recipes.GroupMember(...args, 'me'),
  InterProcessMutex: (...args) => new recipes.InterProcessMutex(...args),
  InterProcessReadWriteLock: (...args) => new recipes.InterProcessReadWriteLock(...args),
  InterProcessSemaphoreV2: (...args) => new recipes.InterProcessSemaphoreV2(...args, 3),
  LeaderLatch: (...args) => new recipes.LeaderLatch(...args),
  LeaderSelector: (...args) => new recipes.LeaderSelector(...args, () => undefined),
  NodeCache: (...args) => new recipes.NodeCache(...args),
  PathChildrenCache: (...args) => new recipes.PathChildrenCache(...args),
  PersistentNode: (...args) => new recipes.PersistentNode(...args),
  PersistentTtlNode: (...args) => new recipes.PersistentTtlNode(...args, { ttlMs: 1000 }),
  PersistentWatcher: (...args) => new recipes.PersistentWatcher(...args),
  ServiceDiscovery: (...args) => new recipes.ServiceDiscovery(...args),
  SharedCount: (...args) => new recipes.SharedCount(...args, 1),
  SimpleDistributedQueue: (...args) => new recipes.SimpleDistributedQueue(...args),
  TreeCache: (...args) => new recipes.TreeCache(...args),
};

describe.each(Object.entries(makers))('%s is refused at once', (_, make) => {
  it("with a session's handle, which has a clock as a client does", async () => {
    const handle = { ...client.zookeeper, clock: client.clock };
    expect(await errorOf(() => make(handle, '/a'))).toEqual(refused('client', 'a CuratorFramework is needed'));
  });

  it.each([
    ['a client that was not awaited', Promise.resolve(client), '/a', 'client', 'a promise, which has to be awaited'],
    ['no client', undefined, '/a', 'client', 'undefined'],
    ['a path without a slash', client, 'locks/a', 'path', 'locks/a'],
    ['no path', client, undefined, 'path', 'undefined'],
  ])('with %s', async (_, given, path, argument, message) => {
    expect(await errorOf(() => make(given, path))).toEqual(refused(argument, message));
  });
});

it.each([
  [
    'a time limit as text',
    () => new recipes.InterProcessMutex(client, '/a').acquire({ timeoutMs: '5000' }),
    'timeoutMs',
  ],
  ['a time limit without a name', () => new recipes.InterProcessMutex(client, '/a').acquire(5000), 'options'],
  ['no limit', () => new recipes.InterProcessSemaphoreV2(client, '/a', undefined), 'maxLeases'],
  ['a limit of 0', () => new recipes.InterProcessSemaphoreV2(client, '/a', 0), 'maxLeases'],
  ['a count that is none', () => new recipes.SharedCount(client, '/a', undefined), 'value'],
  ['a number for a bigint', () => new recipes.DistributedAtomicLong(client, '/a').add(5), 'delta'],
  ['text without a serializer', () => new recipes.DistributedQueue(client, '/a').put('text'), 'value'],
  ['a time to live without a name', () => new recipes.PersistentTtlNode(client, '/a', 5000), 'options'],
  ['a port that is none', () => recipes.makeServiceInstance({ name: 'a', port: 'http' }), 'port'],
])('%s is refused by name', async (_, run, argument) => {
  expect(await errorOf(run)).toEqual(refused(argument));
});

it('takes a port as the environment has it', () => {
  expect(recipes.makeServiceInstance({ name: 'a', port: '8080' }).port).toBe(8080);
});

it('a latch that nobody starts within five seconds rejects its waits, and can still be started', async () => {
  const servers = new FakeServers();
  const { framework } = servers.newClient().start();
  const started = new recipes.LeaderLatch(framework, '/started');
  const forgotten = new recipes.LeaderLatch(framework, '/forgotten');
  const outcomes = Promise.allSettled([started, forgotten].map((latch) => latch.leadership()));
  await servers.clock.advance(4999);
  started.start();
  await servers.clock.advance(1);
  expect(await outcomes).toMatchObject([
    { status: 'fulfilled' },
    { reason: { code: 'RECIPE_STATE', path: '/forgotten' } },
  ]);
  const leadership = forgotten.start().leadership();
  await settle();
  expect((await leadership).isHeld()).toBe(true);
});
