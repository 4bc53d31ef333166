import { expect, it } from 'vitest';
import {
  CuratorCache,
  makeServiceInstance,
  NodeCache,
  PathChildrenCache,
  ServiceDiscovery,
  string,
  TreeCache,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

const options = { serializer: string };

it('after rebuild() each kind of cache shows the write before it, and reports each change once', async () => {
  const faults: MessageFault[] = [];
  const run = await connected({ faults });
  const { client, other } = run;
  const whole = new CuratorCache(client, '/a', options);
  const node = new NodeCache(client, '/a/b', options);
  const children = new PathChildrenCache(client, '/a', options);
  const tree = new TreeCache(client, '/a', options);
  const caches = [whole, node, children, tree];
  const read = () => [
    whole.get('/a/b'),
    node.getCurrentData(),
    children.getCurrentData('/a/b'),
    tree.getCurrentData('/a/b'),
  ];
  await run.perform(() => Promise.all(caches.map((cache) => cache.start())));
  const events: string[] = [];
  for (const name of ['childAdded', 'childUpdated', 'childRemoved']) children.on(name, () => events.push(name));
  const writes: [string | undefined, () => Promise<unknown>][] = [
    ['one', () => other.create('/a/b', { data: 'one', parents: true })],
    ['two', () => other.setData('/a/b', 'two')],
    [undefined, () => other.delete('/a', { children: true })],
  ];
  for (const [value, write] of writes) {
    // The event is lost.
    faults.push({ direction: 'reply', message: run.wire.messages.reply + 1, kind: 'cut before' });
    await run.performElsewhere(write);
    const seen = await run.perform(() =>
      Promise.all(caches.map((cache, index) => cache.rebuild().then(() => read()[index]?.value))),
    );
    expect(seen).toEqual(caches.map(() => value));
  }
  await run.performElsewhere(() => other.create('/a/b', { parents: true }));
  await run.runFor(200);
  expect(events).toEqual(['childAdded', 'childUpdated', 'childRemoved', 'childAdded']);
});

it('simultaneous calls share their reads, and each sees its own write', async () => {
  const run = await connected();
  await run.perform(() => run.client.create('/a'));
  const cache = await run.perform(() => new CuratorCache(run.client, '/a').start());
  let reads = 0;
  cache.on('synced', () => reads++);
  const write = async (_: unknown, index: number) => {
    const path = await run.client.create(`/a/${index}`);
    await cache.rebuild();
    return cache.get(path) !== undefined;
  };
  expect(await run.perform(() => Promise.all(Array.from({ length: 40 }, write)))).not.toContain(false);
  expect(reads).toBeLessThan(5);
});

it('a provider knows a new instance, and its maintenance, after rebuild()', async () => {
  const run = await connected();
  const instance = makeServiceInstance({ name: 'web', id: 'a' });
  await run.perform(async () => {
    const discovery = new ServiceDiscovery(run.client, '/services').start();
    const provider = await discovery.serviceProvider('web').start();
    await expect(provider.start()).rejects.toMatchObject({ code: 'RECIPE_STATE' });
    await discovery.registerService(instance);
    await provider.rebuild();
    expect(provider.getInstance()?.id).toBe('a');
    await discovery.startMaintenance(instance);
    await provider.rebuild();
    expect(provider.getInstance()).toBeUndefined();
  });
});

it('rebuild() rejects before the start, without permission, and when the cache is closed meanwhile', async () => {
  const run = await connected();
  const cache = new CuratorCache(run.client, '/a');
  cache.on('error', () => undefined);
  const rebuild = () => cache.rebuild().catch(({ code }) => code);
  const allow = (perms: number) => run.client.setACL('/a', [{ perms, id: { scheme: 'world', id: 'anyone' } }]);
  await run.perform(async () => {
    expect(await rebuild()).toBe('RECIPE_STATE');
    await run.client.create('/a');
    await cache.start();
    await allow(16);
    expect(await rebuild()).toBe('NO_AUTH');
    await allow(31);
    expect(await rebuild()).toBeUndefined();
    const rebuilt = rebuild();
    await run.client.sync('/');
    await cache.close();
    expect(await rebuilt).toBe('RECIPE_STATE');
  });
});

it('start() rejects when the cache is closed while it creates its path', async () => {
  const run = await connected();
  const cache = new CuratorCache(run.client, '/a', { createPath: true });
  await expect(run.perform(() => Promise.all([cache.start(), cache.close()]))).rejects.toMatchObject({
    code: 'RECIPE_STATE',
  });
});
