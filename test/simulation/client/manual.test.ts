/** Defaults and limits that docs/reference/client.md and docs/guides/watching.md state, and that no other test shows. In simulated time. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { expect, it, onTestFinished } from 'vitest';
import { type ConnectOptions, connect, EventType, type RequestMessage, SchemaSet } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import { FakeServer } from '../../../client/src/operations/fake-server.fixture.ts';
import { startServer } from '../../../simulator/src/machine/start-server.ts';
import { World } from '../../support/simulator/world.ts';

async function connected(options: ConnectOptions = {}, server = new FakeServer()) {
  server.acceptsCredentials = true;
  const client = await connect(server.connectString, { ports: server.ports, ...options });
  return { server, client, clock: server.clock };
}

it('by default a session lasts 40 seconds, and a call fails after a minute without a connection', async () => {
  const { server, client, clock } = await connected();
  expect(client.zookeeper.sessionTimeoutMs).toBe(40_000);
  server.stop();
  await clock.settle();
  const failures: unknown[] = [];
  client.sync('/').catch((error) => failures.push(error));
  await clock.advance(60_000);
  expect(failures).toEqual([]);
  await clock.advance(15_000);
  expect(failures).toMatchObject([{ code: 'CONNECTION_LOSS' }]);
});

it('servers with the usual tick grant 4 to 40 seconds, and take a wrong password as another identity', async () => {
  const world = new World({ seed: 1 });
  startServer(world.spawn('s1'), { zooCfg: ['tickTime=2000'] });
  const program = world.spawn('c1', { usesPromises: true });
  const open = (sessionTimeoutMs: number, auth: string) =>
    connect('s1:2181', { sessionTimeoutMs, ports: program.clientPorts, authorization: [{ scheme: 'digest', auth }] });
  let found: unknown;
  void program.act(async () => {
    const [short, long] = [await open(1000, 'a:right'), await open(100_000, 'a:wrong')];
    await short.create('/secret', { acl: [{ perms: 31, id: { scheme: 'auth', id: '' } }] });
    found = [
      short.zookeeper.sessionTimeoutMs,
      long.zookeeper.sessionTimeoutMs,
      await long.getData('/secret').catch(({ code }) => code),
    ];
  });
  await world.runUntil(() => found !== undefined, { withinMs: 60_000 });
  expect(found).toEqual([4000, 40_000, 'NO_AUTH']);
});

it('a session of 2 seconds can end at a restart of the server', async () => {
  const { server, client, clock } = await connected({ sessionTimeoutMs: 2000 });
  await clock.advance(300);
  server.stop();
  await clock.advance(1700);
  expect(client.state).toBe('LOST');
});

it('addWatch is silent about changes during an outage, and stays until the session ends', async () => {
  const { server, client, clock } = await connected({ ensembleTracker: false });
  const paths: string[] = [];
  await client.addWatch('/', ({ type, path }) => void (type === EventType.None || paths.push(path)), {
    recursive: true,
  });
  server.dropConnections();
  server.make('/during');
  await clock.advance(3000);
  await client.create('/after');
  server.expire(client.sessionId);
  await clock.advance(3000);
  await client.create('/next');
  expect(paths).toEqual(['/after']);
});

it('clients of one path need the same enableCompression', async () => {
  const { server, client: plain } = await connected();
  const { client: compressing } = await connected({ enableCompression: true }, server);
  await compressing.create('/a', { data: 'text' });
  expect((await plain.getData('/a')).data.toString('hex')).toMatch(/^1f8b/);
  await plain.setData('/a', 'text');
  await expect(compressing.getData('/a')).rejects.toMatchObject({ code: 'DATA_INCONSISTENCY' });
});

it('parents that are created on the way need no schema', async () => {
  const schemaSet = new SchemaSet([{ name: 'leaf', path: '/a/b' }], { useDefaultSchema: false });
  const { server, client } = await connected({ schemaSet });
  await client.create('/a/b', { parents: true });
  await client.createContainers('/c');
  expect(server.paths).toEqual(['/a', '/a/b', '/c']);
});

it("each attempt is traced, and the session's own requests never are", async () => {
  const traced: string[] = [];
  const onStart = (message: unknown) => void traced.push((message as RequestMessage).operation);
  subscribe('tracing:zookeeper:request:start', onStart);
  onTestFinished(() => void unsubscribe('tracing:zookeeper:request:start', onStart));
  const { server, client, clock } = await connected({
    ensembleTracker: false,
    authorization: [{ scheme: 'digest', auth: 'a:b' }],
  });
  await client.checkExists('/a', { watched: true });
  const fates = ['lose request' as const];
  server.fate = () => fates.shift();
  await Promise.all([client.sync('/'), clock.advance(30_000)]);
  await client.close();
  expect(server.received).toEqual(['exists /a', 'sync /', 'setWatches', 'sync /', 'closeSession']);
  expect(traced).toEqual(['exists', 'sync', 'sync']);
});

it('a stream ends at a reply that is too large, and exists$ reads no data', async () => {
  const { server, client, clock } = await connected({ replyBytesMax: 1024 });
  await client.create('/a', { data: 'x'.repeat(2000) });
  const seen: unknown[] = [];
  watch(client, '/a').exists$.subscribe(({ exists }) => seen.push(exists));
  await clock.settle();
  expect(server.received).not.toContain('getData /a');
  watch(client, '/a').data$.subscribe({ error: ({ name }) => seen.push(name) });
  await clock.settle();
  expect(seen).toEqual([true, 'FrameTooLargeError']);
});

it('after an outage a tree reads each znode once, and lists only those with children', async () => {
  const { server, client, clock } = await connected();
  await client.ensurePath('/t/a');
  watch(client, '/t').tree$.subscribe();
  await clock.settle();
  server.received.length = 0;
  server.dropConnections();
  await clock.advance(5000);
  expect(server.received.filter((each) => each.startsWith('get')).sort()).toEqual([
    'getChildren2 /t',
    'getData /t',
    'getData /t/a',
  ]);
});

it('without persistent watches a znode has one watch, and each znode of a tree has two', async () => {
  const { server, client, clock } = await connected({ zookeeperCompatibility: 'ZOOKEEPER_3_5' });
  for (const path of ['/t/a', '/z']) await client.ensurePath(path);
  watch(client, '/t').tree$.subscribe();
  watch(client, '/z').data$.subscribe();
  await clock.settle();
  expect(server.watches).toEqual([
    'child /t once',
    'child /t/a once',
    'data /t once',
    'data /t/a once',
    'data /z once',
  ]);
});

it('streams of one path share the watch until the last one ends', async () => {
  const { server, client, clock } = await connected();
  const subscriptions = [1, 2].map(() => watch(client, '/a').data$.subscribe());
  for (const subscription of subscriptions) {
    await clock.settle();
    expect(server.watches).toContain('data /a persistent');
    subscription.unsubscribe();
  }
  await clock.settle();
  expect(server.watches).toEqual([]);
});

it('values$ keeps the last good value, and reports what it cannot read', async () => {
  const { server, client, clock } = await connected();
  await client.create('/a');
  const seen: unknown[] = [];
  client.on('error', (error) => seen.push(error));
  watch(client, '/a')
    .values$((node) => node.json())
    .subscribe((value) => seen.push(value));
  for (const data of ['1', '{', '2']) {
    server.write('/a', data);
    await clock.settle();
  }
  expect(seen).toEqual([1, expect.any(SyntaxError), 2]);
});
