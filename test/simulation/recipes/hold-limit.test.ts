/** `maxHoldMs` on each kind of lock, and the result of work that its signal cuts short. */
import { NEVER } from 'rxjs';
import { describe, expect, it } from 'vitest';
import {
  DistributedBarrier,
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  InterProcessSemaphoreV2,
  JobQueue,
  lockManager,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

const LIMIT = { maxHoldMs: 1_000 };
const TOO_LONG = { code: 'OWNERSHIP_LOST', reason: 'HELD_TOO_LONG' };

const LOCKS = {
  mutex: (client) => new InterProcessMutex(client, '/l'),
  'write lock': (client) => new InterProcessReadWriteLock(client, '/l').writeLock,
  semaphore: (client) => new InterProcessSemaphoreV2(client, '/l', 1),
  'semaphore mutex': (client) => new InterProcessSemaphoreMutex(client, '/l'),
  'multi lock': (client) => new InterProcessMultiLock(client, ['/k', '/l']),
};

const HOLDERS = {
  request: (client, work, options = {}) => lockManager(client, '/').request('l', options, work),
  list: (client, work, options = {}) => lockManager(client, '/').request(['k', 'l'], options, work),
  ...Object.fromEntries(
    Object.entries(LOCKS).map(([name, make]) => [name, (client, work, options) => make(client).using(work, options)]),
  ),
};

const untilAborted = ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve));

async function start() {
  const run = await connected();
  const { clock } = run.client;
  return { run, clock, sleep: (ms) => new Promise<void>((resolve) => clock.after(ms, resolve)) };
}

describe.each(Object.entries(HOLDERS))('the callback of a %s', (_, hold) => {
  it('gets its signal that long after the grant, and keeps the lock until it has ended', async () => {
    const { run, clock, sleep } = await start();
    const log: string[] = [];
    const work = async (lock) => {
      const grantedAt = clock.now();
      void hold(run.client, () => log.push('next'));
      await untilAborted(lock);
      log.push(`signal after ${Math.round((clock.now() - grantedAt) / 100) * 100}`);
      await sleep(10_000);
      log.push('returned');
    };
    await run.perform(() => void hold(run.client, () => sleep(3_000)));
    await run.runFor(100);
    await expect(run.perform(() => hold(run.client, work, LIMIT))).rejects.toMatchObject(TOO_LONG);
    await run.runFor(100);
    expect(log).toEqual(['signal after 1000', 'returned', 'next']);
  });

  it('gives its result if it ends in time, and leaves no timer', async () => {
    const { run } = await start();
    const { timers } = run;
    expect(await run.perform(() => hold(run.client, ({ signal }) => signal.aborted, { maxHoldMs: 1e9 }))).toBe(false);
    await run.runFor(5_000);
    expect(run.timers).toBe(timers);
  });

  it('gives its result after the limit if it has never read the signal', async () => {
    const { run, sleep } = await start();
    expect(await run.perform(() => hold(run.client, () => sleep(2_000).then(() => 'all'), LIMIT))).toBe('all');
  });

  it('keeps its own error, and its Observable is ended', async () => {
    const { run } = await start();
    const failing = (lock) => untilAborted(lock).then(() => Promise.reject('failed'));
    await expect(run.perform(() => hold(run.client, failing, LIMIT))).rejects.toBe('failed');
    await expect(run.perform(() => hold(run.client, () => NEVER, LIMIT))).rejects.toMatchObject(TOO_LONG);
  });

  it('never runs with a limit that is no time', async () => {
    const { run } = await start();
    for (const maxHoldMs of [0, -1, Number.NaN, '5', null])
      await expect(run.perform(() => hold(run.client, expect.unreachable, { maxHoldMs }))).rejects.toMatchObject({
        argument: 'maxHoldMs',
      });
  });
});

const ENDS = {
  'an outage': (run) => {
    run.wire.refuses = true;
    run.wire.breakAll();
  },
  'a drain': (run) => void run.client.drain({ timeoutMs: 70_000 }),
  'a close': (run) => void run.client.close({ timeoutMs: 70_000 }),
};

describe.each(Object.entries(HOLDERS))('a %s without a limit', (_, hold) => {
  it.each(Object.entries(ENDS))('gives no result of work that %s has stopped', async (_, end) => {
    const { run } = await start();
    const work = (lock) => {
      run.client.clock.after(100, () => end(run));
      return untilAborted(lock);
    };
    await expect(run.perform(() => hold(run.client, work))).rejects.toMatchObject({ code: 'OWNERSHIP_LOST' });
  });

  it.each(Object.entries(ENDS))('gives the result of work that ignores its signal in %s', async (_, end) => {
    const { run, sleep } = await start();
    const work = async (lock) => {
      expect([lock.isHeld?.() ?? true, JSON.stringify(lock)]).toEqual([true, expect.stringContaining('token')]);
      await new InterProcessMutex(run.client, '/inner').using(() => undefined);
      run.client.clock.after(100, () => end(run));
      return await sleep(69_000).then(() => 'all');
    };
    expect(await run.perform(() => hold(run.client, work))).toBe('all');
  });
});

describe.each(Object.entries(LOCKS))('the handle of a %s', (_, make) => {
  it.each(['acquire', 'tryAcquire'])('from %s ends at the limit, and is taken until its release', async (method) => {
    const { run } = await start();
    const held = await run.perform(() => make(run.client)[method](LIMIT));
    const isFree = () => run.performElsewhere(async () => (await make(run.other).tryAcquire()) !== undefined);
    await run.runFor(900);
    expect(held.isHeld()).toBe(true);
    await run.runFor(200);
    expect([held.signal.reason, await isFree()]).toMatchObject([TOO_LONG, false]);
    await run.perform(() => held.release());
    expect(await isFree()).toBe(true);
  });
});

it('limits all leases of acquireMany, a reader, and a request with ifAvailable', async () => {
  const { run } = await start();
  const { client } = run;
  const { parts } = await run.perform(() => new InterProcessSemaphoreV2(client, '/s', 2).acquireMany(2, LIMIT));
  const reader = await run.perform(() => new InterProcessReadWriteLock(client, '/r').readLock.acquire(LIMIT));
  const request = () => lockManager(client, '/').request('l', { ...LIMIT, ifAvailable: true }, untilAborted);
  await expect(run.perform(request)).rejects.toMatchObject(TOO_LONG);
  expect([...parts, reader].map(({ signal }) => signal.reason)).toMatchObject([TOO_LONG, TOO_LONG, TOO_LONG]);
});

describe.each(['mutex', 'multi lock'])('a call that re-enters a %s', (name) => {
  it("ends at its owner's limit, and is refused after that", async () => {
    const { run } = await start();
    const lock = LOCKS[name](run.client);
    const owner = await run.perform(() => lock.acquire(LIMIT));
    const askedAt = run.client.clock.now();
    const inner = () => lock.using(untilAborted, { owner, maxHoldMs: 60_000 });
    await expect(run.perform(inner)).rejects.toMatchObject(TOO_LONG);
    expect(run.client.clock.now() - askedAt).toBeLessThan(1_100);
    await expect(run.perform(() => lock.acquire({ owner }))).rejects.toMatchObject(TOO_LONG);
  });

  it('limits only its own handle', async () => {
    const { run } = await start();
    const lock = LOCKS[name](run.client);
    const owner = await run.perform(() => lock.acquire());
    await expect(run.perform(() => lock.using(untilAborted, { owner, ...LIMIT }))).rejects.toMatchObject(TOO_LONG);
    expect(owner.isHeld()).toBe(true);
  });
});

it("ends a downgraded reader at its writer's limit", async () => {
  const { run } = await start();
  const { readLock, writeLock } = new InterProcessReadWriteLock(run.client, '/l');
  const owner = await run.perform(() => writeLock.acquire(LIMIT));
  await run.runFor(500);
  const reader = await run.perform(() => readLock.acquire({ owner }));
  await run.perform(() => owner.release());
  expect(reader.isHeld()).toBe(true);
  await run.runFor(550);
  expect(reader.signal.reason).toMatchObject(TOO_LONG);
});

it('says in the error and in the log that the lock is still held', async () => {
  const lines: string[] = [];
  const note = (...parts: unknown[]) => void lines.push(parts.filter((part) => typeof part === 'string').join());
  const run = await connected({ logger: { debug() {}, info() {}, warn: note, error: note } });
  const request = () => HOLDERS.request(run.client, untilAborted, LIMIT);
  await expect(run.perform(request)).rejects.toThrow(/^\/l\/\S+ is held past maxHoldMs$/);
  expect(lines).toEqual([expect.stringMatching(/holds lock \/l \(token \d+\) past maxHoldMs/)]);
});

it('is refused by lockManager itself', async () => {
  const { run } = await start();
  expect(() => Reflect.apply(lockManager, undefined, [run.client, '/l', LIMIT])).toThrow('request(name, { maxHoldMs }');
});

it('ends a mutex that the holder of a semaphore mutex has entered', async () => {
  const { run } = await start();
  const owner = await run.perform(() => LOCKS['semaphore mutex'](run.client).acquire(LIMIT));
  await expect(run.perform(() => HOLDERS.mutex(run.client, untilAborted, { owner }))).rejects.toMatchObject(TOO_LONG);
});

it('gives the result of work that has released its lock itself', async () => {
  const { run } = await start();
  const work = (held) => held.release().then(() => held.signal.aborted);
  expect(await run.perform(() => HOLDERS.mutex(run.client, work, LIMIT))).toBe(true);
});

it.each(Object.entries(LOCKS))('the release of a %s in a close is no read of its signal', async (_, make) => {
  const { run, sleep } = await start();
  const work = async (held) => {
    void run.client.close();
    await sleep(500);
    await held.release();
    return 'all';
  };
  expect(await run.perform(() => make(run.client).using(work))).toBe('all');
});

it('lets a close wait for the release of a handle that is past its limit', async () => {
  const { run, sleep } = await start();
  const held = await run.perform(() => LOCKS.mutex(run.client).acquire(LIMIT));
  await run.runFor(1_500);
  const znodes = await run.perform(async () => {
    const closed = run.client.close();
    await sleep(500);
    const znodes = run.childrenAt('/l');
    await Promise.all([held.release(), closed]);
    return znodes;
  });
  expect(znodes).toHaveLength(1);
});

it('fails the attempt of a job whose work it has cut short', async () => {
  const { run } = await start();
  const result = run.perform(async () => {
    const queue = new JobQueue(run.client, '/jobs');
    queue.on('error', () => undefined);
    queue.work(() => HOLDERS.request(run.client, untilAborted, LIMIT), { attempts: 1 });
    return await (await queue.add(1)).result();
  });
  await expect(result).rejects.toThrow('maxHoldMs');
});

it("is refused where it would limit nothing: by a barrier, and by a multi lock of a program's own locks", async () => {
  const { run } = await start();
  const own = { path: '/own', acquire: expect.unreachable, tryAcquire: expect.unreachable };
  for (const call of [
    () => new InterProcessMultiLock(run.client, [own]).acquire(LIMIT),
    () => new DistributedBarrier(run.client, '/b').waitOnBarrier(LIMIT),
  ])
    await expect(run.perform(call)).rejects.toMatchObject({ argument: 'maxHoldMs' });
});
