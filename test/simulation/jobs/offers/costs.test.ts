/** What a job costs where the servers make offers. Its producer and the maintenance count too. */
// @module-tag long
import { expect, it } from 'vitest';
import { withFleet } from './fleet.fixture.ts';

const FLEETS = [1, 3].flatMap((servers) => [5, 200].map((workers) => ({ workers, servers })));
/** 20 jobs a second. */
const GAP_MS = 50;

it.each(FLEETS)('a job costs at most 10 replies and events: %j', async (options) => {
  const { world, workers, producer, add, load, costOf } = await withFleet(options);
  const jobMsAt = (busy: number) => busy * options.workers * GAP_MS;
  const costs = {
    '10 % busy': await costOf(() => load(200, GAP_MS, jobMsAt(0.1))),
    '70 % busy': await costOf(() => load(400, GAP_MS, jobMsAt(0.7))),
    'after a quiet time': await costOf(async () => {
      await world.runFor(20_000);
      for (let count = 0; count < 20; count++) add(35);
    }),
    'one job a second': await costOf(() => load(60, 1000, 500)),
  };
  console.log(JSON.stringify({ ...options, ...costs }));
  for (const [shape, cost] of Object.entries(costs)) expect(cost, shape).toBeLessThanOrEqual(10);
  expect([producer, ...workers].flatMap(({ errors }) => errors)).toEqual([]);
});

it.each([5, 50])(
  'with %i workers, a job in a stream of delayed ones costs at most 23 replies and events',
  async (count) => {
    const { add, load, costOf } = await withFleet({ workers: count });
    const jobMs = 0.1 * count * GAP_MS;
    const delaySome = (index: number) => index % 9 === 0 && add(jobMs, { delayMs: 1_000 });
    const costs = {
      'all by 1 s': await costOf(() => load(400, GAP_MS, jobMs, undefined, { delayMs: 1_000 })),
      'all by 10 ms': await costOf(() => load(400, GAP_MS, jobMs, undefined, { delayMs: 10 })),
      'one in ten': await costOf(() => load(360, GAP_MS, jobMs, delaySome)),
    };
    // Each worker hears of a job that comes alone.
    const seldom = await costOf(() => load(60, 1_000, 500, undefined, { delayMs: 1_000 }));
    console.log(JSON.stringify({ workers: count, ...costs, seldom }));
    for (const [shape, cost] of Object.entries(costs))
      expect(cost, shape).toBeLessThanOrEqual(shape === 'one in ten' ? 12 : 23);
  },
);

it.each([
  [5, 80],
  [50, 300],
])('the replacement of one of %i workers costs at most %i replies and events', async (count, most) => {
  const { world, workers, newWorker, costOf } = await withFleet({ workers: count });
  const cost = await costOf(async () => {
    for (const { stop } of workers.slice(0, 5)) {
      workers.push(newWorker());
      await world.runFor(2_000);
      void stop();
      await world.runFor(2_000);
    }
  });
  console.log(JSON.stringify({ workers: count, replacement: cost / 5 }));
  expect(cost / 5).toBeLessThanOrEqual(most);
  expect(workers.flatMap(({ errors }) => errors)).toEqual([]);
});

it('while one of 50 workers is replaced every 300 ms, a job costs only its share of that more', async () => {
  const { workers, newWorker, load, costOf } = await withFleet({ workers: 50 });
  const jobsPerWorker = 15;
  const replaceSome = (index: number) => {
    if (index % jobsPerWorker === 0) void workers[index / jobsPerWorker]?.stop();
    else if (index % jobsPerWorker === 1) workers.push(newWorker());
  };
  const cost = await costOf(() => load(600, 20, 5, replaceSome));
  console.log(JSON.stringify({ 'in a quick deployment': cost }));
  expect(cost).toBeLessThanOrEqual(7 + 300 / jobsPerWorker);
});

it.each([5, 200])('a job of a backlog costs %i workers at most 4 replies and events', async (workers) => {
  const { add, costOf } = await withFleet({ workers });
  const fill = async () => Array.from({ length: 200 + 10 * workers }, (_, index) => add(20 + ((index * 13) % 31)));
  expect(await costOf(fill)).toBeLessThanOrEqual(4);
});

it('a job passes 199 frozen workers within 2 s', async () => {
  const { world, workers, starts, waitOf } = await withFleet({ workers: 200 });
  await waitOf();
  await world.runFor(100);
  // Its turn comes last.
  for (const { process } of workers) if (process.name !== starts[0]?.worker) world.freeze(process);
  expect(await waitOf()).toBeLessThan(2_000);
});
