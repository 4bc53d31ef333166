/** The rows of `table.js` for counters, values, models, barriers, discovery, and the folders of locks and shards. */
import { z } from 'zod';
import { HOUR_MS, until } from './tools.js';

const Tenant = z.object({ seats: z.number(), since: z.coerce.date() });
const tenantsOf = ({ model, path }) => model(`${path}/{name}`, Tenant);
const SINCE = new Date(1e12);

/** A step that ran twice would fail, because its znode exists. */
const migrateTo = ({ migrate, client, path }, ...names) =>
  migrate(
    client,
    path,
    names.map((name) => ({ name, run: () => [client.op.create(`${path}-${name}`)] })),
  );

const INSTANCE = { address: '10.0.0.1', port: 80, sslPort: 443, payload: { zone: 'ü' }, registrationTimeUTC: 1e12 };
const INSTANCES = ['PERMANENT', 'STATIC'].map((type) => ({ name: 'api', id: type, serviceType: type, ...INSTANCE }));

async function register({ ServiceDiscovery, makeServiceInstance, client, path }) {
  const discovery = new ServiceDiscovery(client, path).start();
  for (const instance of INSTANCES) await discovery.registerService(makeServiceInstance(instance));
  return discovery;
}

const instancesOf = async (discovery) =>
  (await discovery.queryForInstances('api')).sort((a, b) => a.id.localeCompare(b.id));

/** Takes each kind of lock and a leadership, and keeps them until the client closes. @returns their tokens */
async function holdAll({ client, path, ...r }) {
  const all = await Promise.all([
    new r.InterProcessMutex(client, `${path}/mutex`).acquire(),
    new r.InterProcessReadWriteLock(client, `${path}/read-write`).writeLock.acquire(),
    new r.InterProcessSemaphoreV2(client, `${path}/semaphore`, 1).acquire(),
    new r.InterProcessSemaphoreMutex(client, `${path}/semaphore mutex`).acquire(),
    new r.LeaderLatch(client, `${path}/latch`).start().leadership(),
  ]);
  return all.map(({ token }) => `${token}`);
}

const KEYS = ['acme', 'ü/1 100%', '..'];

/** Owns all keys until the client closes. @returns their tokens */
async function ownKeys({ shards, client, path }) {
  const tokens = new Map();
  shards(client, path, { keys: KEYS, settleMs: 0 }, (key, { token, signal }) => {
    tokens.set(key, `${token}`);
    return new Promise((resolve) => (signal.onabort = resolve));
  });
  await until(() => tokens, { size: KEYS.length });
  return KEYS.map((key) => tokens.get(key));
}

/** The owner has died. The next one gets everything, with higher tokens. */
const withDeadOwner = (since, own) => ({
  since,
  write: own,
  async soon(tools) {
    const tokens = await own(tools);
    tools.expect(tokens.map((token, index) => BigInt(token) > BigInt(tools.seen[index]))).not.toContain(false);
  },
});

export const VALUES = {
  'atomic numbers and values': {
    since: 1,
    async write({ client, path, ...r }) {
      await new r.DistributedAtomicLong(client, `${path}/long`).add(2n ** 60n + 258n);
      await new r.DistributedAtomicInteger(client, `${path}/integer`).subtract(258);
      await new r.DistributedAtomicValue(client, `${path}/value`, { serializer: r.string }).initialize('ü');
      await new r.CachedAtomicLong(new r.DistributedAtomicLong(client, `${path}/cached`), 100).next();
    },
    async soon({ client, path, expect, ...r }) {
      const results = await Promise.all([
        new r.DistributedAtomicLong(client, `${path}/long`).increment(),
        new r.DistributedAtomicInteger(client, `${path}/integer`).increment(),
        new r.DistributedAtomicValue(client, `${path}/value`, { serializer: r.string }).compareAndSet('ü', 'new'),
        new r.CachedAtomicLong(new r.DistributedAtomicLong(client, `${path}/cached`), 100).next(),
      ]);
      expect(results.map(({ postValue }) => postValue)).toEqual([2n ** 60n + 259n, -257, 'new', 101n]);
    },
  },

  'a shared count and a shared value': {
    since: 1,
    async write({ SharedCount, SharedValue, client, path, json }) {
      await (await new SharedCount(client, `${path}/count`, 7).start()).setCount(258);
      await (await new SharedValue(client, `${path}/value`, [], { serializer: json() }).start()).setValue(['ü']);
    },
    async soon({ SharedCount, SharedValue, client, path, json, expect }) {
      const count = await new SharedCount(client, `${path}/count`, 0).start();
      const value = await new SharedValue(client, `${path}/value`, [], { serializer: json() }).start();
      expect([count.getCount(), value.getValue()]).toEqual([258, ['ü']]);
      expect(await count.trySetCount(count.getVersionedValue(), 259)).toBe(true);
    },
  },

  'compressed data': {
    since: 1,
    write: ({ client, path }) => client.create(path, { data: 'data '.repeat(100), compressed: true, parents: true }),
    async soon({ client, path, expect }) {
      const { data, stat } = await client.getData(path, { decompressed: true });
      expect([String(data), stat.dataLength < 100]).toEqual(['data '.repeat(100), true]);
    },
  },

  'a closed barrier': {
    since: 1,
    write: ({ DistributedBarrier, client, path }) => new DistributedBarrier(client, path).setBarrier(),
    async later({ DistributedBarrier, AcquireTimeoutError, client, path, expect }) {
      const barrier = new DistributedBarrier(client, path);
      await expect(barrier.waitOnBarrier({ timeoutMs: 500 })).rejects.toThrow(AcquireTimeoutError);
      await Promise.all([barrier.waitOnBarrier(), barrier.removeBarrier()]);
    },
  },

  'a double barrier whose members have died in it': {
    since: 1,
    async write({ DistributedDoubleBarrier, client, path }) {
      await Promise.all([1, 2].map(() => new DistributedDoubleBarrier(client, path, 2).enter()));
    },
    async soon({ DistributedDoubleBarrier, client, path, expect }) {
      const members = [1, 2].map(() => new DistributedDoubleBarrier(client, path, 2));
      const places = await Promise.all(members.map((member) => member.enter()));
      expect(places.map((place) => place.isHeld())).toEqual([true, true]);
      await Promise.all(members.map((member) => member.leave()));
      expect(await client.getChildren(path)).toEqual([]);
    },
  },

  'a persistent node': {
    since: 1,
    async write({ PersistentNode, client, path, string }) {
      const options = { mode: 'PERSISTENT', data: 'old', serializer: string };
      await new PersistentNode(client, path, options).start().waitForInitialCreate();
    },
    async later({ PersistentNode, client, path, string, expect }) {
      const read = async () => String((await client.getData(path)).data);
      expect(await read()).toBe('old');
      const node = new PersistentNode(client, path, { mode: 'PERSISTENT', data: 'new', serializer: string }).start();
      await node.waitForInitialCreate();
      await expect.poll(read).toBe('new');
    },
  },

  'a node with a time to live of an hour': {
    since: 1,
    async write({ PersistentTtlNode, client, path, string }) {
      const options = { ttlMs: HOUR_MS, data: 'old', serializer: string };
      await new PersistentTtlNode(client, path, options).start().waitForInitialCreate();
      await until(() => client.checkExists(path), { numChildren: 1 });
    },
    async soon({ PersistentTtlNode, client, path, string, expect }) {
      const { data, stat } = await client.getData(path);
      expect(String(data)).toBe('old');
      new PersistentTtlNode(client, path, { ttlMs: HOUR_MS, data: 'old', serializer: string }).start();
      await expect.poll(async () => (await client.checkExists(`${path}/touch`)).version).toBeGreaterThan(0);
      expect(await client.checkExists(path)).toMatchObject({ czxid: stat.czxid, numChildren: 1 });
    },
    later: ({ client, path, expect }) => expect.poll(() => client.checkExists(path)).toBeUndefined(),
  },

  'instances of a service': {
    since: 1,
    write: async (tools) => void (await register(tools)),
    async later({ ServiceDiscovery, client, path, expect }) {
      const discovery = new ServiceDiscovery(client, path).start();
      expect(await discovery.queryForNames()).toEqual(['api']);
      expect(await instancesOf(discovery)).toMatchObject(INSTANCES);
    },
  },

  'an instance in maintenance': {
    since: 2,
    write: async (tools) => (await register(tools)).startMaintenance(INSTANCES[0]),
    async later({ ServiceDiscovery, client, path, expect }) {
      const discovery = new ServiceDiscovery(client, path).start();
      expect(await instancesOf(discovery)).toMatchObject([{ enabled: false }, { enabled: true }]);
      await discovery.endMaintenance(INSTANCES[0]);
      expect(await instancesOf(discovery)).toMatchObject([{ enabled: true }, { enabled: true }]);
    },
  },

  'the folders of locks and elections': withDeadOwner(1, holdAll),
  'the folders of shards': withDeadOwner(4, ownKeys),

  'the values of a model': {
    since: 3,
    async write(tools) {
      for (const [seats, name] of ['a', 'ü 1'].entries())
        await tenantsOf(tools).at(tools.client, { name }).set({ seats, since: SINCE });
    },
    async soon(tools) {
      const { client, expect } = tools;
      const tenant = tenantsOf(tools).at(client, { name: 'ü 1' });
      await tenant.update((value) => ({ ...value, seats: value.seats + 1 }));
      expect(Object.fromEntries(await tenantsOf(tools).all(client).get())).toEqual({
        a: { seats: 0, since: SINCE },
        'ü 1': { seats: 2, since: SINCE },
      });
    },
  },

  'the steps of a migration': {
    since: 3,
    write: (tools) => migrateTo(tools, 'a', 'b'),
    soon: async (tools) => tools.expect(await migrateTo(tools, 'a', 'b', 'c')).toEqual(['c']),
  },
};
