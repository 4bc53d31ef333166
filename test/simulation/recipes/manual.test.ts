/**
 * Defaults and limits that the recipes' guides, their API reference and docs/migrate/ state, where no test of the recipe
 * shows them.
 */
import { gzipSync } from 'node:zlib';
import { describe, expect, it, vi } from 'vitest';
import { CuratorFramework, connect, GzipCompressionProvider, RetryOneTime } from 'zookeeper-client-ts';
import {
  CachedAtomicLong,
  DistributedAtomicLong,
  GroupMember,
  makeServiceInstance,
  PathChildrenCache,
  PersistentNode,
  ServiceDiscovery,
  string,
  TreeCache,
} from 'zookeeper-recipes-ts';
import { FakeServer } from '../../../client/src/operations/fake-server.fixture.ts';
import { startServer } from '../../../simulator/src/machine/start-server.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

describe('recipes', () => {
  it('an atomic change is tried 100 times by default, and then rejects', async () => {
    const run = await connected();
    const { client } = run;
    await run.perform(() => client.create('/n', { data: Buffer.alloc(8) }));
    // Every read is out of date when the write arrives.
    const read = await run.perform(() => client.getData('/n'));
    await run.perform(() => client.setData('/n', read.data));
    vi.spyOn(client, 'getData').mockResolvedValue(read);
    const changing = run.perform(() => new DistributedAtomicLong(client, '/n').increment());
    await expect(changing).rejects.toMatchObject({ code: 'BAD_VERSION', path: '/n' });
    expect(vi.mocked(client.getData).mock.calls.filter(([path]) => path === '/n')).toHaveLength(100);
  });

  it('a cached number gives the rest of its block after the client is closed, and nobody else gets it', async () => {
    const run = await connected();
    const mine = new CachedAtomicLong(new DistributedAtomicLong(run.client, '/n'), 2);
    const theirs = new CachedAtomicLong(new DistributedAtomicLong(run.other, '/n'), 2);
    await run.perform(() => mine.next().then(() => run.client.close()));
    expect(await run.performElsewhere(() => theirs.next())).toMatchObject({ preValue: 2n });
    expect(await run.perform(() => mine.next())).toMatchObject({ preValue: 1n });
    await expect(run.perform(() => mine.next())).rejects.toMatchObject({ code: 'CLIENT_CLOSED' });
  });

  it.each([
    { mode: 'PERSISTENT', isLost: true, stays: true },
    { mode: 'PERSISTENT', isLost: false, stays: false },
    { mode: 'EPHEMERAL', isLost: true, stays: false },
  ] as const)(
    'a $mode node is closed during its create; reply lost: $isLost, znode stays: $stays',
    async ({ mode, isLost, stays }) => {
      const server = new FakeServer();
      const client = await connect(server.connectString, { ports: server.ports });
      const node = new PersistentNode(client, '/node', { mode });
      let closed: Promise<void> | undefined;
      server.fate = ({ operation }) => {
        if (!operation.startsWith('create') || closed !== undefined) return undefined;
        closed = node.close();
        return isLost ? 'lose reply' : undefined;
      };
      node.start();
      await server.clock.advance(10_000);
      await expect(closed).resolves.toBeUndefined();
      expect((await client.checkExists('/node')) !== undefined).toBe(stays);
    },
  );

  it('caches never read what they leave out', async () => {
    const run = await connected();
    const { client } = run;
    await run.perform(() => client.create('/a/b/c', { parents: true }));
    const reads = vi.spyOn(client.zookeeper, 'getData');
    const selector = { traverseChildren: () => true, acceptChild: (path: string) => path === '/a/b' };
    const caches = [
      new PathChildrenCache(client, '/a'),
      new TreeCache(client, '/a', { maxDepth: 1 }),
      new TreeCache(client, '/a', { selector }),
    ];
    await run.perform(() => Promise.all(caches.map((cache) => cache.start())));
    await run.performElsewhere(() => run.other.setData('/a/b/c', 'new'));
    await run.runFor(200);
    expect(new Set(reads.mock.calls.map(([path]) => path))).toEqual(new Set(['/a', '/a/b']));
  });

  it.each([Number.NaN, null, -5])('a tree cache refuses the depth %s', async (maxDepth) => {
    const { client } = await connected();
    expect(() => new TreeCache(client, '/a', { maxDepth: maxDepth as number })).toThrow(/maxDepth/);
  });

  it("a group member without data has the client's default data", async () => {
    const run = await connected();
    const { clientPorts: ports } = run.world.spawn('c3', { usesPromises: true });
    const client = await run.perform(() => connect('s1:2181', { ports, defaultData: 'host' }));
    await run.perform(() => new GroupMember(client, '/group', 'a', { serializer: string }).start());
    expect(run.textAt('/group/a')).toBe('host');
  });

  it('a reconnect in the same session costs an instance one read and no write', async () => {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    const discovery = new ServiceDiscovery(run.client, '/services').start();
    await run.perform(() =>
      discovery.registerService(makeServiceInstance({ name: 'web', id: 'a', registrationTimeUTC: 0 })),
    );
    const names = ['exists', 'getData', 'getChildren', 'create', 'setData', 'delete', 'multi'] as const;
    const spies = names.map((name) => vi.spyOn(run.client.zookeeper, name));
    faults.push({ direction: 'reply', message: run.wire.messages.reply + 1, kind: 'cut after' });
    await run.runFor(10_000);
    expect(run.states).toEqual(['CONNECTED', 'SUSPENDED', 'RECONNECTED']);
    expect(spies.flatMap((spy, index) => spy.mock.calls.map(() => names[index]))).toEqual(['exists']);
  });

  it('a listener for an event that a cache does not have is refused', async () => {
    const { client } = await connected();
    expect(() => new PathChildrenCache(client, '/a').on('childAdd', () => undefined)).toThrow(/"childAdd".*childAdded/);
  });
});

describe('a client with default options', () => {
  it('gives up connecting after 15 s, asks for a session of 40 s, and gives up a call after about a minute', async () => {
    const run = await connected();
    const { clientPorts: ports } = run.world.spawn('c3', { usesPromises: true });
    const secondsToFail = async (call: () => Promise<unknown>) => {
      const startedAt = run.world.nowMs;
      await expect(run.perform(call)).rejects.toMatchObject({ code: 'CONNECTION_LOSS' });
      return Math.round((run.world.nowMs - startedAt) / 1_000);
    };
    const host = run.world.spawn('s2');
    expect(await secondsToFail(() => connect('s2:2181', { ports }))).toBe(15);
    startServer(host, { zooCfg: ['tickTime=5000'] });
    const client = await run.perform(() => connect('s2:2181', { ports }));
    expect(client.zookeeper.sessionTimeoutMs).toBe(40_000);
    run.world.kill(host);
    await run.perform(() => client.waitForState('SUSPENDED'));
    expect(await secondsToFail(() => client.getData('/'))).toSatisfy(
      (seconds: number) => seconds >= 60 && seconds <= 75,
    );
  });

  it('writes empty data, reads a Buffer, and sends at most 1 MiB', async () => {
    const run = await connected();
    const { client } = run;
    await run.perform(() => client.create('/a'));
    expect((await run.perform(() => client.getData('/a'))).data).toStrictEqual(Buffer.alloc(0));
    await run.perform(() => client.setData('/a', Buffer.alloc(2 ** 20 - 1_000)));
    await expect(run.perform(() => client.setData('/a', Buffer.alloc(2 ** 20)))).rejects.toMatchObject({
      code: 'FRAME_TOO_LARGE',
    });
  });

  it('adds a recursive watch by the builder', async () => {
    const run = await connected();
    const watcher = vi.fn();
    await run.perform(() => run.client.watches().add().usingWatcher(watcher).forPath('/a'));
    await run.performElsewhere(() => run.other.create('/a/b/c', { parents: true }));
    await run.runFor(100);
    expect(watcher).toHaveBeenLastCalledWith(expect.objectContaining({ path: '/a/b/c' }));
  });

  it('waits 2 s for a silent server when it is closed', async () => {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    faults.push({ direction: 'request', message: run.wire.messages.request + 1, kind: 'half-open' });
    const startedAt = run.world.nowMs;
    await run.perform(() => run.client.close());
    expect(run.world.nowMs - startedAt).toBeCloseTo(2_000, -2);
  });

  it('decompresses at most 64 MiB', async () => {
    const provider = new GzipCompressionProvider();
    const largest = Buffer.concat(Array(64).fill(gzipSync(Buffer.alloc(2 ** 20))));
    expect((await provider.decompress('/a', largest)).length).toBe(2 ** 26);
    await expect(provider.decompress('/a', Buffer.concat([largest, gzipSync('x')]))).rejects.toThrow();
  });
});

it('a later authorization of the builder replaces the earlier ones', async () => {
  const run = await connected();
  const { clientPorts } = run.world.spawn('c3', { usesPromises: true });
  const builder = CuratorFramework.builder()
    .connectString('s1:2181')
    .retryPolicy(new RetryOneTime(1))
    .ports(clientPorts);
  const client = builder.authorization('digest', 'first:a').authorization('digest', 'second:b').build();
  await run.perform(() => client.start().blockUntilConnected());
  const identities = JSON.stringify(await run.perform(() => client.zookeeper.whoAmI()));
  expect(identities).toContain('second');
  expect(identities).not.toContain('first');
});
