/** Who is inside a lock besides its holder? On a server in simulated time. */

import { AsyncLocalStorage } from 'node:async_hooks';
import { describe, expect, it } from 'vitest';
import { CuratorFramework, RetryNTimes } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { states, watch } from 'zookeeper-client-ts/rx';
import {
  CuratorCache,
  DistributedQueue,
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  LeaderLatch,
  LeaderSelector,
  oncePerPeriod,
  SharedCount,
  string,
} from 'zookeeper-recipes-ts';
import { messages$, watchLeader } from 'zookeeper-recipes-ts/rx';
import { connected } from '../../support/recipes/clients.fixture.ts';

/** Each has `using`, and holds `/lock` in it. */
const locks = {
  mutex: (client, options) => new InterProcessMutex(client, '/lock', options),
  'write lock': (client, options) => new InterProcessReadWriteLock(client, '/lock', options).writeLock,
  'multi lock': (client, options) => new InterProcessMultiLock(client, ['/other', '/lock', '/lock'], options),
  'semaphore mutex': (client, options) => new InterProcessSemaphoreMutex(client, '/lock', options),
};

async function clientWith(reentrant) {
  const run = await connected();
  const builder = CuratorFramework.builder().connectString('s1:2181').retryPolicy(new RetryNTimes(0, 0));
  builder.ensembleTracker(false).ports(run.world.spawn('c3', { usesPromises: true }).clientPorts);
  const client = (reentrant === undefined ? builder : builder.reentrant(reentrant)).build();
  await run.perform(() => client.start().blockUntilConnected());
  return { run, client };
}

async function enters(client, options = {}, path = '/lock') {
  const held = await new InterProcessMutex(client, path, options).tryAcquire();
  await held?.release();
  return held !== undefined;
}

describe.each(Object.entries(locks))('code inside the `using` of a %s', (_, lockOf) => {
  it.each([
    { ofClient: undefined, ofLock: undefined, isInside: false },
    { ofClient: undefined, ofLock: true, isInside: true },
    { ofClient: undefined, ofLock: false, isInside: false },
    { ofClient: true, ofLock: undefined, isInside: true },
    { ofClient: false, ofLock: undefined, isInside: false },
    { ofClient: false, ofLock: true, isInside: true },
    { ofClient: true, ofLock: false, isInside: false },
  ])('follows the option reentrant: %o', async ({ ofClient, ofLock, isInside }) => {
    const { run, client } = await clientWith(ofClient);
    const options = { reentrant: ofLock };
    expect(await run.perform(() => lockOf(client, options).using(() => enters(client, options)))).toBe(isInside);
  });

  const asks = {
    mutex: (client) => new InterProcessMutex(client, '/lock'),
    'read lock': (client) => new InterProcessReadWriteLock(client, '/lock').readLock,
    'multi lock': (client) => new InterProcessMultiLock(client, ['/third', '/lock']),
  };

  describe.each(Object.entries(asks))('that asks for the %s', (_, askOf) => {
    /** Calls inside a holder that ends with the call, or after `holdMs`. Gives the call's result or error. */
    async function nested(optionsOf, holdMs = 100_000) {
      const run = await connected();
      const { client } = run;
      let outcome: { result: unknown; ms: number } | undefined;
      const work = (owner) => {
        const began = client.clock.now();
        const call = askOf(client)
          .using(() => 'entered', optionsOf(owner))
          .catch((error) => error)
          .then((result) => (outcome = { result, ms: Math.round((client.clock.now() - began) / 1_000) * 1_000 }));
        return Promise.race([call, new Promise((resolve) => client.clock.after(holdMs, resolve))]);
      };
      await run.perform(() => void lockOf(client).using(work));
      await run.runFor(40_000);
      expect(run.childrenAt('/lock').filter((name) => name.startsWith('_c_'))).toEqual([]);
      return outcome;
    }

    it('enters with { owner }', async () =>
      expect(await nested((owner) => ({ owner }))).toEqual({ result: 'entered', ms: 0 }));

    it('waits for a holder that does not await it', async () =>
      expect(await nested(() => ({}), 20_000)).toEqual({ result: 'entered', ms: 20_000 }));

    it('rejects after 30 s, and names { owner }', async () =>
      expect(await nested(() => ({}))).toMatchObject({
        result: { code: 'RECIPE_STATE', message: expect.stringMatching(/^\/lock .*{ owner }/) },
        ms: 30_000,
      }));
  });
});

it('a nested call whose own limit ends first names { owner } too', async () => {
  const run = await connected();
  const mutex = new InterProcessMutex(run.client, '/lock');
  await expect(run.perform(() => mutex.using(() => mutex.acquire({ timeoutMs: 100 })))).rejects.toMatchObject({
    code: 'ACQUIRE_TIMEOUT',
    message: expect.stringContaining('{ owner }'),
  });
});

it.each([
  ['behind another holder', undefined, 10],
  ['behind that holder, with reentrant: false', false, 50_000],
])("a call from a holder's context waits for over 30 s %s", async (_, reentrant, holdMs) => {
  const run = await connected();
  const mutex = new InterProcessMutex(run.client, '/lock', { reentrant });
  const sleep = (ms) => new Promise<void>((resolve) => run.client.clock.after(ms, resolve));
  let hasEntered = false;
  await run.perform(() => {
    void mutex.using(() => {
      void mutex.using(() => (hasEntered = true));
      return sleep(holdMs);
    });
    void mutex.using(() => sleep(50_000 - holdMs));
  });
  await run.runFor(49_000);
  expect(hasEntered).toBe(false);
  await run.runFor(2_000);
  expect(hasEntered).toBe(true);
});

it('a lock that is not re-entrant still admits an explicit owner', async () => {
  const { run, client } = await clientWith(false);
  const { readLock, writeLock } = new InterProcessReadWriteLock(client, '/lock');
  const isInside = (lock) => writeLock.using((owner) => lock.using((held) => held.isHeld(), { owner }));
  expect([await run.perform(() => isInside(writeLock)), await run.perform(() => isInside(readLock))]).toEqual([
    true,
    true,
  ]);
});

const queueOf = (client) => new DistributedQueue(client, '/queue', { serializer: string });

/** Each makes the client or a recipe call the program. */
const causes = {
  "a read's watcher": async (client, call) => {
    await client.checkExists('/a', { watcher: call });
    await client.create('/a');
  },
  "the client's error listener": (client, call) => {
    client.on('error', call);
    internalsOf(client).reportError(new Error());
  },
  "a shared value's listener": async (client, call) => {
    const count = await new SharedCount(client, '/count', 0).start();
    count.on('change', call);
    await count.setCount(1);
  },
  "a cache's listener": async (client, call) => {
    const cache = new CuratorCache(client, '/');
    cache.on('synced', call);
    await cache.start();
  },
  "a latch's listener": (client, call) => new LeaderLatch(client, '/latch').start().on('leader', call),
  takeLeadership: (client, call) => new LeaderSelector(client, '/selector', { takeLeadership: call }).start(),
  'the work of oncePerPeriod': (client, call) => oncePerPeriod(client, '/period', 60_000, call),
  "a signal's listener": async (client, call) => {
    const held = await new InterProcessMutex(client, '/inner').acquire();
    held.signal.addEventListener('abort', call);
    await held.release();
  },
  "a multi lock's signal's listener": async (client, call) => {
    const held = await new InterProcessMultiLock(client, ['/inner']).acquire();
    held.signal.addEventListener('abort', call);
    await held.release();
  },
  onMessage: async (client, call) => {
    queueOf(client).onMessage(call);
    await queueOf(client).put('job');
  },
  'a subscriber of messages$': async (client, call) => {
    messages$(queueOf(client)).subscribe(call);
    await queueOf(client).put('job');
  },
  'a subscriber of data$': (client, call) => watch(client, '/').data$.subscribe(call),
  'a subscriber of states': (client, call) => states(client).subscribe(call),
  'a subscriber of watchLeader': (client, call) => watchLeader(client, '/latch').subscribe(call),
};

it.each(Object.entries(causes))('%s does not inherit the lock of the code that caused it', async (_, cause) => {
  const { run, client } = await clientWith(true);
  const isInside = await run.perform(() =>
    new InterProcessMutex(client, '/lock').using(
      () => new Promise((resolve) => cause(client, () => resolve(enters(client)))),
    ),
  );
  expect(isInside).toBe(false);
});

it('a listener keeps the async stores of other libraries', async () => {
  const { run, client } = await clientWith(true);
  const storage = new AsyncLocalStorage();
  const cause = () =>
    new Promise((resolve) => causes["the client's error listener"](client, () => resolve(storage.getStore())));
  expect(await run.perform(() => new InterProcessMutex(client, '/lock').using(() => storage.run('mine', cause)))).toBe(
    'mine',
  );
  storage.disable();
});
