/** Barriers, values, caches, nodes and discovery, disturbed at each request of a call. */
// @module-tag long
import { describe, expect, it } from 'vitest';
import { type CuratorFramework, RetryNTimes } from 'zookeeper-client-ts';
import {
  CuratorCache,
  DistributedAtomicLong,
  DistributedBarrier,
  DistributedDoubleBarrier,
  GroupMember,
  makeServiceInstance,
  PersistentNode,
  ServiceDiscovery,
  SharedCount,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

const PATH = '/a/b/c';
const timeoutMs = 300;
const instance = makeServiceInstance({ name: 'web', id: 'a' });
type Call = (client: CuratorFramework, options: { signal?: AbortSignal }) => Promise<unknown>;

/** Each creates its path, and succeeds if nothing disturbs it. */
const creating: Record<string, Call> = {
  setBarrier: (client, options) => new DistributedBarrier(client, PATH).setBarrier(options),
  'enter and leave': async (client, options) => {
    const members = [1, 2].map(() => new DistributedDoubleBarrier(client, PATH, 2));
    await Promise.all(members.map((member) => member.enter(options)));
    const results = await Promise.allSettled(members.map((member) => member.leave(options)));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  },
  initialize: (client, options) =>
    new DistributedAtomicLong(client, `${PATH}/n`, { retry: new RetryNTimes(0, 0) }).initialize(1n, options),
  'SharedCount.start': (client, options) => new SharedCount(client, PATH, 1).start(options),
  'CuratorCache.start': (client, options) => new CuratorCache(client, PATH, { createPath: true }).start(options),
  waitForInitialCreate: (client, options) =>
    new PersistentNode(client, `${PATH}/n`).start().waitForInitialCreate(options),
  'GroupMember.start': (client, options) => new GroupMember(client, PATH, 'n').start(options),
  registerService: (client, options) => new ServiceDiscovery(client, PATH).start().registerService(instance, options),
  startMaintenance: (client, options) => new ServiceDiscovery(client, `${PATH}/s`).startMaintenance(instance, options),
};

const waiting: Record<string, Call> = {
  waitOnBarrier: (client) => new DistributedBarrier(client, '/').waitOnBarrier({ timeoutMs }),
  'waitOnBarrier without waiting': (client) => new DistributedBarrier(client, '/').waitOnBarrier({ timeoutMs: 0 }),
  enter: (client) => new DistributedDoubleBarrier(client, PATH, 2).enter({ timeoutMs }),
  'enter without waiting': (client) => new DistributedDoubleBarrier(client, PATH, 2).enter({ timeoutMs: 0 }),
  'update behind another one': async (client, options) => {
    const count = await new SharedCount(client, '/n', 1).start(options);
    count.update((value) => value + 1).catch(() => undefined);
    await count.update((value) => value + 1, options);
  },
  'rebuild and waitForInstance': async (client, options) => {
    const provider = await new ServiceDiscovery(client, PATH).serviceProvider('web').start(options);
    await provider.rebuild(options);
    await provider.waitForInstance({ timeoutMs });
  },
};

describe('when the server falls silent', () => {
  it.each(Object.entries({ ...creating, ...waiting }))('%s ends within a second of its limit', async (_, call) => {
    for (let step = 1, hasStruck = true; hasStruck; step++) {
      const faults: MessageFault[] = [];
      const run = await connected({ faults });
      run.client.on('error', () => undefined);
      faults.push({ direction: 'reply', message: run.wire.messages.reply + step, kind: 'one way' });
      const startedAt = run.world.nowMs;
      await run.perform(() => {
        const limit = new AbortController();
        run.client.clock.after(timeoutMs, () => limit.abort({ code: 'ACQUIRE_TIMEOUT' }));
        return call(run.client, { signal: limit.signal }).catch(({ code }) => expect(code).toBe('ACQUIRE_TIMEOUT'));
      });
      expect(run.world.nowMs - startedAt, `from reply ${step}`).toBeLessThanOrEqual(timeoutMs + 1_000);
      hasStruck = run.wire.struck.length > 0;
      if (call !== waiting.enter) continue;
      await run.runFor(10_000);
      expect(run.childrenAt(PATH)).toEqual([]);
    }
  });
});

describe('when somebody deletes the empty path', () => {
  it.each(Object.entries(creating))('%s succeeds', async (_, call) => {
    for (let step = 1, hasStruck = true; hasStruck; step++) {
      const faults: MessageFault[] = [];
      const run = await connected({ faults });
      faults.push({ direction: 'request', message: run.wire.messages.request + step, kind: 'slow' });
      let outcome: unknown;
      await run.perform(() => {
        call(run.client, {}).then(
          (result) => {
            outcome = result === false ? 'refused' : 'done';
          },
          (error: unknown) => {
            outcome = error;
          },
        );
      });
      await run.runUntil(() => outcome !== undefined || run.wire.struck.length > 0, 1_000);
      hasStruck = outcome === undefined;
      for (const path of [PATH, '/a/b', '/a']) {
        await run.performElsewhere(() =>
          run.other.delete(path, { quietly: true }).catch(({ code }) => expect(code).toBe('NOT_EMPTY')),
        );
      }
      await run.runUntil(() => outcome !== undefined, 100_000);
      expect(outcome, `before request ${step}`).toBe('done');
    }
  });
});
