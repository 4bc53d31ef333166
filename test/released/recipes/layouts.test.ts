/**
 * Programs of both versions may work on the same znodes during an upgrade. So each recipe
 * still writes what it wrote, and both versions respect what the other one holds.
 */

import { TestingServer } from 'curator-ts/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { treesOf, versions } from './versions.ts';

let server: TestingServer;
beforeAll(async () => {
  server = await TestingServer.start();
});
afterAll(() => server.close());

/** What each recipe keeps in `/r` while it is used. It may return what it holds. */
const uses = {
  InterProcessMutex: (r, client) => new r.InterProcessMutex(client, '/r').acquire(),
  'InterProcessMutex, asked to give up': async (r, client) => {
    const held = await new r.InterProcessMutex(client, '/r').acquire();
    await r.attemptRevoke(client, held.path);
  },
  'InterProcessReadWriteLock, reading': (r, client) => new r.InterProcessReadWriteLock(client, '/r').readLock.acquire(),
  'InterProcessReadWriteLock, writing': (r, client) =>
    new r.InterProcessReadWriteLock(client, '/r').writeLock.acquire(),
  InterProcessSemaphoreV2: (r, client) => new r.InterProcessSemaphoreV2(client, '/r', 3).acquireMany(2),
  InterProcessSemaphoreMutex: (r, client) => new r.InterProcessSemaphoreMutex(client, '/r').acquire(),
  InterProcessMultiLock: (r, client) => new r.InterProcessMultiLock(client, ['/r/a', '/r/b']).acquire(),
  LeaderLatch: (r, client) => new r.LeaderLatch(client, '/r', { id: 'me' }).start().leadership(),
  LeaderSelector: (r, client) =>
    new Promise((resolve) => {
      const takeLeadership = () => new Promise(resolve);
      new r.LeaderSelector(client, '/r', { takeLeadership }, { id: 'me' }).start();
    }),
  DistributedDoubleBarrier: (r, client) => new r.DistributedDoubleBarrier(client, '/r', 1).enter(),
  DistributedAtomicLong: (r, client) => new r.DistributedAtomicLong(client, '/r').add(258n),
  DistributedAtomicInteger: (r, client) => new r.DistributedAtomicInteger(client, '/r').add(258),
  SharedCount: async (r, client) => (await new r.SharedCount(client, '/r', 7).start()).setCount(258),
  SharedValue: async (r, client) =>
    (await new r.SharedValue(client, '/r', Buffer.from('seed')).start()).setValue(Buffer.from('value')),
  DistributedQueue: (r, client) => new r.DistributedQueue(client, '/r', { serializer: r.string }).put('item'),
  DistributedIdQueue: (r, client) => new r.DistributedIdQueue(client, '/r', { serializer: r.string }).put('item', 'id'),
  DistributedPriorityQueue: (r, client) =>
    new r.DistributedPriorityQueue(client, '/r', { serializer: r.string }).put('item', 17),
  DistributedDelayQueue: (r, client) =>
    new r.DistributedDelayQueue(client, '/r', { serializer: r.string }).put('item', new Date(1e12)),
  SimpleDistributedQueue: (r, client) => new r.SimpleDistributedQueue(client, '/r').offer(Buffer.from('item')),
  PersistentNode: (r, client) =>
    new r.PersistentNode(client, '/r/node', { data: 'data', serializer: r.string }).start().waitForInitialCreate(),
  PersistentTtlNode: (r, client) =>
    new r.PersistentTtlNode(client, '/r/node', { ttlMs: 60_000, data: 'data', serializer: r.string })
      .start()
      .waitForInitialCreate(),
  GroupMember: (r, client) => new r.GroupMember(client, '/r', 'me', { data: 'data', serializer: r.string }).start(),
  ServiceDiscovery: async (r, client) => {
    const discovery = new r.ServiceDiscovery(client, '/r').start();
    const about = { address: '10.0.0.1', port: 80, sslPort: 443, payload: { zone: 'eu' }, registrationTimeUTC: 1e12 };
    for (const serviceType of ['DYNAMIC', 'STATIC', 'PERMANENT', 'DYNAMIC_SEQUENTIAL']) {
      await discovery.registerService(r.makeServiceInstance({ name: serviceType, id: 'id', serviceType, ...about }));
    }
  },
  'create with protect': async (_r, client) => {
    await client.create('/r');
    await client.create('/r/item-', { protect: true, mode: 'PERSISTENT_SEQUENTIAL' });
  },
  'create with compressed': (_r, client) => client.create('/r', { compressed: true, data: 'data '.repeat(100) }),
};

describe('what a recipe writes is what it wrote', () => {
  it.each(Object.entries(uses))('%s', async (_, use) => {
    const [was, is] = await treesOf(use);
    expect(is).toEqual(was);
  });

  // A step of the changelog: without default data, today's barrier stores `set`.
  it('DistributedBarrier', async () => {
    const use = (r, client) => new r.DistributedBarrier(client, '/r').setBarrier();
    const [was, is] = await treesOf(use, { defaultData: 'set' });
    expect([is, (await treesOf(use))[1]]).toEqual([was, was]);
  });

  const locks = Object.entries(uses).filter(([name]) => name.startsWith('InterProcess'));
  it.each(locks)('%s, with empty default data', async (_, use) => {
    const [was, is] = await treesOf(use, { defaultData: '' });
    expect(is).toEqual(was);
  });
});

describe.each([
  ['released', 'current'],
  ['current', 'released'],
])('what the %s version holds, the %s one respects', (one, other) => {
  const [r, s] = [versions[one], versions[other]];
  const root = `/${one} first`;
  const clients = async () => [await r.connect(server.connectString), await s.connect(server.connectString)];

  it.each([
    ['InterProcessMutex', (v, client, path) => new v.InterProcessMutex(client, path)],
    ['InterProcessSemaphoreMutex', (v, client, path) => new v.InterProcessSemaphoreMutex(client, path)],
    ['InterProcessReadWriteLock', (v, client, path) => new v.InterProcessReadWriteLock(client, path).writeLock],
    ['InterProcessSemaphoreV2', (v, client, path) => new v.InterProcessSemaphoreV2(client, path, 1)],
  ])('%s', async (name, make) => {
    const [first, second] = await clients();
    const held = await make(r, first, `${root}/${name}`).acquire();
    const lock = make(s, second, `${root}/${name}`);
    expect(await lock.tryAcquire()).toBeUndefined();
    const next = lock.acquire();
    await held.release();
    expect((await next).isHeld()).toBe(true);
    await Promise.all([first.close(), second.close()]);
  });

  it('LeaderLatch', async () => {
    const [first, second] = await clients();
    const leader = new r.LeaderLatch(first, `${root}/latch`, { id: 'one' }).start();
    await leader.leadership();
    const heir = new s.LeaderLatch(second, `${root}/latch`, { id: 'other' }).start();
    await expect.poll(async () => (await heir.getParticipants()).map(({ id }) => id)).toEqual(['one', 'other']);
    expect(heir.hasLeadership).toBe(false);
    await leader.close();
    expect((await heir.leadership()).isHeld()).toBe(true);
    await Promise.all([first.close(), second.close()]);
  });

  it('DistributedQueue', async () => {
    const [first, second] = await clients();
    const items = ['a', 'b', 'c'];
    const from = new r.DistributedQueue(first, `${root}/queue`, { serializer: r.string });
    for (const item of items) await from.put(item);
    const taken = [];
    const to = new s.DistributedQueue(second, `${root}/queue`, { serializer: s.string });
    for await (const message of to.consume()) {
      taken.push(message.value);
      await message.ack();
      if (taken.length === items.length) break;
    }
    expect(taken).toEqual(items);
    await Promise.all([first.close(), second.close()]);
  });

  it('ServiceDiscovery', async () => {
    const [first, second] = await clients();
    const announcing = new r.ServiceDiscovery(first, `${root}/services`).start();
    await announcing.registerService(r.makeServiceInstance({ name: 'billing', port: 80, payload: { zone: 'eu' } }));
    const asking = new s.ServiceDiscovery(second, `${root}/services`).start();
    expect(await asking.queryForInstances('billing')).toMatchObject([{ port: 80, payload: { zone: 'eu' } }]);
    await Promise.all([first.close(), second.close()]);
  });
});
