/** Priorities across the partitions of several workers, in a backlog. */
// @module-tag long
import { expect, it } from 'vitest';
import { type CrewOptions, withCrew } from './crew.fixture.ts';

const many = (length: number, data: string, priority: number) => Array.from({ length }, () => ({ data, priority }));

const CREWS: CrewOptions[] = [
  { workers: [20, 1] },
  { workers: [20, 1], partitions: 2 },
  { workers: [20, 1, 1, 1, 1, 1], partitions: 4 },
  { workers: [20, 1, 1, 1, 1, 1, 1, 1] },
  { workers: [10, 10, 1] },
  { workers: [20, 1], servers: 'ZOOKEEPER_3_5' },
];

it.each(CREWS.flatMap((crew) => [0, 2_300].map((afterMs) => [afterMs, crew] as const)))(
  'urgent jobs that come %i ms into a backlog do not wait for a small worker: %j',
  async (afterMs, crew) => {
    const { run, jobs, starts } = await withCrew(crew);
    const addUrgent = () => run.perform(() => jobs.addBulk(many(200, 'urgent 100', 0)));
    await run.perform(() => jobs.pause());
    await run.perform(() => jobs.addBulk(many(3_000, 'bulk 100', 10)));
    if (afterMs === 0) await addUrgent();
    await run.runFor(1_000);
    await run.perform(() => jobs.resume());
    if (afterMs > 0) {
      await run.runFor(afterMs);
      starts.length = 0;
      await addUrgent();
    }
    await run.runFor(3_000);
    const names = starts.map(({ name }) => name);
    expect(names.filter((name) => name === 'urgent')).toHaveLength(200);
    // The bulk jobs of about one second.
    expect(names.lastIndexOf('urgent') - 200).toBeLessThan(250);
  },
);

/** @param shift gives each job another duration */
async function requestsPerJob(priorities: number, shift: number): Promise<number> {
  const { run, jobs, starts, trafficOf } = await withCrew({ workers: 30 });
  const backlog = Array.from({ length: 4_500 }, (_, index) => ({
    data: `job ${20 + (((index + shift) * 13) % 31)}`,
    priority: ((index * 7_919) % 1_009) % priorities,
  }));
  await run.perform(() => jobs.pause());
  await run.perform(() => jobs.addBulk(backlog));
  await run.runFor(1_000);
  const { requests } = await trafficOf(async () => {
    await run.perform(() => jobs.resume());
    await run.runUntil(() => starts.length === backlog.length, 60_000);
  });
  return requests / backlog.length;
}

// With a thousand priorities the workers collide by chance, so one backlog differs from the next by 2 %. Their mean is 3.48, so it takes nine.
it.each([
  ['one priority', 1, 2.5, 1],
  ['three priorities', 3, 2.5, 1],
  ['a thousand priorities', 1_000, 3.5, 9],
])('a job of a backlog with %s costs 30 workers few requests', async (_, priorities, requestsMax, backlogs) => {
  let sum = 0;
  for (let shift = 0; shift < backlogs; shift++) sum += await requestsPerJob(priorities, shift);
  expect(sum / backlogs).toBeLessThan(requestsMax);
});
