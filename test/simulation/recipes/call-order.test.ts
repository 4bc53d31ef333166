/** Calls that meet each other: opposite ones in one tick, a znode that is made anew, a strategy that is shared. */
import { describe, expect, it } from 'vitest';
import {
  DistributedAtomicInteger,
  DistributedBarrier,
  DistributedDoubleBarrier,
  LeaderLatch,
  makeServiceInstance,
  type ProviderStrategy,
  RoundRobinStrategy,
  ServiceDiscovery,
  SharedCount,
  StickyStrategy,
} from 'zookeeper-recipes-ts';
import { watchLeader } from 'zookeeper-recipes-ts/rx';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

const instance = makeServiceInstance({ name: 'web', id: 'a' });

interface Switch {
  readonly on: () => unknown;
  readonly off: () => unknown;
  /** Has one child while the switch is on. */
  readonly parent: string;
}

const switches: Record<string, (run: ClientWorld) => Switch> = {
  barrier({ client }) {
    const barrier = new DistributedBarrier(client, '/a/b/c');
    return { on: () => barrier.setBarrier(), off: () => barrier.removeBarrier(), parent: '/a/b' };
  },
  'double barrier'({ client }) {
    const barrier = new DistributedDoubleBarrier(client, '/a', 2);
    // Nobody else enters, so `enter` goes on waiting.
    return { on: () => void barrier.enter().catch(() => undefined), off: () => barrier.leave(), parent: '/a' };
  },
  latch({ client }) {
    const latch = new LeaderLatch(client, '/a').start();
    return { on: () => latch.resume(), off: () => latch.pause(), parent: '/a' };
  },
  registration({ client }) {
    const discovery = new ServiceDiscovery(client, '/s').start();
    return {
      on: () => discovery.registerService(instance),
      off: () => discovery.unregisterService(instance),
      parent: '/s/web',
    };
  },
  maintenance({ client }) {
    const discovery = new ServiceDiscovery(client, '/s').start();
    const parent = '/s-maintenance/web';
    return { on: () => discovery.startMaintenance(instance), off: () => discovery.endMaintenance(instance), parent };
  },
};

it.each(Object.entries(switches))('the last call in a tick wins: %s', async (_, make) => {
  const run = await connected();
  const { parent, ...calls } = await run.perform(() => make(run));
  for (const names of ['on off', 'on off on', 'off on off on', 'off on off'].map((each) => each.split(' '))) {
    const results = await run.perform(() =>
      Promise.allSettled(names.map((name) => (name === 'on' ? calls.on() : calls.off()))),
    );
    await run.runFor(500);
    expect(results.at(-1), String(names)).toMatchObject({ status: 'fulfilled' });
    expect(run.childrenAt(parent), String(names)).toHaveLength(names.at(-1) === 'on' ? 1 : 0);
  }
});

it('a member that enters while it leaves is in the next round', async () => {
  const run = await connected();
  const barrier = new DistributedDoubleBarrier(run.client, '/a', 1);
  const first = await run.perform(() => barrier.enter());
  const [, second] = await run.perform(() => Promise.all([barrier.leave(), barrier.enter()]));
  expect([first.isHeld(), second.isHeld()]).toEqual([false, true]);
});

it('a latch that is paused and closed in one tick settles all calls', async () => {
  const run = await connected();
  await run.performElsewhere(() => new LeaderLatch(run.other, '/a').start().leadership());
  const latch = await run.perform(() => new LeaderLatch(run.client, '/a').start());
  await expect(run.perform(() => latch.leadership({ timeoutMs: 200 }))).rejects.toMatchObject({
    code: 'ACQUIRE_TIMEOUT',
  });
  await expect(latch.leadership(200 as never)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  const results = await run.perform(() => Promise.allSettled([latch.leadership(), latch.pause(), latch.close()]));
  expect(results.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled']);
  expect(run.childrenAt('/a')).toHaveLength(1);
});

it('watchLeader names a leader with a plain name', async () => {
  const run = await connected();
  const options = { plainName: 'n_' };
  await run.performElsewhere(() => new LeaderLatch(run.other, '/a', { ...options, id: 'one' }).start().leadership());
  const seen: unknown[] = [];
  await run.perform(() => watchLeader(run.client, '/a', options).subscribe((leader) => seen.push(leader?.id)));
  await run.runFor(100);
  expect(seen).toEqual(['one']);
});

describe('a znode that is made anew before any request of a write', () => {
  const writers: Record<string, (count: SharedCount, run: ClientWorld) => Promise<unknown>> = {
    trySetCount: (count) => count.trySetCount(count.getVersionedValue(), 2),
    update: (count) => count.update((value) => value + 1),
    increment: (_, { client }) => new DistributedAtomicInteger(client, '/n').increment(),
    compareAndSet: (_, { client }) => new DistributedAtomicInteger(client, '/n').compareAndSet(1, 2),
  };

  it.each(Object.entries(writers))('is not overwritten by %s', async (_, write) => {
    for (let step = 1; step <= 4; step++) {
      const faults: MessageFault[] = [];
      const run = await connected({ faults });
      const count = await run.perform(() => new SharedCount(run.client, '/n', 1).start());
      faults.push({ direction: 'request', message: run.wire.messages.request + step, kind: 'slow' });
      const { written } = await run.perform(() => ({ written: write(count, run) }));
      await run.runUntil(() => run.wire.struck.length > 0, 100);
      const { op } = run.other;
      const deletes = [...run.childrenAt('/n').map((name) => `/n/${name}`), '/n'].map((path) => op.delete(path));
      await run.performElsewhere(() =>
        run.other.transaction([...deletes, op.create('/n', { data: Buffer.of(0, 0, 0, 50) })]),
      );
      await run.perform(() => written);
      const { postValue } = await run.perform(() => new DistributedAtomicInteger(run.client, '/n').get());
      expect(postValue, `request ${step}`).toBeGreaterThanOrEqual(50);
      expect(run.childrenAt('/n')).toEqual([]);
    }
  });
});

describe('providers that share a strategy', () => {
  const wrapped = (inner: ProviderStrategy): ProviderStrategy => ({
    getInstance: (instances, random) => inner.getInstance(instances, random),
  });

  it.each([
    ['round robin', new RoundRobinStrategy(), ['a', 'b'], 2],
    ['round robin', new RoundRobinStrategy(), ['a', 'a'], 2],
    ['a wrapper', wrapped(new RoundRobinStrategy()), ['a', 'b'], 2],
    ['sticky', new StickyStrategy(new RoundRobinStrategy()), ['a', 'b'], 1],
  ])('do not disturb each other: %s', async (_, strategy, names, count) => {
    const run = await connected();
    const providers = await run.perform(async () => {
      const discovery = new ServiceDiscovery(run.client, '/s').start();
      for (const name of names) for (const id of ['1', '2']) await discovery.registerService({ ...instance, name, id });
      return Promise.all(names.map((name) => discovery.serviceProvider(name, { strategy }).start()));
    });
    const rounds = [1, 2, 3, 4].map(() => providers.map((provider) => provider.getInstance()?.id));
    expect(providers.map((_, index) => new Set(rounds.map((ids) => ids[index])).size)).toEqual([count, count]);
    if (strategy instanceof StickyStrategy) expect(strategy.instanceNumber).toBe(2);
  });
});
