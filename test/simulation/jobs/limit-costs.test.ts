/** What the limits of a queue cost many workers, in requests and in unused starts. */
import { expect, it } from 'vitest';
import type { JobLimits } from 'zookeeper-recipes-ts';
import { numbers } from '../../support/recipes/queue.fixture.ts';
import { type CrewOptions, withCrew } from './crew.fixture.ts';

const LONG = { tags: ['long'] };

async function drain(limits: JobLimits, count: number, jobMs = 0) {
  // Workers under these limits get no offers. The free ones must not either, or that would count as the limit's cost.
  const { run, jobs, starts, trafficOf } = await withCrew({ workers: 30, hasOffers: false });
  await run.perform(() => jobs.configure(limits));
  await run.perform(() => jobs.pause());
  await run.perform(() => jobs.addBulk(Array.from({ length: count }, () => ({ data: `job ${jobMs}` }))));
  await run.runFor(2_000);
  const { requests } = await trafficOf(async () => {
    await run.perform(() => jobs.resume());
    await run.runUntil(() => starts.length === count, 120_000);
  });
  const times = starts.map(({ at }) => at);
  const seconds = (Math.max(...times) - Math.min(...times)) / 1_000;
  return { perSecond: (starts.length - 1) / seconds, perJob: requests / count };
}

it.each([10, 25, 200])(
  '30 workers reach a rate of %i a second with at most four more requests a job',
  LONG,
  async (max) => {
    const [free, limited] = [await drain({}, 600), await drain({ rate: { max, perMs: 1_000 } }, 600)];
    expect(limited.perSecond / max).toBeGreaterThan(0.95);
    expect(limited.perJob - free.perJob).toBeLessThan(4);
  },
);

it.each([20, 50])('30 workers reach a rate of %i a second with a burst too', LONG, async (max) => {
  const { perSecond, perJob } = await drain({ rate: { max, perMs: 1_000, burst: 10 } }, 300);
  expect(perSecond / max).toBeGreaterThan(0.95);
  expect(perJob).toBeLessThan(30);
});

it('30 workers reach a rate of one a second with less than one request a second each', LONG, async () => {
  const { perSecond, perJob } = await drain({ rate: { max: 1, perMs: 1_000 } }, 60);
  expect(perSecond).toBeGreaterThan(0.95);
  expect(perJob).toBeLessThan(30);
});

it('30 workers keep five slots busy with at most four more requests a job', LONG, async () => {
  const [free, limited] = [await drain({}, 600, 100), await drain({ concurrency: 5 }, 600, 100)];
  expect(limited.perSecond / 50).toBeGreaterThan(0.9);
  expect(limited.perJob - free.perJob).toBeLessThan(4);
});

it.each([
  [25, 3_000],
  [1, 5_000],
])('an urgent job passes a backlog under a rate of %i a second within %i ms', LONG, async (max, withinMs) => {
  const { run, jobs, waitOf } = await withCrew({ workers: 30 });
  await run.perform(() => jobs.configure({ rate: { max, perMs: 1_000 } }));
  await run.perform(() => jobs.addBulk(Array.from({ length: 1_000 }, () => ({ data: 'job 0' }))));
  await run.runFor(5_000);
  for (let round = 0; round < 5; round++) expect(await waitOf(0, { priority: -1 })).toBeLessThan(withinMs);
});

it('a job waits for no start that idle workers have booked in vain', LONG, async () => {
  const { run, jobs, waitOf } = await withCrew({ workers: 30 });
  await run.perform(() => jobs.configure({ rate: { max: 1, perMs: 1_000 } }));
  await waitOf();
  expect(await waitOf()).toBeGreaterThan(800);
  await run.runFor(1_200);
  expect(await waitOf()).toBeLessThan(100);
});

it.each<CrewOptions>([
  { workers: 3 },
  { workers: [4, 4, 1] },
  { workers: 8, partitions: 4 },
  { workers: 3, servers: 'ZOOKEEPER_3_5' },
])('a queue that runs one job at a time keeps their order: %j', LONG, async (crew) => {
  const { run, jobs, starts, trickle } = await withCrew(crew);
  // The workers are passive, or have offers, when the limit comes.
  await trickle(20, 20);
  await run.perform(() => jobs.configure({ concurrency: 1 }));
  starts.length = 0;
  const names = numbers(200);
  await run.perform(() => jobs.addBulk(names.map((name, index) => ({ data: `${name} ${(index % 3) * 20}` }))));
  await run.runUntil(() => starts.length === names.length, 20_000);
  expect(starts.map(({ name }) => name)).toEqual(names);
});

it.each<CrewOptions>([{ workers: 1 }, { workers: 3 }, { workers: [4, 4, 1] }, { workers: 8, partitions: 4 }])(
  'it keeps the order of jobs with keys too: %j',
  LONG,
  async (crew) => {
    const { run, jobs, starts } = await withCrew(crew);
    await run.perform(() => jobs.configure({ concurrency: 1 }));
    const names = numbers(200);
    const keyOf = (index: number) => (index % 7 === 6 ? undefined : `key${index % 7 < 4 ? 0 : index % 7}`);
    await run.perform(() =>
      jobs.addBulk(names.map((name, index) => ({ data: `${name} ${index % 3}`, key: keyOf(index) }))),
    );
    await run.runUntil(() => starts.length === names.length, 20_000);
    expect(starts.map(({ name }) => name)).toEqual(names);
  },
);

it('a worker with room for more does not pause between the jobs of such a queue', LONG, async () => {
  const { run, jobs, starts } = await withCrew({ workers: [8] });
  await run.perform(() => jobs.configure({ concurrency: 1 }));
  await run.perform(() => jobs.addBulk(numbers(200).map((name) => ({ data: `${name} 0` }))));
  await run.runUntil(() => starts.length === 200, 20_000);
  // A wait for the next list of claims takes at least 25 ms.
  expect(Number(starts[199]?.at) - Number(starts[0]?.at)).toBeLessThan(200 * 20);
});
