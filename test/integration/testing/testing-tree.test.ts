/** A testing server that gets another tree, and what clients see that stay connected. */
import { once } from 'node:events';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type CuratorFramework, connect, EventType, READ_ACL } from 'zookeeper-client-ts';
import { DistributedQueue, InterProcessMutex, LeaderLatch, string } from 'zookeeper-recipes-ts';
import { TestingServer, type TestingSnapshot } from 'zookeeper-server-ts/testing';

let server: TestingServer;
let client: CuratorFramework;
let other: CuratorFramework;

beforeEach(async () => {
  server = await TestingServer.start({ extendedTypesEnabled: true });
  client = await connect(server.connectString);
  other = await connect(server.connectString);
});
afterEach(async () => {
  await Promise.all([client.close(), other.close()]);
  await server.close();
});

const textOf = async (path: string) => (await client.getData(path)).data.toString();

/** What must be the same again: not when it was made. */
const contentsOf = ({ znodes }: TestingSnapshot) =>
  new Map(znodes.map(({ path, czxid, ...contents }) => [path, contents]));

describe('a reset', () => {
  it('leaves the tree of a new server with the given znodes, and the sessions', async () => {
    const fresh = contentsOf(server.snapshot());
    const { sessionId } = client;
    await client.create('/app/queue/item-', { mode: 'PERSISTENT_SEQUENTIAL', parents: true });
    await client.create('/app/alive', { mode: 'EPHEMERAL' });
    await client.create('/app/for-a-while', { mode: 'PERSISTENT_WITH_TTL', ttlMs: 60_000 });
    await client.create('/zookeeper/quota/app/zookeeper_limits', { parents: true, data: 'count=1,bytes=-1' });
    await client.setData('/', 'root');
    await client.setACL('/app', READ_ACL);
    await server.reset({ '/app/queue': '', '/config/limit': '10', '/config': Buffer.from('c') });
    expect((await client.getChildren('/')).sort()).toEqual(['app', 'config', 'zookeeper']);
    expect([await textOf('/'), await textOf('/config'), await textOf('/config/limit')]).toEqual(['', 'c', '10']);
    expect(await client.checkExists('/app')).toMatchObject({ version: 0, numChildren: 1, ephemeralOwner: 0n });
    expect(await client.create('/app/queue/item-', { mode: 'PERSISTENT_SEQUENTIAL' })).toBe(
      '/app/queue/item-0000000000',
    );
    expect(client.sessionId).toBe(sessionId);
    await server.reset();
    expect(contentsOf(server.snapshot())).toEqual(fresh);
    await server.restart();
    expect(contentsOf(server.snapshot())).toEqual(fresh);
  });

  it('takes locks and leaderships away from their holders, and goes on with those who wait', async () => {
    const held = await new InterProcessMutex(client, '/lock').acquire();
    const next = new InterProcessMutex(other, '/lock').acquire();
    await using latch = new LeaderLatch(client, '/master').start();
    const leadership = await latch.leadership();
    await expect.poll(() => client.getChildren('/lock')).toHaveLength(2);
    const ends = [held, leadership].map(({ signal }) => once(signal, 'abort'));
    await server.reset();
    await Promise.all(ends);
    expect(held.signal.reason).toMatchObject({ reason: 'NODE_DELETED' });
    expect((await next).isHeld()).toBe(true);
    expect((await latch.leadership()).token).toBeGreaterThan(leadership.token);
  });

  it('empties a queue, whose producer and consumer go on', async () => {
    const producer = new DistributedQueue(client, '/queue', { serializer: string });
    const consumer = new DistributedQueue(other, '/queue', { serializer: string });
    const received: string[] = [];
    await producer.put('first');
    await producer.put('left behind');
    const messages = consumer.consume()[Symbol.asyncIterator]();
    received.push((await messages.next()).value?.value);
    await server.reset();
    await producer.put('second');
    received.push((await messages.next()).value?.value);
    await messages.return?.();
    expect(received).toEqual(['first', 'second']);
  });

  it('refuses what is no tree, and changes nothing then', async () => {
    await client.create('/a');
    await expect(server.reset({ a: 'x' })).rejects.toThrow('it must start with /');
    await expect(server.reset({ '/b': { limit: 10 } as never })).rejects.toThrow(
      'the data of /b must be text or bytes, not object',
    );
    expect(await client.getChildren('/')).toContain('a');
    await server.stop();
    await expect(server.reset()).rejects.toThrow('the testing server is stopped');
  });
});

describe('a restore', () => {
  it('gives back data, ACLs, versions and kinds of znodes, also to another server', async () => {
    await client.create('/config/limit', { parents: true, data: '1' });
    await client.setData('/config/limit', '2');
    await client.create('/config/ttl', { mode: 'PERSISTENT_WITH_TTL', ttlMs: 60_000 });
    await client.createContainers('/container');
    await client.create('/secret');
    await client.setACL('/secret', READ_ACL);
    const saved = server.snapshot();

    await client.setData('/config/limit', '3');
    await client.delete('/config/ttl');
    await client.delete('/container');
    await client.delete('/secret');
    await client.create('/secret/new', { parents: true });
    // Under way: it counts as well.
    const late = [client.setData('/config/limit', '4'), client.create('/late')];
    await server.restore(saved);
    expect(contentsOf(server.snapshot())).toEqual(contentsOf(saved));
    await Promise.all(late);

    await using second = await TestingServer.start({ extendedTypesEnabled: true });
    await second.reset({ '/config/limit': 'of the second', '/more/and/more': '' });
    await second.restore(saved);
    expect(contentsOf(second.snapshot())).toEqual(contentsOf(saved));
    await second.restart();
    expect(contentsOf(second.snapshot())).toEqual(contentsOf(saved));
  });

  it('leaves alone what has not changed: watchers hear nothing of it, and a lock stays held', async () => {
    await client.create('/config', { data: '1' });
    await client.create('/registered', { mode: 'EPHEMERAL', data: 'at first' });
    const early = await new InterProcessMutex(client, '/early').acquire();
    const saved = server.snapshot();
    const late = await new InterProcessMutex(client, '/late').acquire();
    await client.setData('/registered', 'later');
    await client.create('/gone', { mode: 'EPHEMERAL' });
    const events: unknown[] = [];
    for (const path of ['/config', '/registered', '/gone']) {
      await other.addWatch(path, ({ type, path: at }) => void events.push([type, at]));
    }
    const ends = once(late.signal, 'abort');
    await server.restore(saved);
    await ends;
    await other.sync('/');
    expect(events).toEqual([[EventType.NodeDeleted, '/gone']]);
    expect(early.isHeld()).toBe(true);
    expect(await textOf('/registered')).toBe('later');
    // A znode that its client has deleted does not come back.
    await client.delete('/registered');
    await server.restore(saved);
    expect(await client.checkExists('/registered')).toBeUndefined();
  });
});
