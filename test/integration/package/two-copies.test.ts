/**
 * Two copies of every package in one process, as `import` beside `require`, bundlers and test runners make them. What one copy has made works in the
 * other: a client in its recipes, an error in its comparisons.
 */
// @module-tag long
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import type { CuratorFramework } from 'zookeeper-client-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';

const load = async () => {
  vi.resetModules();
  return {
    protocol: await import('zookeeper-protocol-ts'),
    client: await import('zookeeper-client-ts'),
    clientRx: await import('zookeeper-client-ts/rx'),
    recipes: await import('zookeeper-recipes-ts'),
    recipesRx: await import('zookeeper-recipes-ts/rx'),
    server: await import('zookeeper-server-ts'),
    testing: await import('zookeeper-server-ts/testing'),
  };
};

const here = await load();
const there = await load();
const { recipes } = here;

let server: TestingServer;
/** Made by the other copy, and handed to the recipes of this one. */
let client: CuratorFramework;
let other: CuratorFramework;

beforeAll(async () => {
  server = await TestingServer.start();
  client = await there.client.connect(server.connectString);
  other = await there.client.connect(server.connectString);
});

afterAll(async () => {
  await client?.close();
  await other?.close();
  await server?.close();
});

const isClass = (value: unknown): value is new () => object =>
  typeof value === 'function' && /^class\b/.test(Function.prototype.toString.call(value));

/** The classes of all packages, by name. */
const classesOf = (copy: typeof here) =>
  new Map(
    Object.values(copy).flatMap((exports) =>
      Object.entries(exports).flatMap(([name, value]) => (isClass(value) ? [[name, value] as const] : [])),
    ),
  );

describe('classes', () => {
  it('are two of each', () => {
    expect(here.client.NoNodeError).not.toBe(there.client.NoNodeError);
    expect(here.recipes.LeaderLatch).not.toBe(there.recipes.LeaderLatch);
  });

  it('all recognise what the other copy has made, and nothing else', () => {
    const theirs = classesOf(there);
    const ours = [...classesOf(here)];
    expect(ours.length).toBeGreaterThan(100);
    for (const [name, own] of ours) {
      const made: unknown = Object.create(theirs.get(name)?.prototype ?? null);
      const recognised = ours.filter(([, other]) => made instanceof other).map(([other]) => other);
      const itsOwn = ours.filter(([, other]) => other === own || own.prototype instanceof other);
      expect(recognised, name).toEqual(itsOwn.map(([other]) => other));
    }
  });
});

describe('a client of another copy', () => {
  it('fails with errors that this copy recognises', async () => {
    const { NoNodeError, NodeExistsError, ZooKeeperError, hasCode, isRetryable } = here.client;
    const error = await client.getData('/nothing').catch((error) => error);
    expect(error).toBeInstanceOf(NoNodeError);
    expect(error).toBeInstanceOf(ZooKeeperError);
    expect(error).not.toBeInstanceOf(NodeExistsError);
    expect(hasCode(error, 'NO_NODE')).toBe(true);
    expect(isRetryable(error)).toBe(false);
    expect(isRetryable(new there.client.ConnectionLossError('lost'))).toBe(true);
  });

  it('takes schemas and retry policies of this copy', async () => {
    const { SchemaSet, SchemaViolationError, RetryOneTime } = here.client;
    const schemaSet = new SchemaSet([{ name: 'closed', path: '/closed', canBeDeleted: false }]);
    await using strict = there.client.CuratorFramework.builder()
      .connectString(server.connectString)
      .retryPolicy(new RetryOneTime(10))
      .schemaSet(schemaSet)
      .build();
    strict.start();
    await expect(strict.delete('/closed')).rejects.toBeInstanceOf(SchemaViolationError);
  });

  it('is not asked again by a loop of this copy after it has given up', async () => {
    let attempts = 0;
    const retry = new here.client.RetryNTimes(3, 1);
    await using inner = await there.client.connect(server.connectString, { retry });
    await using outer = await here.client.connect(server.connectString, { retry });
    const work = outer.retry(() =>
      inner.retry(async () => {
        attempts++;
        throw new there.client.ConnectionLossError('lost');
      }),
    );
    await expect(work).rejects.toBeInstanceOf(here.client.ConnectionLossError);
    // Once, and three times more.
    expect(attempts).toBe(4);
  });
});

describe('recipes with clients of another copy', () => {
  it.each([
    ['mutex', () => new recipes.InterProcessMutex(client, '/mutex')],
    ['semaphore mutex', () => new recipes.InterProcessSemaphoreMutex(client, '/semaphore-mutex')],
    ['write lock', () => new recipes.InterProcessReadWriteLock(client, '/read-write').writeLock],
    ['multi lock', () => new recipes.InterProcessMultiLock(client, ['/one', '/two'])],
  ])('hold and release a %s', async (_, make) => {
    const lock = make();
    const held = await lock.acquire();
    expect(await make().tryAcquire()).toBeUndefined();
    await expect(make().acquire({ timeoutMs: 20 })).rejects.toBeInstanceOf(there.recipes.AcquireTimeoutError);
    await held.release();
    await (await make().acquire()).release();
  });

  it('elect a leader, and the next one', async () => {
    const latch = new recipes.LeaderLatch(client, '/latch').start();
    const held = await latch.leadership();
    const next = new there.recipes.LeaderLatch(other, '/latch').start();
    await client.delete(held.path);
    await next.leadership();
    expect(held.signal.reason).toBeInstanceOf(there.recipes.OwnershipLostError);
    await latch.close();
    await next.close();

    const takeLeadership = vi.fn(async () => undefined);
    const selector = new recipes.LeaderSelector(client, '/selector', { takeLeadership }).start();
    await vi.waitFor(() => expect(takeLeadership).toHaveBeenCalled());
    await selector.close();
  });

  it('put and take messages', async () => {
    const queue = new recipes.DistributedQueue(client, '/queue', { serializer: recipes.string });
    const sender = new there.recipes.DistributedQueue(other, '/queue', { serializer: there.recipes.string });
    await sender.put('first');
    await sender.put('second');
    const taken: string[] = [];
    for await (const message of queue.consume()) {
      taken.push(message.value);
      await message.ack();
      if (taken.length === 2) break;
    }
    expect(taken).toEqual(['first', 'second']);
    await sender.close();
    await queue.close();

    const simple = new recipes.SimpleDistributedQueue(client, '/simple');
    expect(await simple.poll()).toBeUndefined();
    await simple.offer(Buffer.from('a'));
    expect(String(await simple.poll())).toBe('a');
    await simple.close();
  });

  it('count, share values, and pass barriers', async () => {
    const counter = new recipes.DistributedAtomicLong(client, '/counter');
    await Promise.all([counter.increment(), counter.increment()]);
    expect((await counter.get()).postValue).toBe(2n);

    const barrier = new recipes.DistributedBarrier(client, '/barrier');
    await barrier.setBarrier();
    const passed = barrier.waitOnBarrier();
    await new there.recipes.DistributedBarrier(other, '/barrier').removeBarrier();
    await passed;
  });

  it('cache a tree, with its changes', async () => {
    await client.create('/cached/a', { data: '1', parents: true });
    const cache = new recipes.CuratorCache(client, '/cached', { serializer: recipes.string });
    await cache.start();
    expect(cache.get('/cached/a')?.value).toBe('1');
    await client.delete('/cached/a');
    await vi.waitFor(() => expect(cache.get('/cached/a')).toBeUndefined());
    await cache.close();
  });

  it('register a service and find it', async () => {
    const discovery = new recipes.ServiceDiscovery(client, '/services').start();
    await discovery.registerService(recipes.makeServiceInstance({ name: 'api', address: '127.0.0.1', port: 80 }));
    const finder = new there.recipes.ServiceDiscovery(other, '/services').start();
    expect((await finder.queryForInstances('api')).map(({ port }) => port)).toEqual([80]);
    await finder.close();
    await discovery.close();
    expect(await client.getChildren('/services/api')).toEqual([]);
  });
});

describe('watch streams over a client of another copy', () => {
  it('tell what is there, and that it has gone', async () => {
    await client.create('/watched', { data: 'a' });
    const changes: unknown[] = [];
    const subscription = here.clientRx.watch(client, '/watched').data$.subscribe((change) => changes.push(change));
    await vi.waitFor(() => expect(changes).toHaveLength(1));
    await client.delete('/watched');
    await vi.waitFor(() => expect(changes).toHaveLength(2));
    subscription.unsubscribe();
  });
});
