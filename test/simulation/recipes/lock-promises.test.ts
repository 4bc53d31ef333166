/**
 * What the manual promises of every lock and election: time limits, outages and shutdown. In simulated time. The pages are
 * docs/reference/recipes.md, docs/guides/locks.md and docs/guides/leader.md.
 */
// @module-tag long
import { once } from 'node:events';
import { transferableAbortSignal } from 'node:util';
import { Worker } from 'node:worker_threads';
import { describe, expect, it } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import {
  DistributedAtomicLong,
  type InterProcessLock,
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  InterProcessSemaphoreV2,
  LeaderLatch,
  LeaderSelector,
} from 'zookeeper-recipes-ts';
import { FakeServer } from '../../../client/src/operations/fake-server.fixture.ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

const locks: Record<string, (client: CuratorFramework) => InterProcessLock> = {
  mutex: (client) => new InterProcessMutex(client, '/lock'),
  'mutex with a plain name': (client) => new InterProcessMutex(client, '/lock', { plainName: 'n_' }),
  'write lock': (client) => new InterProcessReadWriteLock(client, '/lock').writeLock,
  semaphore: (client) => new InterProcessSemaphoreV2(client, '/lock', 1),
  'semaphore mutex': (client) => new InterProcessSemaphoreMutex(client, '/lock'),
  'multi lock': (client) => new InterProcessMultiLock(client, [`/own-${client.sessionId}`, '/lock']),
};

const ephemeralsOf = (run: ClientWorld) => run.perform(() => run.client.zookeeper.getEphemerals());

/** The result or the error of a call, and how long it took. */
async function timed(run: ClientWorld, call: () => Promise<unknown>) {
  const startedAt = run.world.nowMs;
  const result = await run.perform(call).catch((error: unknown) => error);
  return { result, ms: run.world.nowMs - startedAt };
}

async function disconnect(run: ClientWorld): Promise<void> {
  run.wire.refuses = true;
  await run.perform(() => {
    run.wire.breakAll();
    return run.client.waitForState('SUSPENDED');
  });
}

/** A client with default options, on a server that the test can change between two requests. */
async function onFakeServer(options = {}) {
  const server = new FakeServer();
  const ports = { ...server.ports, processName: 'host-7:4242' };
  return { server, client: await connect(server.connectString, { ...options, ports }) };
}

describe.each(Object.entries(locks))('a %s', (_, lockOf) => {
  it.each([
    { isTaken: true, timeoutMs: 200 },
    { isTaken: false, timeoutMs: 200 },
    { isTaken: false, timeoutMs: 0 },
    { isTaken: true, abortMs: 200 },
  ])('settles within a second of its limit wherever the server falls silent, and cleans up later: %o', async (when) => {
    const { isTaken, timeoutMs, abortMs } = when;
    for (let reply = 1, wasStruck = true; wasStruck; reply++) {
      const faults: MessageFault[] = [];
      const run = await connected({ faults });
      const others = await run.performElsewhere(() => lockOf(run.other).acquire());
      if (!isTaken) await run.performElsewhere(() => others.release());
      faults.push({ direction: 'reply', message: run.wire.messages.reply + reply, kind: 'slow' });
      const stop = new AbortController();
      const { result, ms } = await timed(run, async () => {
        if (abortMs !== undefined) run.client.clock.after(abortMs, () => stop.abort({ code: 'STOP' }));
        void (await lockOf(run.client).acquire({ timeoutMs, signal: stop.signal })).release();
      });
      wasStruck = run.wire.struck.length > 0;
      expect(ms).toBeLessThan((timeoutMs === 0 ? 5000 : (timeoutMs ?? abortMs)) + 1000);
      if (isTaken || result) expect(result).toMatchObject({ code: abortMs ? 'STOP' : 'ACQUIRE_TIMEOUT' });
      faults.length = 0;
      await run.perform(() => run.wire.heal());
      await run.runFor(3000);
      expect(await ephemeralsOf(run)).toEqual([]);
      expect(run.states).not.toContain('LOST');
    }
  });

  it('is free for a try at the reconnect, wherever the outage has struck the call before', async () => {
    for (let reply = 1, wasStruck = true; wasStruck; reply++) {
      const faults: MessageFault[] = [];
      const run = await connected({ faults });
      await run.perform(async () => (await lockOf(run.client).acquire()).release());
      faults.push({ direction: 'reply', message: run.wire.messages.reply + reply, kind: 'cut before' });
      const stop = new AbortController();
      run.client.on('state', () => stop.abort());
      const held = await run.perform(async () => {
        const first = lockOf(run.client).acquire({ signal: stop.signal });
        await first.then((held) => held.release()).catch((error) => expect(error).toBe(stop.signal.reason));
        return lockOf(run.client).tryAcquire();
      });
      expect(held?.isHeld(), `reply ${reply}`).toBe(true);
      wasStruck = run.wire.struck.length > 0;
    }
  });

  it('names the holder when its time is up', async () => {
    const run = await connected();
    const before = run.other.clock.wallTime();
    await run.performElsewhere(() => lockOf(run.other).acquire());
    const after = run.other.clock.wallTime();
    const { result, ms } = await timed(run, () => lockOf(run.client).acquire({ timeoutMs: 300 }));
    expect(result).toMatchObject({
      message: expect.stringMatching(/300 ms: first in line is \/lock\/\S+ \(session 0x\w+, data "", joined \S+Z\)$/),
      firstInLine: {
        sessionId: run.other.sessionId,
        joinedAt: expect.toSatisfy((at) => before - 1 <= at && at <= after),
      },
    });
    expect(ms).toBeLessThan(400);
  });

  it('fires its signal on SUSPENDED by default, stays taken, and is released at once without a connection', async () => {
    const run = await connected();
    const held = await run.perform(() => lockOf(run.client).acquire());
    await disconnect(run);
    expect(held.signal.reason).toMatchObject({ reason: 'SUSPENDED' });
    expect(await run.performElsewhere(() => lockOf(run.other).tryAcquire())).toBeUndefined();
    expect(await timed(run, () => held.release())).toEqual({ result: undefined, ms: 0 });
    run.wire.refuses = false;
    await run.runFor(3000);
    expect(await ephemeralsOf(run)).toEqual([]);
  });

  it('is free at once when its client is closed', async () => {
    const run = await connected();
    const lock = lockOf(run.client);
    const held = await run.perform(() => lock.acquire());
    await run.perform(() => run.client.close());
    expect(held.signal.reason).toMatchObject({ reason: 'INTERRUPTED' });
    expect(await run.performElsewhere(() => lockOf(run.other).tryAcquire())).toBeDefined();
    await expect(run.perform(() => lock.acquire())).rejects.toMatchObject({ code: 'CLIENT_CLOSED' });
  });

  it.each([
    [undefined, 'host-7:4242'],
    ['', ''],
    ['mine', 'mine'],
  ])('with the default data %j stores %j', async (defaultData, stored) => {
    const { server, client } = await onFakeServer({ defaultData });
    const held = await lockOf(client).acquire();
    expect(server.dataOf(server.paths.findLast((path) => server.ownerOf(path) !== 0n) ?? '')).toBe(stored);
    await held.release();
    await client.close();
  });
});

const lead = (client: CuratorFramework) =>
  new Promise((resolve) => new LeaderSelector(client, '/lock', { takeLeadership: () => new Promise(resolve) }).start());
const elections = {
  latch: (client: CuratorFramework) => new LeaderLatch(client, '/lock').start().leadership(),
  selector: lead,
};

it.each([
  ...Object.entries(locks).map(([name, of]) => [name, (client: CuratorFramework) => of(client).acquire()] as const),
  ...Object.entries(elections),
])('a %s is granted although somebody deletes its empty path before any one of its requests', async (_, acquire) => {
  for (let step = 1, requests = 1; step <= requests; step++) {
    const { server, client } = await onFakeServer();
    requests = 0;
    server.fate = () => {
      if (++requests !== step) return;
      for (const path of server.paths.reverse()) {
        const isEmpty = !server.paths.some((other) => other.startsWith(`${path}/`));
        if (isEmpty && server.ownerOf(path) === 0n) server.remove(path);
      }
    };
    await expect(acquire(client)).resolves.toBeDefined();
    // The fake clock stands still.
    await client.close({ timeoutMs: 0 });
  }
});

it.each(
  Object.entries({
    ...elections,
    'revocable mutex': (client: CuratorFramework) => {
      const mutex = new InterProcessMutex(client, '/lock');
      mutex.on('revoke', () => undefined);
      return mutex.acquire();
    },
  }),
)('a %s stores no host name', async (_, acquire) => {
  const { server, client } = await onFakeServer();
  await acquire(client);
  expect(server.paths.map((path) => server.dataOf(path))).toEqual(['', '']);
  await client.close({ timeoutMs: 0 });
});

it('a time-out names the present holder after the line has moved on', async () => {
  const run = await connected();
  const join = (data: string) => new InterProcessMutex(run.other, '/lock', { data }).acquire();
  const first = await run.performElsewhere(() => join('first'));
  await run.performElsewhere(() => {
    for (const data of ['second', 'third']) void join(data);
    run.other.clock.after(500, () => void first.release());
  });
  await run.runFor(100);
  const { result } = await timed(run, () =>
    new InterProcessSemaphoreMutex(run.client, '/lock').acquire({ timeoutMs: 1000 }),
  );
  expect(result).toMatchObject({ firstInLine: { data: 'second' } });
});

it('a wait for a leadership ends with its signal while the server is silent', async () => {
  const run = await connected({ faults: [{ direction: 'reply', message: 2, kind: 'half-open' }] });
  const { result, ms } = await timed(run, () => {
    const stop = new AbortController();
    run.client.clock.after(200, () => stop.abort('stop'));
    return new LeaderLatch(run.client, '/lock').start().leadership({ signal: stop.signal });
  });
  expect(result).toBe('stop');
  expect(ms).toBeLessThan(250);
});

it('the next selector leads when the client of the leader is closed, while its takeLeadership still runs', async () => {
  const run = await connected();
  await run.performElsewhere(() => lead(run.other));
  await run.performElsewhere(() => run.other.close());
  expect((await timed(run, () => lead(run.client))).ms).toBeLessThan(100);
});

it('a selector closes at once without a connection', async () => {
  const run = await connected();
  await run.performElsewhere(() => lead(run.other));
  const selector = await run.perform(() => new LeaderSelector(run.client, '/lock', { takeLeadership() {} }).start());
  await run.runFor(100);
  await disconnect(run);
  expect(await timed(run, () => selector.close())).toEqual({ result: undefined, ms: 0 });
});

it.each([
  [false, 'rejected'],
  [undefined, 'fulfilled'],
])('two multi locks in opposite orders, with inPathOrder %s: the first is %s', async (inPathOrder, status) => {
  const run = await connected();
  const use = (...paths: string[]) =>
    new InterProcessMultiLock(run.client, paths, { inPathOrder }).using(() => undefined, { timeoutMs: 400 });
  const [first] = await run.perform(() => Promise.allSettled([use('/a', '/b'), use('/b', '/a')]));
  expect(first.status).toBe(status);
});

it('a mutex reports an unknown znode once, however often it is acquired', async () => {
  const { client } = await onFakeServer();
  await client.create('/lock/readme', { parents: true });
  const errors: unknown[] = [];
  client.on('error', (error) => errors.push(error));
  const mutex = new InterProcessMutex(client, '/lock');
  for (let round = 0; round < 3; round++) await mutex.using(() => undefined);
  expect(errors).toMatchObject([{ code: 'UNKNOWN_CONTENDER' }]);
  await client.close();
});

it.each([
  [undefined, 55_000, 90_000],
  [2000, 1999, 2000],
])(
  'with operationTimeoutMs %s, a call without a connection fails between %d and %d ms',
  async (operationTimeoutMs, from, to) => {
    const { server, client } = await onFakeServer({ operationTimeoutMs });
    server.stop();
    await server.clock.settle();
    const errors: unknown[] = [];
    new DistributedAtomicLong(client, '/count').increment().catch((error: unknown) => errors.push(error));
    await server.clock.advance(from);
    expect(errors).toHaveLength(0);
    await server.clock.advance(to - from);
    expect(errors).toHaveLength(1);
    await Promise.all([client.close(), server.clock.advance(5000)]);
  },
);

it('a worker thread sees a transferred signal fire', async ({ onTestFinished }) => {
  const { client } = await onFakeServer();
  const held = await new InterProcessMutex(client, '/lock').acquire();
  const code = `const { parentPort } = require('node:worker_threads');
    parentPort.on('message', (signal) => {
      globalThis.signal = signal;
      signal.onabort = () => parentPort.postMessage('aborted');
      parentPort.postMessage('listening');
    });`;
  const worker = new Worker(code, { eval: true });
  onTestFinished(async () => void (await worker.terminate()));
  const signal = transferableAbortSignal(held.signal);
  worker.postMessage(signal, [signal]);
  await once(worker, 'message');
  const [message] = await Promise.all([once(worker, 'message'), held.release()]);
  expect(message).toEqual(['aborted']);
});

it('a lock inside withSession reports the end of that session as a loss', async () => {
  const { server, client } = await onFakeServer({ connectionStateErrorPolicy: 'session' });
  const held = await new Promise((resolve) => {
    const work = async (scope) => {
      resolve(await new InterProcessMutex(scope.client, '/lock').acquire());
      await once(scope.signal, 'abort');
    };
    client.withSession(work, { mode: 'FAIL' }).catch(String);
  });
  server.expire(client.sessionId);
  await server.clock.advance(5000);
  expect(held.signal.reason).toMatchObject({ reason: 'LOST' });
});
