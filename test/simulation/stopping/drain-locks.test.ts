/** In a drain, a lock goes only to running work. Calls that merely wait for it never begin. */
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
import { aborted, ifInterrupted, stage } from './drain.fixture.ts';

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

describe.each(Object.entries(LOCKS))('a drain, with %s,', { tags: ['long'] }, (_, withLock) => {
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

  it('starts no waiter, and grants the lock to the clean-up of a leader', async () => {
    const { seen, request, queueUp, lead, shutDown } = await service();
    const calls = queueUp();
    lead((signal) => aborted(signal).then(request));
    await shutDown();
    expect(seen).toEqual({ begun: 2, finished: 1 });
    expect(await Promise.all(calls)).toEqual(Array(10).fill('INTERRUPTED'));
  });

  it("grants the lock to a listener of a leader's signal", async () => {
    const { seen, request, lead, shutDown } = await service();
    lead((signal) => new Promise((resolve) => signal.addEventListener('abort', () => resolve(request()))));
    await shutDown();
    expect(seen).toEqual({ begun: 1, finished: 1 });
  });

  it('grants the lock to jobs that ask through a limiter, in the context of an earlier job', async () => {
    const { run, seen, request, shutDown } = await service();
    const jobs = new JobQueue(run.client, '/jobs', { partitions: 1 });
    await run.perform(() => jobs.addBulk([{ data: 1 }, { data: 2 }, { data: 3 }]));
    const waiting = [];
    const next = () => waiting[0]?.().then(() => waiting.shift() && next());
    jobs.work(() => new Promise((resolve) => waiting.push(() => request().then(resolve)) === 1 && next()), {
      concurrency: 3,
    });
    await shutDown();
    expect(seen).toEqual({ begun: 3, finished: 3 });
  });

  it('grants the lock to the holder of a handle', async () => {
    const { run, seen, request, shutDown } = await service();
    void new InterProcessMutex(run.client, '/outer').acquire().then(async (held) => {
      await aborted(held.signal).then(request);
      await held.release();
    });
    await shutDown();
    expect(seen).toEqual({ begun: 1, finished: 1 });
  });

  it('rejects waiters with ClientClosedError if it is that of a close', async () => {
    const { run, sleep, queueUp, lead } = await service();
    const calls = queueUp();
    lead((signal) => aborted(signal).then(() => sleep(1000)));
    await run.runFor(250);
    await run.perform(() => run.client.close());
    expect(await run.perform(() => Promise.all(calls))).toEqual(['INTERRUPTED', ...Array(9).fill('CLIENT_CLOSED')]);
  });

  it('ends at once if only waiters are left', async () => {
    const { run, seen, queueUp, shutDown } = await service();
    const calls = queueUp();
    expect(await shutDown()).toBeLessThan(100);
    expect(await run.perform(() => Promise.all(calls))).toEqual(['INTERRUPTED', ...Array(9).fill('CLIENT_CLOSED')]);
    expect(seen).toEqual({ begun: 1, finished: 0 });
  });

  it('starts no waiter behind a holder that ignores its signal', async () => {
    const { run, sleep, shutDown } = await service();
    let begun = 0;
    for (let count = 0; count < 10; count++) withLock(run.client, () => ++begun && sleep(700)).catch(() => undefined);
    await shutDown();
    await run.runFor(5000);
    expect(begun).toBe(1);
  });

  it('starts no waiter beside a job', async () => {
    const { run, sleep, seen, queueUp, shutDown } = await service();
    const jobs = new JobQueue(run.client, '/jobs', { partitions: 1 });
    await run.perform(() => jobs.add('a'));
    jobs.work(() => sleep(1700));
    queueUp();
    await shutDown();
    expect(seen).toEqual({ begun: 1, finished: 0 });
  });

  it('ends soon beside loops that ask again and again', async () => {
    const { run, sleep, seen, request, lead, shutDown } = await service();
    for (let count = 0; count < 5; count++)
      void (async () => {
        while (run.client.lifecycle !== 'STOPPED') await request().catch(() => undefined);
      })();
    lead((signal) => aborted(signal).then(() => sleep(100)));
    expect(await shutDown()).toBeLessThan(250);
    expect(seen).toEqual({ begun: 1, finished: 0 });
  });

  it('lets running work have a lock for which it waits behind another process', async () => {
    const { run, sleep, seen, request, lead, shutDown } = await service();
    await run.performElsewhere(async () => void withLock(run.other, () => sleep(1000)));
    await run.runFor(100);
    lead(request);
    await shutDown();
    expect(seen).toEqual({ begun: 1, finished: 1 });
  });

  it('fires the signal of a late lock before its time is up', async () => {
    const { run, lead, shutDown } = await service();
    lead((signal) => aborted(signal).then(() => withLock(run.client, (held) => aborted(held.signal))));
    expect(await shutDown({ timeoutMs: 4000 })).toBeCloseTo(3000, -2);
  });

  it('fires the signal of a late lock when the clean-up has ended that it might have served', async () => {
    const { run, sleep, lead, shutDown } = await service();
    lead(async (signal) => {
      await aborted(signal);
      withLock(run.client, (held) => aborted(held.signal)).catch(ifInterrupted);
      await sleep(200);
    });
    expect(await shutDown()).toBeLessThan(300);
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
    expect(ms).toBeLessThanOrEqual(250);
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
    expect(ms).toBeLessThanOrEqual(250);
  });

  it('lets a running callback have inner leases whose holders look at their signals late', async () => {
    let leases = 0;
    await drainCalls(({ request, sleep, client }) => {
      const item = (ms) =>
        new InterProcessSemaphoreV2(client, '/s', 3)
          .using((held) => sleep(ms).then(() => (leases += Number(Boolean(held.signal)))))
          .catch(ifInterrupted);
      void request('a', () => Promise.all([300, 400, 500, 100, 100, 100].map(item)));
    });
    expect(leases).toBe(6);
  });

  it('lets running callbacks take turns at an inner lock whose holders return', async () => {
    const { count } = await drainCalls(({ request, sleep }) => {
      for (const name of 'abc')
        void request(name, () => request('inner', ({ signal }) => signal && sleep(400)).catch(ifInterrupted));
    });
    expect(count).toBe(6);
  });
});

it('a drain lets no standby take the lock that another instance releases', async () => {
  const { run, sleep, drain } = await stage();
  await run.performElsewhere(async () => void new InterProcessMutex(run.other, '/master').using(() => sleep(600)));
  await run.runFor(50);
  const standby = new InterProcessMutex(run.client, '/master').acquire().catch(({ reason }) => reason);
  void new InterProcessMutex(run.client, '/w').using(() => sleep(1000));
  await run.runFor(50);
  expect([await drain(), await standby]).toEqual([1000, 'INTERRUPTED']);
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
  new InterProcessMutex(run.client, '/lock').using(({ signal }) => aborted(signal)).catch(ifInterrupted);
  void new InterProcessMutex(run.client, '/slow').using(() => sleep(2000));
  await run.runFor(100);
  const changed = ours.increment();
  for (let value = 0; value < 50; value++) await run.performElsewhere(() => theirs.forceSet(value));
  expect(run.childrenAt('/lock')).toHaveLength(2);
  await drain();
  expect(await changed).toMatchObject({ succeeded: true, postValue: 50 });
});

it('a holder can write under its lock and re-enter it after the signal of a drain, but not after a loss', async () => {
  const { run, drain } = await stage();
  const mutex = new InterProcessMutex(run.client, '/w');
  const write = (held, path) => held.transaction([held.op.create(path)]);
  const outcomes: string[] = [];
  const work = async (held) => {
    await aborted(held.signal);
    await write(held, '/saved');
    await mutex.using((again) => write(again, '/saved/again'), { owner: held });
    await run.client.delete(held.path);
    for (const call of [() => write(held, '/lost'), () => mutex.acquire({ owner: held })])
      outcomes.push((await Promise.allSettled([call()]))[0].status);
  };
  mutex.using(work).catch(ifInterrupted);
  await run.runFor(100);
  await drain();
  expect([outcomes, run.childrenAt('/saved')]).toEqual([['rejected', 'rejected'], ['again']]);
});
