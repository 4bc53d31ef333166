/** A drain starts no work under a lock that it is about to interrupt, and clean-up code still gets its locks. */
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

describe.each(Object.entries(LOCKS))('a drain, with %s,', (_, withLock) => {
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

  it('grants the lock again when it is over', async () => {
    const { run, seen, request, drain } = await service();
    await drain();
    await run.perform(request);
    expect(seen.finished).toBe(1);
  });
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
