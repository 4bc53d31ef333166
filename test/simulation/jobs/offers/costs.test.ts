/** What a job costs where the servers make offers. Its producer and the maintenance count too. */
// @module-tag long
import { expect, it } from 'vitest';
import { withFleet } from './fleet.fixture.ts';

const FLEETS = [1, 3].flatMap((servers) => [5, 200].map((workers) => ({ workers, servers })));
/** 20 jobs a second. */
const GAP_MS = 50;

it.each(FLEETS)('a job costs at most 10 replies and events: %j', async (options) => {
  const { world, workers, producer, newWorker, add, load, costOf } = await withFleet(options);
  const jobMsAt = (busy: number) => busy * options.workers * GAP_MS;
  const stops: Promise<unknown>[] = [];
  /** One worker in two seconds. */
  const replaceSome = (index: number) => {
    if (index % 40 === 0) workers.push(newWorker());
    else if (index % 40 === 20) stops.push((workers[stops.length] as (typeof workers)[number]).stop());
  };
  const costs = {
    '10 % busy': await costOf(() => load(200, GAP_MS, jobMsAt(0.1))),
    '70 % busy': await costOf(() => load(400, GAP_MS, jobMsAt(0.7))),
    'after a quiet time': await costOf(async () => {
      await world.runFor(20_000);
      for (let count = 0; count < 20; count++) add(35);
    }),
    'in a deployment': await costOf(() => load(400, GAP_MS, jobMsAt(0.1), replaceSome)),
    'one job a second': await costOf(() => load(60, 1000, 500)),
  };
  console.log(JSON.stringify({ ...options, ...costs }));
  for (const [shape, cost] of Object.entries(costs)) expect(cost, shape).toBeLessThanOrEqual(10);
  expect([producer, ...workers].flatMap(({ errors }) => errors)).toEqual([]);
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
