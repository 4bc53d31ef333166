/** What idle workers cost on a server without offers, and that a job still finds one. */
// @module-tag long
import { expect, it } from 'vitest';
import { type CrewOptions, withCrew as withAnyCrew } from './crew.fixture.ts';
import { newJobs } from './jobs.fixture.ts';

const OLD = { servers: 'ZOOKEEPER_3_5', partitions: 32 } as const;

const withCrew = (options: CrewOptions) => withAnyCrew({ ...options, hasOffers: false });

/** Enough jobs have gone by that the workers are passive. */
async function withPassiveWorkers(options: CrewOptions) {
  const world = await withCrew(options);
  await world.trickle(30, 10);
  const monitorOf = () => {
    const { tree } = world.run.server.database;
    const node = tree.find('/jobs/lookout');
    const owner = node === undefined ? undefined : tree.stat(node).ephemeralOwner;
    return world.crew.find(({ client }) => client.sessionId === owner);
  };
  return { ...world, monitorOf };
}

it.each([
  { workers: 10 },
  { workers: 20 },
  { workers: 50 },
  { workers: 50, partitions: 1 },
  { workers: 50, partitions: 4 },
])('a job costs idle workers at most 10 events and 5 requests: %j', async (options) => {
  const { run, trickle, trafficOf, starts } = await withPassiveWorkers(options);
  const { events, requests } = await trafficOf(() => trickle(200, 10, 5).then(() => run.runFor(20)));
  expect(starts).toHaveLength(230);
  expect(events / 200).toBeLessThanOrEqual(10);
  expect(requests / 200).toBeLessThanOrEqual(5);
});

it.each([
  ['on a server without persistent watches', OLD, 10, {}],
  ['at one job a second', {}, 1_000, {}],
  ['if it is delayed', {}, 10, { delayMs: 50 }],
] as const)('a job costs 20 idle workers few events %s', async (_, options, gapMs, job) => {
  const { trickle, trafficOf } = await withPassiveWorkers({ workers: 20, ...options });
  const { events } = await trafficOf(() => trickle(60, gapMs, 0, job));
  // Three keepers and the monitor see a delayed ticket come and go.
  expect(events / 60).toBeLessThanOrEqual('delayMs' in job ? 10 + 8 : 10);
});

it('workers that stay busy become passive too', async () => {
  const { run, trickle, trafficOf, waitOf } = await withPassiveWorkers({ workers: 30 });
  for (let count = 0; count < 5; count++) await waitOf(Number.POSITIVE_INFINITY);
  await run.runFor(8_000);
  await trickle(100, 10);
  expect((await trafficOf(() => trickle(200, 10))).events / 200).toBeLessThanOrEqual(10);
});

it.each([{}, OLD])('the workers of a queue that has become quiet send nothing: %j', async (options) => {
  const { run, trafficOf, waitOf, monitorOf } = await withPassiveWorkers({ workers: 20, ...options });
  expect(monitorOf()).toBeDefined();
  await waitOf(Number.POSITIVE_INFINITY);
  // The first worker checks the counts once more.
  await run.runFor(20_000);
  expect([await trafficOf(() => run.runFor(20_000)), monitorOf()]).toEqual([{ events: 0, requests: 0 }, undefined]);
});

it('a job that is due tomorrow costs the workers of a quiet queue under one request a second', async () => {
  const { run, jobs, trafficOf } = await withCrew({ workers: 20 });
  // New workers are passive, until they find the queue quiet.
  await run.runFor(20_000);
  await run.perform(() => jobs.add('tomorrow', { delayMs: 86_400_000 }));
  await run.runFor(1_000);
  expect((await trafficOf(() => run.runFor(20_000))).requests).toBeLessThan(20);
});

it.each([{}, { partitions: 2 }, OLD])(
  'a job starts within 2 s if all workers but one are frozen: %j',
  async (options) => {
    // The freeze meets each phase of the survivor's reads.
    for (let phase = 0; phase < 8; phase++) {
      const { run, crew, trickle, waitOf, monitorOf } = await withPassiveWorkers({ workers: 12, ...options });
      await trickle(10 * phase, 10);
      const survivor = crew.filter((worker) => worker !== monitorOf())[3 + phase];
      for (const worker of crew) if (worker !== survivor) run.world.freeze(worker.process);
      for (let count = 0; count < 3; count++) expect(await waitOf()).toBeLessThan(2_000);
    }
  },
);

it.each([{}, { partitions: 1 }, OLD])('a job starts soon while one passive worker has room: %j', async (options) => {
  const { trickle, waitOf } = await withPassiveWorkers({ workers: 12, ...options });
  for (let busy = 0; busy < 12; busy++) {
    await trickle(20, 10);
    expect(await waitOf(Number.POSITIVE_INFINITY)).toBeLessThan(300);
  }
});

it.each(['were passive', 'were quiet'])('a due job starts within 2 s if the frozen first workers %s', async (state) => {
  const { run, crew, waitOf, monitorOf } = await withPassiveWorkers({ workers: 20 });
  if (state === 'were quiet') await run.runFor(6_000);
  const survivor = crew.findLast((worker) => worker !== monitorOf());
  for (const worker of crew) if (worker !== survivor) run.world.freeze(worker.process);
  for (const delayMs of [100, 1_500]) expect(await waitOf(0, { delayMs })).toBeLessThan(delayMs + 2_000);
});

it('the job of a dead worker starts again within 2 s of the end of its session, if the first workers are frozen', async () => {
  const { run, crew, starts, waitOf } = await withCrew({ workers: 20 });
  await waitOf(Number.POSITIVE_INFINITY);
  const dead = run.world.running(`worker${starts[0]?.worker}`);
  run.world.kill(dead as never);
  // Their own sessions outlast that of the dead one.
  await run.runFor(5_000);
  for (const { process } of crew.filter(({ process }) => process !== dead).slice(0, -1)) run.world.freeze(process);
  await run.runUntil(() => run.childrenAt('/jobs/workers').length === 19, 10_000);
  await run.runFor(2_000);
  expect(starts).toHaveLength(2);
});

it('another worker replaces a frozen monitor, which then gives way', async () => {
  const { run, trickle, trafficOf, monitorOf } = await withPassiveWorkers({ workers: 20 });
  const first = monitorOf();
  run.world.freeze(first?.process as never);
  await trickle(250, 10);
  run.world.thaw(first?.process as never);
  await trickle(50, 10);
  expect([undefined, first]).not.toContain(monitorOf());
  expect((await trafficOf(() => trickle(100, 10))).events / 100).toBeLessThanOrEqual(10);
});

it('workers that may not create the znode of the monitor stay active, and seldom try again', async () => {
  const { run, crew, trickle, trafficOf, waitOf } = await withCrew({ workers: 10 });
  // New workers are passive, until they find the queue quiet.
  await run.runFor(6_000);
  await run.perform(() => run.client.setACL('/jobs', [{ perms: 1, id: { scheme: 'world', id: 'anyone' } }]));
  await trickle(200, 10);
  expect((await trafficOf(() => trickle(200, 10))).requests / 200).toBeLessThanOrEqual(4);
  expect(await waitOf()).toBeLessThan(50);
  expect([run.textAt('/jobs/lookout'), crew.flatMap(({ errors }) => errors)]).toEqual([undefined, []]);
});

it('a monitor that stops deletes its znode, although its session goes on', async () => {
  const { run, monitorOf, waitOf } = await withPassiveWorkers({ workers: 10 });
  await run.perform(() => monitorOf()?.jobs.close());
  expect(run.textAt('/jobs/lookout')).toBeUndefined();
  expect(await waitOf()).toBeLessThan(50);
});

it('jobs of many producers, which meet busy owners, stay cheap and start soon', async () => {
  const { run, starts, trafficOf } = await withPassiveWorkers({ workers: 50 });
  const addedAt: number[] = [];
  const { events } = await trafficOf(async () => {
    for (let count = 0; count < 300; count++) {
      addedAt.push(run.world.nowMs);
      await run.perform(() => newJobs(run.client).jobs.add(`${count} 70`));
      await run.runFor(8);
    }
  });
  await run.runFor(300);
  const waits = starts.slice(30).map(({ name, at }) => at - (addedAt[Number(name)] as number));
  expect(waits).toHaveLength(300);
  expect(Math.max(...waits)).toBeLessThan(300);
  expect(events / 300).toBeLessThanOrEqual(10);
});
