/** Watch streams and typed znodes over real sockets. */
import { firstValueFrom, type Observable } from 'rxjs';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { type CuratorFramework, connect, RetryNTimes } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import { model } from 'zookeeper-recipes-ts';
import { values$ } from 'zookeeper-recipes-ts/rx';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { orKeeper } from '../../support/keeper/keeper-switch.fixture.ts';

let server: TestingServer;
let client: CuratorFramework;
let writer: CuratorFramework;

beforeEach(async () => {
  server = await orKeeper(TestingServer.start());
  const newClient = () => connect(server.connectString, { retry: new RetryNTimes(100, 50) });
  [client, writer] = await Promise.all([newClient(), newClient()]);
});
afterEach(async () => {
  await Promise.all([client.close(), writer.close()]);
  await server.close();
});

function follow<T>(stream$: Observable<T>): T[] {
  const changes: T[] = [];
  const subscription = stream$.subscribe((change) => changes.push(change));
  onTestFinished(() => subscription.unsubscribe());
  return changes;
}

it('data$ reports each change of a znode, and a single write without a gap', async () => {
  const changes = follow(watch(client, '/a').data$);
  const steps = [() => writer.create('/a'), () => writer.setData('/a', '1'), () => writer.delete('/a')];
  for (const [index, step] of steps.entries()) {
    await expect.poll(() => changes.length).toBe(index + 1);
    await step();
  }
  await expect.poll(() => changes.map(({ kind }) => kind)).toEqual(['current', 'created', 'changed', 'deleted']);
  expect(changes[2]).toMatchObject({ kind: 'changed', gap: false });
});

it('children$ reports who comes and goes, and no writes to data', async () => {
  await writer.create('/a/first', { parents: true });
  const changes = follow(watch(client, '/a').children$);
  await expect.poll(() => changes.length).toBe(1);
  await writer.setData('/a/first', '1');
  await writer.create('/a/second');
  await expect.poll(() => changes.length).toBe(2);
  await writer.setData('/a/first', '2');
  await writer.setData('/a', 'parent');
  await writer.delete('/a/first');
  await expect.poll(() => changes.at(-1)?.children).toEqual(['second']);
  expect(changes.map(({ added, removed }) => ({ added, removed }))).toEqual([
    { added: ['first'], removed: [] },
    { added: ['second'], removed: [] },
    { added: [], removed: ['first'] },
  ]);
});

it.each([
  ['without an outage', () => undefined],
  ['after a restart', () => server.restart()],
  ['after an expiry', () => server.expireSession(client.sessionId)],
])('tree$ follows changes at every depth, %s', async (_, outage) => {
  for (const name of ['a', 'b']) await writer.create(`/r/${name}/x`, { parents: true, data: name });
  const changes = follow(watch(client, '/r').tree$);
  const shown = () => {
    const texts = changes.flatMap((change) => (change.kind === 'synced' ? [] : [[change.path, change.node?.text()]]));
    return Object.fromEntries(texts);
  };
  await expect.poll(() => changes.at(-1)?.kind).toBe('synced');
  await outage();
  await writer.setData('/r/a/x', 'A');
  await writer.delete('/r/b', { children: true });
  await writer.create('/r/c/d/e', { parents: true, data: 'e' });
  await expect.poll(shown).toEqual({ '/r': '', '/r/a': '', '/r/a/x': 'A', '/r/c': '', '/r/c/d': '', '/r/c/d/e': 'e' });
  await writer.setData('/r/c/d/e', 'E');
  await expect.poll(shown).toMatchObject({ '/r/c/d/e': 'E' });
});

it('a stream that ends leaves the session and the other streams as they are', async () => {
  await writer.create('/a/b', { parents: true });
  const { sessionId } = client;
  const { data$, exists$, children$, tree$ } = watch(client, '/a');
  const changes = follow(data$);
  for (const stream$ of [exists$, children$, tree$]) await firstValueFrom<unknown>(stream$);
  await writer.setData('/a', 'later');
  await expect.poll(() => changes.at(-1)?.node?.text()).toBe('later');
  expect(client.sessionId).toBe(sessionId);
});

it('a typed znode takes the updates of several clients, and its stream arrives at the last value', async () => {
  const Limits = model('/tenants/{tenant}', z.object({ count: z.number() }));
  const [ours, theirs] = [client, writer].map((each) => Limits.at(each, { tenant: 'acme' }));
  const values = follow(values$(ours, { default: { count: -1 } }));
  await expect.poll(() => values).toEqual([{ count: -1 }]);
  const add = (znode: typeof ours) => znode.update(({ count }) => ({ count: count + 1 }), { initial: { count: 0 } });
  await Promise.all([ours, theirs, ours, theirs].map(add));
  await expect.poll(() => values.at(-1)).toEqual({ count: 4 });
  await theirs.delete();
  await expect.poll(() => values.at(-1)).toEqual({ count: -1 });
});
