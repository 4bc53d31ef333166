/** How workers share the jobs of a queue. */
// @module-tag long
import { expect, it } from 'vitest';
import type { Job } from 'zookeeper-recipes-ts';
import { moreClients, numbers } from '../../support/recipes/queue.fixture.ts';
import { forever, NO_JOBS, newJobs, withJobs } from './jobs.fixture.ts';

async function withWorkers(count: number, handler: (job: Job<string>, worker: number) => unknown, partitions = 32) {
  const world = await withJobs({ partitions });
  await world.run.perform(() => world.jobs.pause());
  for (const [worker, client] of (await moreClients(world.run, count)).entries())
    newJobs(client).jobs.work((job) => handler(job, worker));
  await world.run.runFor(500);
  return world;
}

it.each([1, 4, 32])(
  'no job waits behind a running one while a worker is idle, with %i partitions',
  async (partitions) => {
    const { run, jobs, counts } = await withWorkers(12, forever, partitions);
    await run.perform(() => jobs.resume());
    for (let running = 1; running <= 12; running++) {
      await run.perform(() => jobs.add('endless'));
      await run.runFor(300);
      expect(await counts()).toEqual({ ...NO_JOBS, running });
    }
  },
);

it('idle workers take the jobs of a frozen one long before its session ends', async () => {
  const { run, jobs, counts } = await withWorkers(3, () => undefined);
  await run.perform(() => jobs.resume());
  for (const name of ['more0', 'more1']) run.world.freeze(run.world.running(name) as never);
  await run.perform(() => jobs.addBulk(numbers(200).map((data) => ({ data, delayMs: Number(data) % 2 ? 100 : 0 }))));
  await run.runFor(4000);
  expect([await counts(), run.childrenAt('/jobs/workers').length]).toEqual([{ ...NO_JOBS, done: 200 }, 3]);
});

it('in a backlog, an urgent job of a stuck worker starts within three seconds', async () => {
  const urgent: string[] = [];
  const { run, jobs, sleep, counts } = await withWorkers(4, ({ data }, worker) => {
    if (data === 'urgent') urgent.push(data);
    return worker === 0 ? forever() : sleep(data === 'urgent' ? 0 : 50);
  });
  await run.perform(() => jobs.addBulk(numbers(600).map((data) => ({ data }))));
  await run.perform(() => jobs.resume());
  await run.runFor(200);
  await run.perform(() => jobs.addBulk(numbers(32).map(() => ({ data: 'urgent', priority: -1 }))));
  await run.runFor(3000);
  expect(urgent).toHaveLength(32);
  expect((await counts()).waiting).toBeGreaterThan(300);
});

it('ten times the workers drain a backlog ten times as fast', async () => {
  const rateOf = async (workers: number) => {
    let done = 0;
    const { run, jobs, sleep } = await withWorkers(
      workers,
      ({ data }) => sleep(20 + (Number(data) % 31)).then(() => done++),
      256,
    );
    await run.perform(() => jobs.addBulk(numbers(workers * 100).map((data) => ({ data }))));
    await run.perform(() => jobs.resume());
    const startedAt = run.world.nowMs;
    await run.runUntil(() => done === workers * 100, 60_000);
    return done / (run.world.nowMs - startedAt);
  };
  expect((await rateOf(30)) / (await rateOf(3))).toBeGreaterThan(9);
});

it('a worker runs a partition in order that has more jobs than it keeps in mind', async () => {
  const { run, jobs } = await withJobs({ partitions: 1, keepDone: { count: 0 } });
  await run.perform(() => jobs.addBulk(numbers(5000).map((data) => ({ data }))));
  const seen: string[] = [];
  jobs.work(({ data }) => void seen.push(data), { concurrency: 100 });
  await run.runFor(5000);
  expect([seen, run.childrenAt('/jobs/jobs')]).toEqual([numbers(5000), []]);
});
