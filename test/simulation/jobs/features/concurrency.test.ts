/** Changing the concurrency of a running worker. */
import { expect, it } from 'vitest';
import { DistributedQueue, type WorkerHandle } from 'zookeeper-recipes-ts';
import { numbers } from '../../../support/recipes/queue.fixture.ts';
import { NO_JOBS } from '../jobs.fixture.ts';
import { invalid, withFeatures } from './features.fixture.ts';

async function withWorker(concurrency: number, hasOffers?: boolean) {
  const world = await withFeatures({ partitions: 4 }, { hasOffers });
  const { run, jobs, soon } = world;
  const finishers: (() => void)[] = [];
  const worker = await run.perform(() =>
    jobs.work(() => new Promise<void>((resolve) => finishers.push(resolve)), { concurrency }),
  );
  const act = async (work: () => unknown) => {
    await run.perform(() => void work());
    await soon();
    return finishers.length;
  };
  await soon();
  return {
    ...world,
    worker,
    finishers,
    /** These two resolve to how many jobs run afterwards. */
    set: (value: number) => act(() => (worker.concurrency = value)),
    finishSome: (count: number) => act(() => finishers.splice(0, count).map((finish) => finish())),
  };
}

it.each([true, false])(
  'a higher concurrency starts jobs at once, a lower one as jobs end (offers: %s)',
  async (has) => {
    const { worker, addEach, set, finishSome, counts } = await withWorker(1, has);
    await addEach(numbers(100));
    expect([worker.concurrency, await set(40), worker.concurrency]).toEqual([1, 40, 40]);
    expect([await set(2), await finishSome(37), await finishSome(2), await set(5)]).toEqual([40, 3, 2, 5]);
    expect(await counts()).toEqual({ ...NO_JOBS, done: 39, running: 5, waiting: 56 });
  },
);

it('an idle worker that is lowered leaves the other jobs to other workers', async () => {
  const { run, addEach, set, serveElsewhere, finishers, counts } = await withWorker(20);
  await set(1);
  await addEach(numbers(10));
  await serveElsewhere();
  await run.runFor(2_000);
  expect([finishers.length, await counts()]).toEqual([1, { ...NO_JOBS, running: 1, done: 9 }]);
});

it('the new concurrency holds in the next session', async () => {
  const { run, addEach, set, finishSome, finishers } = await withWorker(1);
  await addEach(numbers(10));
  run.world.network.block('c1', 's1');
  await run.runFor(30_000);
  await set(3);
  await finishSome(1);
  run.world.network.heal();
  await run.runFor(30_000);
  expect(finishers).toHaveLength(3);
});

it('a handler may raise it, and closing then waits for all jobs', async () => {
  const { run, jobs, addEach, sleep, counts } = await withFeatures();
  await addEach(numbers(10));
  const worker: WorkerHandle = jobs.work(() => {
    worker.concurrency = 4;
    return sleep(1_000);
  });
  await run.runFor(500);
  await run.perform(() => worker.close());
  worker.concurrency = 8;
  await run.runFor(500);
  expect(await counts()).toEqual({ ...NO_JOBS, done: 4, waiting: 6 });
});

it('a value that the option would refuse throws, and changes nothing', async () => {
  const { worker } = await withWorker(2);
  for (const value of [0, 1.5, 10_001, Number.NaN, '5', undefined])
    expect(() => Object.assign(worker, { concurrency: value })).toThrow(
      expect.objectContaining(invalid('concurrency')),
    );
  expect(worker.concurrency).toBe(2);
});

it('the handle of onMessage refuses a change, and says what to do', async () => {
  const { run } = await withFeatures();
  const consumer = new DistributedQueue<string>(run.client, '/queue').onMessage(() => undefined, { concurrency: 2 });
  expect(() => Object.assign(consumer, { concurrency: 5 })).toThrow(/concurrency: .* call onMessage again/);
  expect(consumer).toHaveProperty('concurrency', 2);
});

it('a lowered concurrency also counts the calls that go on after their session has ended', async () => {
  const { run, addEach, set, finishers } = await withWorker(5);
  await set(2);
  await addEach(numbers(10));
  run.world.network.block('c1', 's1');
  await run.runFor(30_000);
  run.world.network.heal();
  await run.runFor(30_000);
  expect(finishers).toHaveLength(2);
});
