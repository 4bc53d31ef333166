/** Closing a client and releasing a lock, while the servers are out of reach. */
import { describe, expect, it } from 'vitest';
import type { CuratorFramework } from 'zookeeper-client-ts';
import { CreateMode } from 'zookeeper-protocol-ts';
import {
  type AcquireOptions,
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  InterProcessSemaphoreV2,
  lockManager,
} from 'zookeeper-recipes-ts';
import { Stage } from './stage.fixture.ts';

const locksOn = ({ ensemble }: Stage, name: string) => {
  const { tree } = ensemble.server(name).database;
  const node = tree.find('/lock');
  return node === undefined ? [] : tree.children(node);
};

describe.each(['standard', 'lease', 'session'] as const)("close() under the policy '%s'", (policy) => {
  const disconnected = async () => {
    const stage = await new Stage({ voters: 1 }).start();
    const holder = await stage.connect(undefined, { connectionStateErrorPolicy: policy });
    await holder.lock();
    stage.ensemble.kill('s1');
    // The pauses between its attempts have grown by then.
    await stage.world.runFor(5000);
    // A drain would first wait for the release.
    return { stage, close: () => holder.run(() => holder.client.close({ timeoutMs: 0 })) };
  };

  it('frees its locks on a server that returns within 2 s', async () => {
    const { stage, close } = await disconnected();
    stage.world.at(stage.world.nowMs + 1000, () => stage.ensemble.start('s1'));
    expect(await stage.msOf(close)).toBeLessThan(1400);
    expect(locksOn(stage, 's1')).toEqual([]);
  });

  it('gives up after 2 s', async () => {
    const { stage, close } = await disconnected();
    expect(await stage.msOf(close)).toBeCloseTo(2000, -1);
  });

  it('frees its locks when the connection breaks before the request has left', async () => {
    const stage = await new Stage().start();
    const holder = await stage.connect(undefined, { connectionStateErrorPolicy: policy });
    await holder.lock();
    stage.world.network.block(holder.name, holder.server());
    stage.world.at(stage.world.nowMs + 100, () => stage.world.network.resetConnections(holder.name));
    await holder.run(() => holder.client.close());
    expect(locksOn(stage, 's3')).toEqual([]);
  });
});

describe('close()', () => {
  const ephemeral = { mode: CreateMode.EPHEMERAL };

  it.each([
    { made: 'a persistent znode', waitMs: 0, make: (client: CuratorFramework) => client.create('/a') },
    { made: 'an ephemeral', waitMs: 2000, make: (client: CuratorFramework) => client.create('/a', ephemeral) },
    {
      made: 'an ephemeral in a transaction',
      waitMs: 2000,
      make: (client: CuratorFramework) => client.transaction([client.op.create('/a', ephemeral)]),
    },
  ])('dials for $waitMs ms if the session has made $made', async ({ make, waitMs }) => {
    const stage = await new Stage({ voters: 1 }).start();
    const { client, run } = await stage.connect();
    await run<unknown>(() => make(client));
    stage.ensemble.kill('s1');
    await stage.world.runFor(1000);
    expect(await stage.msOf(() => run(() => client.close()))).toBeCloseTo(waitMs, -1);
  });

  it('frees the locks of a client with the promise through another server, if its own is frozen', async () => {
    const stage = await new Stage().start();
    const holder = await stage.connect(['s1', 's2']);
    await holder.lock();
    stage.freeze(holder.server());
    expect(await stage.msOf(() => holder.run(() => holder.client.close()))).toBeLessThan(3200);
    expect(locksOn(stage, 's3')).toEqual([]);
  });
});

type Using = (client: CuratorFramework, work: () => string, options: AcquireOptions) => Promise<string>;

/** Every call that acquires, runs work, and releases. */
const USINGS: Record<string, Using> = {
  lockManager: (client, work, options) => lockManager(client, '/').request('lock', options, work),
  mutex: (client, ...rest) => new InterProcessMutex(client, '/lock').using(...rest),
  'read lock': (client, ...rest) => new InterProcessReadWriteLock(client, '/lock').readLock.using(...rest),
  'write lock': (client, ...rest) => new InterProcessReadWriteLock(client, '/lock').writeLock.using(...rest),
  semaphore: (client, ...rest) => new InterProcessSemaphoreV2(client, '/lock', 2).using(...rest),
  'semaphore mutex': (client, ...rest) => new InterProcessSemaphoreMutex(client, '/lock').using(...rest),
  'multi lock': (client, ...rest) => new InterProcessMultiLock(client, ['/lock', '/other']).using(...rest),
};

describe.each(Object.entries(USINGS))('%s, whose server freezes during the work,', (_, using) => {
  it.each([
    { limit: 'timeoutMs', waitMs: 2000 },
    { limit: 'operationTimeoutMs', waitMs: 2000 },
    { limit: 'signal', waitMs: 2750 },
  ])('waits for the release no longer than its $limit allows, and releases later', async ({ limit, waitMs }) => {
    const stage = await new Stage({ voters: 1 }).start();
    const { client, run, process } = await stage.connect(undefined, {
      ...{ connectionStateErrorPolicy: 'standard', sessionTimeoutMs: 40_000 },
      ...(limit === 'operationTimeoutMs' && { operationTimeoutMs: 2000 }),
    });
    const errors: unknown[] = [];
    client.on('error', (error) => void errors.push(error));
    const controller = new AbortController();
    const options = { timeoutMs: { timeoutMs: 2000 }, signal: { signal: controller.signal } }[limit] ?? {};
    const work = () => {
      stage.freeze('s1');
      process.clock.after(2000, () => controller.abort());
      return 'paid';
    };
    const tookMs = await stage.msOf(async () => expect(await run(() => using(client, work, options))).toBe('paid'));
    expect(Math.abs(tookMs - waitMs)).toBeLessThan(100);
    stage.thaw('s1');
    await stage.world.runFor(1000);
    expect(stage.ensemble.server('s1').database.tree.ephemeralsOf(client.sessionId)).toEqual([]);
    expect(errors).toEqual([]);
  });
});
