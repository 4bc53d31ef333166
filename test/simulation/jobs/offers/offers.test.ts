/** Workers on servers that make offers: that a job finds one, and that they change over. */
import { describe, expect, it } from 'vitest';
import { type Fleet, withFleet } from './fleet.fixture.ts';

const OFF = ['offersBytesMax=0'];
const FOR_EVER = Number.POSITIVE_INFINITY;

/** Without offers, each worker of a quiet queue hears of a job twice. */
async function usesOffers({ world, costOf, add, workers }: Fleet): Promise<boolean> {
  await world.runFor(7_000);
  const cost = await costOf(async () => [add(0), add(0), add(0), add(0)]);
  expect(workers.flatMap(({ errors }) => errors)).toEqual([]);
  return cost < 12;
}

it.each([
  ['on one server', {}],
  ['under a chroot and a namespace', { chroot: '/app', namespace: 'mail' }],
  ['on followers and an observer', { servers: 4 }],
  ['on an observer behind a follower', { servers: 4, zooCfg: () => ['observerMasterPort=2191'] }],
])('idle workers get the jobs in turn %s', async (_, options) => {
  const fleet = await withFleet({ workers: 8, ...options });
  for (let count = 0; count < 8; count++) expect(await fleet.waitOf()).toBeLessThan(100);
  expect(new Set(fleet.starts.map(({ worker }) => worker)).size).toBe(8);
  expect(await usesOffers(fleet)).toBe(true);
});

it('the workers of a quiet queue send nothing', async () => {
  const { world, waitOf, costOf } = await withFleet({ workers: 8 });
  await waitOf();
  await world.runFor(20_000);
  expect(await costOf(() => world.runFor(20_000))).toBe(0);
});

it('frozen workers delay one job by less than a second, and no later one', async () => {
  const { world, workers, starts, waitOf } = await withFleet({ workers: 8, concurrency: 10 });
  await waitOf();
  const frozen = workers.filter(({ process }) => process.name !== starts[0]?.worker);
  for (const { process } of frozen) world.freeze(process);
  expect(await waitOf()).toBeLessThan(1_000);
  for (let count = 0; count < 8; count++) expect(await waitOf()).toBeLessThan(50);
  for (const { process } of frozen) world.thaw(process);
  await world.runFor(50);
  for (let count = 0; count < 8; count++) await waitOf();
  expect(new Set(starts.map(({ worker }) => worker)).size).toBe(8);
});

it('a worker that blocks its event loop delays a job only briefly', async () => {
  const { world, workers, starts, waitOf } = await withFleet({ workers: 2, concurrency: 4 });
  await waitOf();
  for (const { process } of workers) if (process.name !== starts[0]?.worker) world.freeze(process);
  expect(await waitOf()).toBeLessThan(200);
});

it('one worker starts an urgent job before its spares, also after somebody has removed one of them', async () => {
  const { world, starts, add, producer } = await withFleet({ workers: 1, concurrency: 4 });
  for (let index = 0; index < 24; index++) add(index < 12 ? 1 : 200 * index, { id: `${index}` });
  await world.runFor(1_000);
  await producer.perform(() => producer.jobs.remove('17'));
  const urgent = add(0, { priority: -1 });
  await world.runUntil(() => starts.length === 19);
  expect(starts.slice(16).map(({ name }) => name)).toEqual([urgent, 'job16', 'job18']);
});

it('workers that stop with room and a running job delay no other job', async () => {
  const { world, workers, waitOf } = await withFleet({ workers: 12, concurrency: 5 });
  for (const _ of workers) await waitOf(3_000);
  for (const { stop } of workers.slice(1)) void stop();
  await world.runFor(20);
  expect(await waitOf()).toBeLessThan(40);
});

it('a spare does not wait behind a long job while another worker is idle', async () => {
  const { world, starts, add } = await withFleet({ workers: 2 });
  const addedAt = world.nowMs;
  for (let index = 0; index < 14; index++) add(index === 8 ? FOR_EVER : 1);
  await world.runUntil(() => starts.length === 14);
  expect(world.nowMs - addedAt).toBeLessThan(300);
});

it('one worker starts an urgent job before its spare', async () => {
  const { world, starts, add } = await withFleet({ workers: 1 });
  for (let index = 0; index < 10; index++) add(80);
  await world.runUntil(() => starts.length === 4);
  const urgent = add(0, { priority: -1 });
  await world.runUntil(() => starts.length === 6);
  expect(starts.slice(3).map(({ name }) => name)).toEqual(['job3', urgent, 'job4']);
});

describe('the workers change over, and back,', () => {
  it('with their server', async () => {
    const fleet = await withFleet({ workers: 8 });
    await fleet.restart(1, OFF);
    expect(await usesOffers(fleet)).toBe(false);
    await fleet.restart(1);
    expect(await usesOffers(fleet)).toBe(true);
  });

  it('with the leader', async () => {
    const fleet = await withFleet({ workers: 9, servers: 3, zooCfg: (id) => (id === 3 ? OFF : []) });
    expect([fleet.servers.get(3)?.view().mode, await usesOffers(fleet)]).toEqual(['leader', false]);
    await fleet.restart(3, []);
    expect(await usesOffers(fleet)).toBe(true);
  });

  it.each([{ concurrency: 5 }, { rate: { max: 1_000, perMs: 1_000 } }])('with the limit %j', async (limits) => {
    const fleet = await withFleet({ workers: 8 });
    const { perform, jobs } = fleet.producer;
    await perform(() => jobs.configure(limits));
    expect(await usesOffers(fleet)).toBe(false);
    await perform(() => jobs.configure({}));
    expect(await usesOffers(fleet)).toBe(true);
  });

  it('with a znode among the tickets that is none', async () => {
    const fleet = await withFleet({ workers: 8 });
    const { perform, client } = fleet.producer;
    await perform(() => client.create('/jobs/waiting/0/!note'));
    expect(await usesOffers(fleet)).toBe(false);
    await perform(() => client.delete('/jobs/waiting/0/!note'));
    await fleet.world.runFor(60_000);
    await fleet.waitOf();
    expect(await usesOffers(fleet)).toBe(true);
  });
});

it('a leader at its limit of memory leaves the workers to themselves', async () => {
  const fleet = await withFleet({ workers: 8, zooCfg: () => ['offersBytesMax=1000'] });
  expect(await usesOffers(fleet)).toBe(false);
});

describe.each(['are frozen', 'were killed', 'have left'])('when all but the last two workers %s,', (fate) => {
  async function withSurvivors() {
    const fleet = await withFleet({ workers: 12 });
    const ranked = await fleet.byRank();
    const strike = async () => {
      for (const { process, stop } of ranked.slice(0, -2)) {
        if (fate === 'have left') void stop();
        else fleet.world[fate === 'are frozen' ? 'freeze' : 'kill'](process);
      }
      await fleet.world.runFor(100);
    };
    return { ...fleet, ranked, strike };
  }

  it('a due job starts within 2 s', async () => {
    const { strike, waitOf } = await withSurvivors();
    await strike();
    expect(await waitOf(0, { delayMs: 500 })).toBeLessThan(2_500);
  });

  it('the jobs of a stored schedule go on', async () => {
    const { world, producer, starts, strike } = await withSurvivors();
    await producer.perform(() => producer.jobs.setSchedule('often', { everyMs: 2_000 }, 'tick 0'));
    await strike();
    await world.runFor(8_000);
    expect(starts.length).toBeGreaterThanOrEqual(3);
  });

  it('the job of a dead worker starts again within 2 s', async () => {
    const { world, servers, ranked, starts, strike, waitOf } = await withSurvivors();
    await strike();
    await waitOf(FOR_EVER);
    const dead = ranked.find(({ process }) => process.name === starts[0]?.worker) as (typeof ranked)[number];
    world.kill(dead.process);
    world.running('s1')?.act(() => servers.get(1)?.expireSession(dead.client.sessionId));
    await world.runFor(2_000);
    expect(starts).toHaveLength(2);
  });
});

it.each([
  { workers: 12, gapMs: 300, lateMs: 4_000 },
  { workers: 12, gapMs: 10, lateMs: 4_000 },
  { workers: 50, gapMs: 50, lateMs: 4_000 },
  { workers: 200, gapMs: 50, lateMs: 6_500 },
])('the last worker alone keeps up with a stream of delayed jobs: %j', { tags: ['long'] }, async (options) => {
  const { world, starts, add, byRank } = await withFleet({ workers: options.workers, concurrency: 20 });
  const others = (await byRank()).slice(0, -1);
  const dueAt = new Map<string, number>();
  const stream = async (ms: number) => {
    for (const endAt = world.nowMs + ms; world.nowMs < endAt; await world.runFor(options.gapMs))
      dueAt.set(add(0, { delayMs: 500 }), world.nowMs + 500);
  };
  await stream(3_000);
  for (const { process } of others) world.freeze(process);
  const before = starts.length;
  await stream(8_000);
  await world.runFor(2_500);
  const lateMs = starts.slice(before).map(({ name, at }) => at - (dueAt.get(name) as number));
  expect(Math.max(...lateMs)).toBeLessThan(options.lateMs);
  // It has its watch again.
  expect(lateMs.at(-1)).toBeLessThan(1_500);
  expect(starts.at(-1)?.name).toBe([...dueAt.keys()].at(-1));
});

it('a new worker stands by behind killed ones, also among thousands of delayed jobs', { tags: ['long'] }, async () => {
  const { world, producer, workers, newWorker, byRank, waitOf } = await withFleet({ workers: 0 });
  const later = Array.from({ length: 4_000 }, () => ({ data: 'later 0', delayMs: 3_600_000 }));
  await producer.perform(() => producer.jobs.addBulk(later));
  workers.push(...Array.from({ length: 8 }, newWorker));
  await world.runFor(500);
  for (const { process } of (await byRank()).slice(0, -1)) world.kill(process);
  expect(await waitOf(0, { delayMs: 500 })).toBeLessThan(4_500);
});

it('a worker that moves to the front stands by at once, also among thousands of delayed jobs', {
  tags: ['long'],
}, async () => {
  const { world, producer, add, byRank, waitOf } = await withFleet({ workers: 20 });
  const later = Array.from({ length: 3_000 }, () => ({ data: 'later 0', delayMs: 3_600_000 }));
  await producer.perform(() => producer.jobs.addBulk(later));
  for (let count = 0; count < 40; count++, await world.runFor(250)) add(0, { delayMs: 3_600_000 });
  const ranked = await byRank();
  for (const { stop } of ranked.slice(0, 2)) void stop();
  await world.runFor(1_000);
  for (const { process } of ranked.slice(2, 5)) world.kill(process);
  expect(await waitOf(0, { delayMs: 500 })).toBeLessThan(2_500);
});

it('the workers stand by again after a spike of delayed jobs', { tags: ['long'] }, async () => {
  const { world, producer, byRank, waitOf } = await withFleet({ workers: 8, concurrency: 50 });
  const spike = Array.from({ length: 4_500 }, () => ({ data: 'spike 0', delayMs: 10_000 }));
  await producer.perform(() => producer.jobs.addBulk(spike));
  await world.runFor(100_000);
  for (const { process } of (await byRank()).slice(0, -1)) world.kill(process);
  expect(await waitOf(0, { delayMs: 500 })).toBeLessThan(2_500);
});

it('the workers send nothing again after a stream of delayed jobs', async () => {
  const { world, load, costOf } = await withFleet({ workers: 8 });
  await load(20, 50, 0, undefined, { delayMs: 200 });
  await world.runFor(20_000);
  expect(await costOf(() => world.runFor(20_000))).toBe(0);
});

it('the last worker joins again when somebody deletes its znode', async () => {
  const { world, producer, byRank } = await withFleet({ workers: 8 });
  const { client, perform } = producer;
  const last = (await perform(() => client.getChildren('/jobs/workers'))).sort().at(-1);
  await perform(() => client.delete(`/jobs/workers/${last}`));
  await world.runFor(1_000);
  expect(await byRank()).toHaveLength(8);
});
