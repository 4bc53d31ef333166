/** A drain starts no work behind a holder that it has cut short. Other waiters and clean-up code still get their locks. */
import { describe, expect, it } from 'vitest';
import { RetryNTimes } from 'zookeeper-client-ts';
import { workloadOf } from 'zookeeper-client-ts/internal';
import {
  DistributedAtomicInteger,
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessReadWriteLock,
  InterProcessSemaphoreMutex,
  InterProcessSemaphoreV2,
  JobQueue,
  LeaderSelector,
  lockManager,
} from 'zookeeper-recipes-ts';
import { aborted, stage } from './drain.fixture.ts';

const LOCKS = {
  'a mutex': (client, work) => new InterProcessMutex(client, '/w').using(work),
  'a write lock': (client, work) => new InterProcessReadWriteLock(client, '/w').writeLock.using(work),
  'a lease': (client, work) => new InterProcessSemaphoreV2(client, '/w', 1).using(work),
  'a semaphore mutex': (client, work) => new InterProcessSemaphoreMutex(client, '/w').using(work),
  'a multi lock': (client, work) => new InterProcessMultiLock(client, ['/w', '/x']).using(work),
  'a web lock': (client, work) => lockManager(client, '/w').request('a', work),
  'a list of names': (client, work) => lockManager(client, '/w').request(['a', 'b'], work),
  async 'a handle'(client, work) {
    await using held = await new InterProcessMutex(client, '/w').acquire();
    await work(held);
  },
};

describe.each(Object.entries(LOCKS))('a drain, with %s,', { tags: ['long'] }, (name, withLock) => {
  async function service() {
    const staged = await stage();
    const { run, sleep } = staged;
    const seen = { begun: 0, finished: 0 };
    const request = () =>
      withLock(run.client, async ({ signal }) => {
        seen.begun++;
        await Promise.race([sleep(600), aborted(signal)]);
        signal.throwIfAborted();
        seen.finished++;
      });
    /** Each resolves to why it has failed. */
    const queueUp = () => Array.from({ length: 10 }, () => request().catch(({ reason, code }) => reason ?? code));
    const lead = (work) =>
      new LeaderSelector(run.client, '/leader', { takeLeadership: (_, { signal }) => work(signal) }).start();
    async function shutDown(options = {}) {
      await run.runFor(250);
      const start = run.world.nowMs;
      await run.perform(() => run.client.drain(options).then(() => run.client.close()));
      expect([staged.errors, staged.warnings.filter((line) => line.includes('time is up'))]).toEqual([[], []]);
      return run.world.nowMs - start;
    }
    return { ...staged, seen, request, queueUp, lead, shutDown };
  }

  it.each([
    [{}, 0],
    [{ timeoutMs: 4000 }, 5],
  ])('starts no waiter after the signal, and grants the lock to clean-up code, with %o', async (options, before) => {
    const { seen, request, queueUp, lead, shutDown } = await service();
    const calls = queueUp();
    lead((signal) => aborted(signal).then(request));
    await shutDown(options);
    expect(seen).toEqual({ begun: before + 2, finished: before + 1 });
    expect((await Promise.all(calls)).filter(Boolean)).toEqual(Array(10 - before).fill('INTERRUPTED'));
  });

  it('ends at once if only waiters are left', async () => {
    const { run, seen, queueUp, shutDown } = await service();
    const calls = queueUp();
    expect(await shutDown()).toBeLessThan(100);
    expect(await run.perform(() => Promise.all(calls))).toEqual(['INTERRUPTED', ...Array(9).fill('CLIENT_CLOSED')]);
    expect(seen).toEqual({ begun: 1, finished: 0 });
  });

  // The next waiter of a semaphore needs more round trips than the release, so the drain is over by then.
  const handsOverInTime = !/lease|semaphore/.test(name);
  /** Nothing shows how the holder of a handle has ended. */
  const hasCallback = name !== 'a handle';

  /** Ten calls wait when the drain begins, and `work` starts no earlier. */
  async function drainWaiters(work, options = {}) {
    const { run, sleep, shutDown } = await service();
    const seen = { begun: 0, finished: 0 };
    const drainBegins = sleep(250);
    const call = async (held) => {
      seen.begun++;
      await drainBegins.then(() => work({ held, sleep, client: run.client }));
      seen.finished++;
    };
    for (let count = 0; count < 10; count++) withLock(run.client, call).catch(() => undefined);
    const ms = await shutDown(options);
    await run.runFor(5000);
    return { ...seen, ms };
  }
  const takeInner = (client) => new InterProcessMutex(client, '/inner').using(() => undefined);

  it.each([
    ['take no signal', ({ sleep }) => sleep(20), true],
    ['take an inner lock', ({ sleep, client }) => sleep(20).then(() => takeInner(client)), true],
    ['take their signals, and return', ({ sleep, held }) => held.signal && sleep(20), hasCallback],
  ])('runs the waiters behind holders that %s', async (_, work, goesOn) => {
    const count = handsOverInTime && goesOn ? 10 : 1;
    expect(await drainWaiters(work)).toMatchObject({ begun: count, finished: count });
  });

  it('starts waiters for a second, and lets the last one finish with its inner lock', async () => {
    const count = handsOverInTime ? 3 : 1;
    const work = ({ sleep, client }) => sleep(700).then(() => takeInner(client));
    expect(await drainWaiters(work)).toMatchObject({ begun: count, finished: count });
  });

  it('waits for a long callback that it has let begin, also with an inner lock', async () => {
    let calls = 0;
    const work = ({ sleep, client }) => (calls++ ? sleep(9000).then(() => takeInner(client)) : sleep(20));
    const count = handsOverInTime ? 2 : 1;
    expect(await drainWaiters(work)).toMatchObject({ begun: count, finished: count });
  });

  it('starts no waiter once the signals of a deadline have fired', async () => {
    const { begun, finished } = await drainWaiters(({ sleep }) => sleep(2200), { timeoutMs: 8000 });
    expect([begun, finished]).toEqual(handsOverInTime ? [3, 3] : [1, 1]);
  });

  it('starts no waiter behind a holder that has heard the signal of a deadline, although older work runs', async () => {
    const { sleep, seen, lead, run, shutDown } = await service();
    lead((signal) => aborted(signal).then(() => sleep(1800)));
    for (let count = 0; count < 10; count++)
      withLock(run.client, async ({ signal }) => {
        seen.begun += Number(!signal.aborted);
        await sleep(900);
        seen.finished++;
      }).catch(() => undefined);
    await shutDown({ timeoutMs: 8000 });
    expect(seen).toEqual({ begun: 7, finished: 7 });
  });

  it('interrupts one more holder behind one that returns at its signal', async () => {
    const { begun, finished, ms } = await drainWaiters(({ held: { signal } }) => signal.aborted || aborted(signal));
    expect([begun, finished]).toEqual(Array(2).fill(handsOverInTime && hasCallback ? 2 : 1));
    expect(ms).toBeLessThan(1200);
  });

  it('starts no waiter whose grant comes while the client closes', async () => {
    const { begun, finished } = await drainWaiters(({ sleep }) => sleep(hasCallback ? 1300 : 900));
    expect(begun).toBe(finished);
  });

  it('lets the waiters finish that begin while a job runs', async () => {
    const { run, sleep, seen, queueUp, shutDown } = await service();
    const jobs = new JobQueue(run.client, '/jobs', { partitions: 1 });
    await run.perform(() => jobs.add('a'));
    jobs.work(() => sleep(1700));
    queueUp();
    await shutDown();
    expect(seen).toEqual({ begun: 4, finished: 3 });
  });

  it('cuts off no further round of loops that ask again and again', async () => {
    const { run, sleep, seen, request, lead, shutDown } = await service();
    for (let count = 0; count < 5; count++)
      void (async () => {
        while (run.client.lifecycle !== 'STOPPED') await request().catch(() => undefined);
      })();
    lead((signal) => aborted(signal).then(() => sleep(100)));
    expect(await shutDown()).toBeLessThan(750);
    expect(seen).toEqual({ begun: 2, finished: 1 });
  });

  it('lets running work have a lock for which it waits behind another process', async () => {
    const { run, sleep, seen, request, lead, shutDown } = await service();
    await run.performElsewhere(async () => void withLock(run.other, () => sleep(1000)));
    await run.runFor(100);
    lead(request);
    await shutDown();
    expect(seen).toEqual({ begun: 1, finished: 1 });
  });

  it('ends work without an error that waits behind an interrupted holder', async () => {
    const { seen, request, queueUp, lead, shutDown } = await service();
    queueUp();
    lead(request);
    expect(await shutDown()).toBeLessThan(250);
    expect(seen.begun).toBe(1);
  });

  it('fires the signal of a late lock before its time is up', async () => {
    const { run, lead, shutDown } = await service();
    lead((signal) => aborted(signal).then(() => withLock(run.client, (held) => aborted(held.signal))));
    expect(await shutDown()).toBeCloseTo(3000, -2);
  });

  it('fires the signal of a late lock a second after the clean-up that it might have served', async () => {
    const { run, sleep, lead, shutDown } = await service();
    lead(async (signal) => {
      await aborted(signal);
      void withLock(run.client, (held) => aborted(held.signal));
      await sleep(200);
    });
    expect(await shutDown()).toBeLessThan(1300);
  });

  it('lets running callbacks take turns at an inner lock whose holders ignore their signals', async () => {
    const { run, sleep, shutDown } = await service();
    const credit = () => withLock(run.client, () => sleep(400));
    const calls = ['a', 'b', 'c', 'd'].map((name) => lockManager(run.client, '/accounts').request(name, credit));
    const ends = Promise.allSettled(calls);
    await shutDown();
    expect((await ends).map(({ status }) => status)).toEqual(Array(4).fill('fulfilled'));
  });

  it('starts no waiter if the deadline nears while another resource closes, which can still lock', async () => {
    const { run, seen, request, queueUp } = await service();
    const calls = queueUp();
    await run.runFor(250);
    await run.perform(async () => {
      workloadOf(run.client).stopTaking(4000);
      await Promise.all(calls);
      await request();
    });
    expect(seen).toEqual({ begun: 7, finished: 6 });
  });

  it('serves the calls that a resource awaits behind a holder that looks at its signal late', async () => {
    const { run, sleep } = await service();
    const first = withLock(run.client, (held) => sleep(3500).then(() => held.signal.aborted));
    await run.runFor(100);
    const calls = [first, withLock(run.client, () => sleep(50)), withLock(run.client, () => sleep(50))];
    const ends = await run.perform(() => {
      workloadOf(run.client).stopTaking(4000);
      return Promise.allSettled(calls);
    });
    expect(ends.map(({ status }) => status)).toEqual(Array(3).fill('fulfilled'));
  });

  it('grants the lock again when it is over', async () => {
    const { run, seen, request, drain } = await service();
    await drain();
    await run.perform(request);
    expect(seen.finished).toBe(1);
  });
});

describe('a drain, with several locks,', () => {
  async function drainCalls(start) {
    const { run, sleep, warnings, drain } = await stage();
    const seen = { begun: 0, finished: 0 };
    const request = (name, work) =>
      lockManager(run.client, '/w').request(name, async (lock) => {
        seen.begun++;
        await work(lock);
        seen.finished++;
      });
    start({ request, sleep, client: run.client });
    await run.runFor(250);
    const ms = await drain();
    await run.perform(() => run.client.close());
    expect([seen.finished, warnings.filter((line) => line.includes('time is up'))]).toEqual([seen.begun, []]);
    return { count: seen.begun, ms };
  }

  it('ends loops that keep each other busy, and cuts off none of their rounds', async () => {
    const { ms } = await drainCalls(({ request, sleep }) => {
      const loop = (ms) =>
        request(String(ms), () => sleep(ms)).then(
          () => loop(ms),
          () => undefined,
        );
      for (const ms of [70, 110, 130]) void loop(ms);
    });
    expect(ms).toBeLessThanOrEqual(1500);
  });

  it('interrupts only one more holder of each, although they clean up at different speeds', async () => {
    const { count } = await drainCalls(({ request, sleep }) => {
      for (let call = 0; call < 10; call++) {
        const work = ({ signal }) => aborted(signal).then(() => sleep(call % 2 ? 50 : 300));
        request(String(call % 2), work).catch(() => undefined);
      }
    });
    expect(count).toBe(4);
  });

  it.each([0, 3, 6, 9, 12])('lets no call that it has held back keep an inner lock, %i ms later', async (shiftMs) => {
    const { ms } = await drainCalls(({ sleep, client }) => {
      const using = (path, work) => new InterProcessMutex(client, path).using(work).catch(() => 'refused');
      void (async () => {
        await sleep(shiftMs);
        while ((await using('/b', () => sleep(10))) !== 'refused') await sleep(5);
      })();
      for (let call = 0; call < 30; call++) void using('/a', () => sleep(60).then(() => using('/b', () => sleep(10))));
    });
    expect(ms).toBeLessThanOrEqual(1500);
  });

  it('gives a loop no lock again after the last signal', async () => {
    const { ms } = await drainCalls(({ request, sleep }) => {
      const loop = (name, work) =>
        request(name, work).then(
          () => loop(name, work),
          () => undefined,
        );
      void loop('a', ({ signal }) => aborted(signal).then(() => sleep(50)));
      void loop('b', () => sleep(400));
    });
    expect(ms).toBeLessThanOrEqual(1750);
  });

  it('lets a running callback have inner leases whose holders look at their signals late', async () => {
    let leases = 0;
    await drainCalls(({ request, sleep, client }) => {
      const item = (ms) =>
        new InterProcessSemaphoreV2(client, '/s', 3).using((held) =>
          sleep(ms).then(() => (leases += Number(Boolean(held.signal)))),
        );
      void request('a', () => Promise.all([300, 400, 500, 100, 100, 100].map(item)));
    });
    expect(leases).toBe(6);
  });

  it('lets running callbacks take turns at an inner lock whose holders return', async () => {
    const { count } = await drainCalls(({ request, sleep }) => {
      for (const name of 'abc') void request(name, () => request('inner', ({ signal }) => signal && sleep(400)));
    });
    expect(count).toBe(6);
  });
});

describe.each([
  ['a read-write lock', (client, mode, work) => new InterProcessReadWriteLock(client, '/w')[`${mode}Lock`].using(work)],
  [
    'a web lock',
    (client, mode, work) =>
      lockManager(client, '/w').request('a', { mode: mode === 'read' ? 'shared' : 'exclusive' }, work),
  ],
])('a drain, with eleven readers behind a writer of %s,', (_, withLock) => {
  it.each([
    ['runs all if the writer took no signal', false, (_, sleep) => sleep(2000), { begun: 11, interrupted: 0 }],
    [
      'interrupts only one if it returns at its signal',
      true,
      (held, sleep) =>
        sleep(10)
          .then(() => aborted(held.signal))
          .then(() => 'interrupted'),
      { begun: 1, interrupted: 1 },
    ],
  ])('%s', async (_, listens, read, expected) => {
    const { run, sleep, warnings, drain } = await stage();
    const seen = { begun: 0, interrupted: 0 };
    void withLock(run.client, 'write', (held) => (listens ? aborted(held.signal) : sleep(500)));
    await run.runFor(100);
    const reads = Array.from({ length: 11 }, () =>
      withLock(run.client, 'read', async (held) => {
        seen.begun++;
        if ((await read(held, sleep)) === 'interrupted') seen.interrupted++;
      }),
    );
    const settled = Promise.allSettled(reads);
    await run.runFor(250);
    await drain();
    await run.perform(() => run.client.close().then(() => settled));
    expect([seen, warnings.filter((line) => line.includes('time is up'))]).toEqual([expected, []]);
  });
});

it('a drain waits no longer than for a job for a holder that it has let begin', async () => {
  const { run, sleep, warnings, drain } = await stage();
  for (const ms of [300, 60_000]) new InterProcessMutex(run.client, '/w').using(() => sleep(ms)).catch(() => undefined);
  await run.runFor(100);
  expect(await drain()).toBeCloseTo(25_000, -2);
  expect(warnings.filter((line) => line.includes('time is up'))).toHaveLength(1);
});

it('a drain cuts off no callback that begins beside a long one that it has let begin', async () => {
  const { run, sleep, drain } = await stage();
  const seen = { begun: 0, finished: 0 };
  for (const ms of [300, 5000]) void new InterProcessMutex(run.client, '/w').using(() => sleep(ms));
  const work = () => {
    seen.begun++;
    return sleep(600).then(() => seen.finished++);
  };
  void (async () => {
    for (let name = 0; run.client.lifecycle !== 'STOPPED'; name++) {
      await sleep(400);
      new InterProcessMutex(run.client, `/new${name}`).using(work).catch(() => undefined);
    }
  })();
  await run.runFor(100);
  expect(await drain()).toBeLessThan(6000);
  expect([seen.begun > 10, seen.finished]).toEqual([true, seen.begun]);
  await run.perform(() => run.client.close());
});

it('a drain lets no standby take the lock that another instance releases', async () => {
  const { run, sleep, drain } = await stage();
  await run.performElsewhere(async () => void new InterProcessMutex(run.other, '/master').using(() => sleep(600)));
  await run.runFor(50);
  const standby = new InterProcessMutex(run.client, '/master').acquire().catch(({ reason }) => reason);
  for (const ms of [300, 600]) void new InterProcessMutex(run.client, '/w').using(() => sleep(ms));
  await run.runFor(50);
  expect(await drain()).toBeLessThanOrEqual(1000);
  expect(await standby).toBe('INTERRUPTED');
});

it('a drain waits for no hand-over in an outage', async () => {
  const { run, sleep, drain } = await stage();
  for (let count = 0; count < 2; count++)
    new InterProcessMutex(run.client, '/w').using(() => sleep(5000)).catch(() => undefined);
  await run.runFor(100);
  run.world.network.partition(['c1'], ['s1']);
  await run.runFor(4650);
  expect(await drain({ timeoutMs: 25_000 })).toBeLessThanOrEqual(500);
});

it('a drain fails no change of an atomic value that waits for its lock', async () => {
  const { run, sleep, drain } = await stage();
  const options = { retry: new RetryNTimes(0, 0), promotedToLock: { path: '/lock', timeoutMs: 60_000 } };
  const [ours, theirs] = [run.client, run.other].map((client) => new DistributedAtomicInteger(client, '/n', options));
  await run.perform(() => ours.increment());
  void new InterProcessMutex(run.client, '/lock').using(({ signal }) => aborted(signal));
  void new InterProcessMutex(run.client, '/slow').using(() => sleep(2000));
  await run.runFor(100);
  const changed = ours.increment();
  for (let value = 0; value < 50; value++) await run.performElsewhere(() => theirs.forceSet(value));
  expect(run.childrenAt('/lock')).toHaveLength(2);
  await drain();
  expect(await changed).toMatchObject({ succeeded: true, postValue: 50 });
});
