import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { NoAuthError } from 'zookeeper-client-ts';
import { created, deleted, type Scripted, script, synced as syncedAt, znode } from '../cache/scripted-tree.fixture.ts';
import { settle } from '../fake-client.fixture.ts';
import { JsonInstanceSerializer } from './json-instance-serializer.ts';
import { type ProviderStrategy, RandomStrategy, RoundRobinStrategy, StickyStrategy } from './provider-strategy.ts';
import { ServiceDiscovery } from './service-discovery.ts';
import { makeServiceInstance, type ServiceInstance } from './service-instance.ts';
import type { ServiceProvider, ServiceProviderOptions } from './service-provider.ts';

const synced = { ...syncedAt, path: '/base/s' };
const syncedMaintenance = { ...syncedAt, path: '/base-maintenance/s' };
const serializer = new JsonInstanceSerializer({ compatible: false });
let scripted: Scripted;
let discovery: ServiceDiscovery;

beforeEach(() => {
  scripted = script();
  discovery = new ServiceDiscovery(scripted.framework, '/base').start();
});
afterEach(() => discovery.close());

const instanceOf = (id: string, more: Partial<ServiceInstance> = {}): ServiceInstance =>
  makeServiceInstance({ name: 's', id, registrationTimeUTC: 1, ...more });
const znodeOf = (instance: ServiceInstance) =>
  znode(`/base/s/${instance.id}`, Buffer.from(serializer.serialize(instance)).toString());

/** Of the znodes that say which instances are in maintenance. */
const maintenance = () => {
  const stream = scripted.streams.findLast(({ root }) => root === '/base-maintenance/s');
  if (stream === undefined) throw new Error('maintenance is not watched');
  return stream;
};

async function provide(
  options: ServiceProviderOptions = {},
  instances = ['a', 'b', 'c'].map((id) => instanceOf(id)),
): Promise<ServiceProvider> {
  const starting = discovery.serviceProvider('s', options).start();
  await settle();
  await maintenance().tell(syncedMaintenance);
  await scripted.stream.tell(created(znode('/base/s')), ...instances.map((each) => created(znodeOf(each))), synced);
  return starting;
}

const idsOf = (provider: ServiceProvider, count: number) =>
  Array.from({ length: count }, () => provider.getInstance()?.id ?? '-').join('');

it('gives one after the other, and none if there is none', async () => {
  const provider = await provide();
  expect(idsOf(provider, 5)).toBe('abcab');
  for (const id of ['a', 'b', 'c']) await scripted.stream.tell(deleted(znodeOf(instanceOf(id))));
  expect(provider.getInstance()).toBeUndefined();
});

it('a round robin goes on for ever without leaving its bounds', () => {
  const strategy = new RoundRobinStrategy();
  const instances = ['a', 'b', 'c'].map((id) => instanceOf(id));
  for (let turn = 0; turn < 10_000; turn++) expect(strategy.getInstance(instances)).toBe(instances[turn % 3]);
});

it('gives any, by the randomness of the client', async () => {
  const strategy = new RandomStrategy();
  const instances = ['a', 'b', 'c'].map((id) => instanceOf(id));
  expect([0, 0.34, 0.999].map((x) => strategy.getInstance(instances, () => x)?.id)).toEqual(['a', 'b', 'c']);
  const seen = idsOf(await provide({ strategy }), 50);
  expect(new Set(seen)).toEqual(new Set('abc'));
});

it('stays with one until that is gone, and counts how often it chose', async () => {
  const strategy = new StickyStrategy(new RoundRobinStrategy());
  const provider = await provide({ strategy });
  expect([idsOf(provider, 3), strategy.instanceNumber]).toEqual(['aaa', 1]);
  await scripted.stream.tell(deleted(znodeOf(instanceOf('a'))));
  expect([idsOf(provider, 3), strategy.instanceNumber]).toEqual(['ccc', 2]);
  await scripted.stream.tell(created(znodeOf(instanceOf('a'))));
  expect([idsOf(provider, 3), strategy.instanceNumber]).toEqual(['ccc', 2]);
});

it('a sticky one chooses anew when its instance has registered anew', () => {
  const strategy = new StickyStrategy(new RoundRobinStrategy());
  strategy.getInstance([instanceOf('a')], Math.random);
  strategy.getInstance([instanceOf('a', { registrationTimeUTC: 2 })], Math.random);
  expect(strategy.instanceNumber).toBe(2);
});

it('gives none that is not enabled, or that a filter refuses', async () => {
  const instances = [instanceOf('a', { enabled: false }), instanceOf('b', { port: 1 }), instanceOf('c', { port: 2 })];
  const provider = await provide({ filters: [({ port = 0 }) => port > 1, () => true] }, instances);
  expect(provider.getAllInstances().map(({ id }) => id)).toEqual(['c']);
});

it('leaves an instance alone after two errors, until half a minute has passed since the first', async () => {
  const provider = await provide();
  provider.noteError(instanceOf('a'));
  await scripted.client.clock.advance(10_000);
  expect(idsOf(provider, 3)).toBe('abc');
  provider.noteError(instanceOf('a'));
  expect(idsOf(provider, 4)).toBe('cbcb');
  await scripted.client.clock.advance(19_999);
  expect(idsOf(provider, 2)).toBe('cb');
  await scripted.client.clock.advance(1);
  expect(new Set(idsOf(provider, 3))).toContain('a');
  provider.noteError(instanceOf('a'));
  expect(new Set(idsOf(provider, 3))).toContain('a');
});

it('gives healthy instances on, although one call of a hundred fails anywhere', async () => {
  const provider = await provide();
  const given = { a: 0, b: 0, c: 0 };
  for (let call = 1; call <= 3_000; call++) {
    const instance = provider.getInstance();
    given[instance?.id as 'a']++;
    if (instance !== undefined && call % 100 === 0) provider.noteError(instance);
  }
  expect(given).toEqual({ a: 1_000, b: 1_000, c: 1_000 });
});

it('leaves out one that answers no more after thousands of calls, and all if none answers', async () => {
  const provider = await provide();
  idsOf(provider, 6_000);
  const failed = { a: 0, b: 0, c: 0 };
  const call = (dead: string) => {
    const instance = provider.getInstance();
    if (instance === undefined || !dead.includes(instance.id)) return;
    failed[instance.id as 'a']++;
    provider.noteError(instance);
  };
  for (let calls = 0; calls < 300; calls++) call('b');
  expect(failed.b).toBeLessThan(20);
  expect(new Set(idsOf(provider, 4))).toEqual(new Set('ac'));
  for (let calls = 0; calls < 100; calls++) call('abc');
  expect(provider.getInstance()).toBeUndefined();
  await scripted.client.clock.advance(30_000);
  expect(new Set(idsOf(provider, 3))).toEqual(new Set('abc'));
});

it('gives no instance that is in maintenance, whatever its owner writes', async () => {
  const told: string[] = [];
  const provider = await provide();
  provider.on('instancesChanged', (instances) => told.push(instances.map(({ id }) => id).join('')));
  const marks = [znode('/base-maintenance/s'), znode('/base-maintenance/s/b')];
  await maintenance().tell(...marks.map(created));
  expect([idsOf(provider, 4), told]).toEqual(['acac', ['ac']]);
  const again = instanceOf('b', { registrationTimeUTC: 2 });
  await scripted.stream.tell(deleted(znodeOf(instanceOf('b'))), created(znodeOf(again)));
  expect(new Set(idsOf(provider, 4))).toEqual(new Set('ac'));
  await maintenance().tell(...marks.map(deleted).reverse());
  expect(new Set(idsOf(provider, 3))).toEqual(new Set('abc'));
  expect(told.at(-1)).toBe('abc');
});

it('finds instances also where nobody may see which are in maintenance', async () => {
  const cache = discovery.serviceCache('s');
  const errors: unknown[] = [];
  cache.on('error', (error) => errors.push(error));
  const starting = cache.start();
  await settle();
  const refusal = new NoAuthError('no', { path: '/base-maintenance/s' });
  await maintenance().fail(refusal);
  await scripted.stream.tell(created(znode('/base/s')), created(znodeOf(instanceOf('a'))), synced);
  expect((await starting).getInstances().map(({ id }) => id)).toEqual(['a']);
  expect(errors).toEqual([refusal]);
});

it('gives calls with the same key the same instance, as long as it may be given', async () => {
  const provider = await provide();
  const keys = Array.from({ length: 300 }, (_, index) => `user-${index}`);
  const choose = () => new Map(keys.map((key) => [key, provider.getInstance({ key })?.id]));
  const before = choose();
  expect(choose()).toEqual(before);
  expect(new Set(before.values())).toEqual(new Set('abc'));
  // Without a key it is their turn as ever.
  expect(idsOf(provider, 3)).toBe('abc');

  await scripted.stream.tell(deleted(znodeOf(instanceOf('b'))));
  const without = choose();
  for (const [key, id] of before) if (id !== 'b') expect(without.get(key)).toBe(id);
  expect(new Set(without.values())).toEqual(new Set('ac'));
  // Registered anew, it has its keys again.
  await scripted.stream.tell(created(znodeOf(instanceOf('b', { registrationTimeUTC: 2 }))));
  expect(choose()).toEqual(before);
  expect((await provider.waitForInstance({ key: 'user-7' })).id).toBe(before.get('user-7'));
});

it('asks filters at each call: what they say may change at any time', async () => {
  const wanted = new Set('ab');
  const provider = await provide({ filters: [({ id }) => wanted.has(id)] });
  expect(idsOf(provider, 2)).toBe('ab');
  wanted.add('c');
  expect(new Set(idsOf(provider, 3))).toEqual(new Set('abc'));
  wanted.clear();
  expect(provider.getInstance()).toBeUndefined();
});

it('neither sorts nor copies nor looks at all instances for a call', async () => {
  const provider = await provide();
  const seen: (readonly ServiceInstance[])[] = [];
  const strategy: ProviderStrategy = {
    getInstance: (instances) => {
      seen.push(instances);
      return instances[0];
    },
  };
  const watching = await provide({ strategy });
  watching.getInstance();
  watching.getInstance();
  expect(seen[0]).toBe(seen[1]);
  // What programs get is theirs.
  expect(provider.getAllInstances()).not.toBe(provider.getAllInstances());
});

it('waits for an instance, and tells when they change', async () => {
  const provider = await provide({}, []);
  const told: string[] = [];
  provider.on('instancesChanged', (instances) => told.push(instances.map(({ id }) => id).join('')));
  const waiting = provider.waitForInstance({ timeoutMs: 500 });
  await scripted.stream.tell(
    created(znodeOf(instanceOf('off', { enabled: false }))),
    created(znodeOf(instanceOf('a'))),
  );
  expect((await waiting).id).toBe('a');
  expect(told).toEqual(['', 'a']);
  expect((await provider.waitForInstance({ timeoutMs: 0 })).id).toBe('a');
});

it('waits until one is down no more, and no longer than it may', async () => {
  const provider = await provide({}, [instanceOf('a')]);
  for (let errors = 0; errors < 2; errors++) provider.noteError(instanceOf('a'));
  const [short, long] = [provider.waitForInstance({ timeoutMs: 5_000 }), provider.waitForInstance()];
  const refused = expect(short).rejects.toMatchObject({ code: 'ACQUIRE_TIMEOUT', path: '/base/s' });
  for (let second = 0; second < 31; second++) await scripted.client.clock.advance(1_000);
  await refused;
  expect((await long).id).toBe('a');
  await scripted.stream.tell(deleted(znodeOf(instanceOf('a'))));
  const never = expect(provider.waitForInstance()).rejects.toMatchObject({ code: 'RECIPE_STATE' });
  await provider.close();
  await scripted.client.clock.advance(1_000);
  await never;
});

it('an instance that has registered anew is not down', async () => {
  const provider = await provide({ downInstancePolicy: { errorThreshold: 1, timeoutMs: 1_000 } });
  provider.noteError(instanceOf('a'));
  expect(idsOf(provider, 2)).toBe('bc');
  await scripted.stream.tell(
    deleted(znodeOf(instanceOf('a'))),
    created(znodeOf(instanceOf('a', { registrationTimeUTC: 2 }))),
  );
  expect(idsOf(provider, 3)).toContain('a');
});

it.each([{ timeoutMs: -1 }, { timeoutMs: Number.NaN }, { errorThreshold: 0 }])('refuses the policy %j', (policy) => {
  expect(() => discovery.serviceProvider('s', { downInstancePolicy: policy })).toThrow(
    expect.objectContaining({ code: 'INVALID_ARGUMENT' }),
  );
});

it('gives an instance again at once where nobody is to be left alone', async () => {
  const provider = await provide({ downInstancePolicy: { timeoutMs: 0, errorThreshold: 1 } });
  provider.noteError(instanceOf('a'));
  expect(idsOf(provider, 3)).toBe('abc');
});

it.each(['serviceCache', 'serviceProvider'] as const)(
  'a %s that nobody waits for may be closed while it starts',
  async (kind) => {
    const unhandled = vi.fn();
    process.on('unhandledRejection', unhandled);
    try {
      const starting = discovery[kind]('s');
      void starting.start();
      await starting.close();
      await settle();
      expect(unhandled).not.toHaveBeenCalled();
    } finally {
      process.off('unhandledRejection', unhandled);
    }
  },
);

it('a cache tells of changes when it has started, and not before (CURATOR-452)', async () => {
  const cache = discovery.serviceCache('s');
  const told: string[] = [];
  cache.on('cacheChanged', (instances) => told.push(instances.map(({ id }) => id).join('')));
  const starting = cache.start();
  await settle();
  await maintenance().tell(syncedMaintenance);
  await scripted.stream.tell(created(znode('/base/s')), created(znodeOf(instanceOf('a'))));
  expect(told).toEqual([]);
  await scripted.stream.tell(created(znodeOf(instanceOf('b'))), synced);
  await starting;
  expect(told).toEqual([]);
  expect(cache.getInstances().map(({ id }) => id)).toEqual(['a', 'b']);
  await scripted.stream.tell(deleted(znodeOf(instanceOf('a'))));
  expect(told).toEqual(['b']);
});

it('a cache leaves out what is empty (CURATOR-574), and what is no instance, which it tells', async () => {
  const cache = discovery.serviceCache('s');
  const errors: unknown[] = [];
  cache.on('error', (error) => errors.push(error));
  const starting = cache.start();
  await settle();
  await maintenance().tell(syncedMaintenance);
  const strange = [znode('/base/s/empty'), znode('/base/s/foreign', 'hello'), znodeOf(instanceOf('a'))];
  await scripted.stream.tell(created(znode('/base/s')), ...strange.map(created), synced);
  await starting;
  expect(cache.getInstances().map(({ id }) => id)).toEqual(['a']);
  expect(errors).toEqual([expect.objectContaining({ code: 'DESERIALIZATION', path: '/base/s/foreign' })]);
});

it('closing the discovery closes what came of it; nothing comes of it any more', async () => {
  const provider = await provide();
  await discovery.close();
  expect([provider.state, scripted.stream.isEnded]).toEqual(['CLOSED', true]);
  expect(() => discovery.serviceCache('s')).toThrow(expect.objectContaining({ code: 'RECIPE_STATE' }));
});
