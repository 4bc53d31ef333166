/** What a job costs a busy fleet on a server without offers, where it often finds its partition's followers at work. */
// @module-tag long
import { expect, it } from 'vitest';
import { Permission } from 'zookeeper-protocol-ts';
import { withFleet } from './offers/fleet.fixture.ts';

const OFF = ['offersBytesMax=0'];
const GAP_MS = 20;

async function withBusyFleet(options: Parameters<typeof withFleet>[0]) {
  const fleet = await withFleet(options);
  const { world, starts, load, costOf } = fleet;
  const addedAt: number[] = [];
  const noteAdd = () => void addedAt.push(world.nowMs);
  return {
    ...fleet,
    measure: (jobs: number, busy: number) => costOf(() => load(jobs, GAP_MS, busy * options.workers * GAP_MS, noteAdd)),
    waitsMs: () =>
      starts.map(({ name, at }) => at - (addedAt[Number(name.slice('job'.length))] as number)).sort((a, b) => a - b),
  };
}

it('among 50 workers that are 60 % busy, a job costs at most 17 replies and events, and 99 % start within 70 ms', async () => {
  const { world, producer, workers, measure, waitsMs } = await withBusyFleet({ workers: 50, zooCfg: () => OFF });
  // New workers are passive, until they find the queue quiet.
  await world.runFor(4_000);
  const cost = await measure(1_000, 0.6);
  const waits = waitsMs();
  console.log(JSON.stringify({ cost, medianMs: waits[499], p99Ms: waits[989] }));
  expect(waits).toHaveLength(1_000);
  expect(cost).toBeLessThanOrEqual(17);
  expect(waits[989]).toBeLessThanOrEqual(70);
  expect(await producer.perform(() => producer.jobs.counts())).toMatchObject({ waiting: 0, running: 0, failed: 0 });
  expect([producer, ...workers].flatMap(({ errors }) => errors)).toEqual([]);
});

it('workers that may not create hints still start each job soon, and report no error', async () => {
  const { producer, workers, measure, waitsMs } = await withBusyFleet({ workers: 12, zooCfg: () => OFF });
  const { client, perform } = producer;
  const acl = [
    { perms: Permission.ALL & ~Permission.CREATE, id: { scheme: 'world', id: 'anyone' } },
    { perms: Permission.ALL, id: { scheme: 'auth', id: '' } },
  ];
  await perform(() => client.zookeeper.addAuth('digest', Buffer.from('producer:secret')));
  const folders = await perform(() => client.getChildren('/jobs/waiting'));
  await perform(() => Promise.all(folders.map((folder) => client.setACL(`/jobs/waiting/${folder}`, acl))));
  await measure(300, 0.5);
  expect(waitsMs()).toHaveLength(300);
  expect(waitsMs().at(-1)).toBeLessThan(400);
  expect([producer, ...workers].flatMap(({ errors }) => errors)).toEqual([]);
});

it('each job of a busy fleet starts once, if only the clients of one server get offers', async () => {
  const zooCfg = (myid: number) => (myid === 3 ? [] : OFF);
  const { servers, producer, workers, starts, measure } = await withBusyFleet({ workers: 18, servers: 3, zooCfg });
  expect(servers.get(3)?.view().mode).toBe('leader');
  await measure(400, 0.6);
  expect([starts.length, new Set(starts.map(({ name }) => name)).size]).toEqual([400, 400]);
  expect([producer, ...workers].flatMap(({ errors }) => errors)).toEqual([]);
});

it('each job of a busy fleet starts once, while workers freeze and the servers restart in turn', async () => {
  const { world, producer, workers, starts, restart, load } = await withFleet({
    workers: 18,
    servers: 3,
    zooCfg: () => OFF,
  });
  for (const id of [1, 2, 3]) {
    const frozen = workers.filter((_, index) => index % 6 === id);
    await load(60, GAP_MS, 200);
    for (const { process } of frozen) world.freeze(process);
    await load(40, GAP_MS, 200);
    for (const { process } of frozen) world.thaw(process);
    await load(60, GAP_MS, 200);
    await restart(id);
  }
  expect([starts.length, new Set(starts.map(({ name }) => name)).size]).toEqual([480, 480]);
  expect(await producer.perform(() => producer.jobs.counts())).toMatchObject({ done: 480, waiting: 0, running: 0 });
  expect([producer, ...workers].flatMap(({ errors }) => errors)).toEqual([]);
});
