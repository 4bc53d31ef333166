/** A client runs away, each time with another kind of write, on a server that knows its memory limit. */
// @module-tag long
import { expect, it } from 'vitest';
import { CuratorFramework } from 'zookeeper-client-ts';
import { OPEN_ACL } from 'zookeeper-protocol-ts';
import { lockManager } from 'zookeeper-recipes-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { consumerOf, drain, newQueue, next, numbers } from '../../support/recipes/queue.fixture.ts';
import { NO_JOBS, SILENT, withJobs } from '../jobs/jobs.fixture.ts';

const LIMIT_BYTES = 8 * 2 ** 20;
const FULL_BYTES = LIMIT_BYTES / 8;
const LARGE = 'x'.repeat(20_000);
const WORLD = { zooCfg: [`memoryBytesMax=${LIMIT_BYTES}`] };

type Write = (client: CuratorFramework, path: string) => Promise<unknown>;

const longAcl = (id: string) => [...OPEN_ACL, { perms: 31, id: { scheme: 'digest', id: `${id}:${LARGE}` } }];
const afterCreate =
  (write: Write): Write =>
  (client, path) =>
    client.create(path, { data: '' }).then(() => write(client, path));

const RUNAWAYS: Record<string, Write> = {
  'large znodes': (client, path) => client.create(path, { data: LARGE }),
  'small znodes': (client, path) => client.create(path, { data: 'x' }),
  'empty znodes': (client, path) => client.create(path, { data: '' }),
  'long names': (client, path) => client.create(path + LARGE, { data: '' }),
  'large ephemerals': (client, path) => client.create(path, { data: LARGE, mode: 'EPHEMERAL' }),
  'small ephemerals': (client, path) => client.create(path, { data: '', mode: 'EPHEMERAL' }),
  'containers with data': (client, path) => client.create(path, { data: LARGE, mode: 'CONTAINER' }),
  containers: (client, path) => client.createContainers(path),
  'parents of refused znodes': (client, path) =>
    client.create(`${path}/state`, { data: '', containers: true }).catch(async (error: unknown) => {
      if ((await client.checkExists(path)) === undefined) throw error;
    }),
  'new data': afterCreate((client, path) => client.setData(path, LARGE)),
  'long ACLs': afterCreate((client, path) => client.setACL(path, longAcl(path))),
  transactions: (client, path) => client.transaction([client.op.check('/'), client.op.create(path, { data: LARGE })]),
  'transactions that delete': afterCreate((client, path) =>
    client.transaction([client.op.delete(path), client.op.create(`${path}-`, { data: LARGE })]),
  ),
};

/** Writes in bursts, until a whole one is refused. */
function runAway(run: ClientWorld, write: Write): Promise<void> {
  return run.performElsewhere(async () => {
    await run.other.ensurePath('/runaway');
    for (let burst = 0; run.server.database.tree.memoryBytes < LIMIT_BYTES; burst++) {
      const writes = numbers(100).map((n) => write(run.other, `/runaway/${run.world.nowMs}-${burst}-${n}`));
      const errors = (await Promise.allSettled(writes)).flatMap((each) => ('reason' in each ? each.reason : []));
      for (const error of errors) expect(error).toMatchObject({ code: 'QUOTA_EXCEEDED' });
      if (errors.length === writes.length) return;
    }
  });
}

it.each(Object.entries(RUNAWAYS))('%s are stopped, and locks, jobs and messages go on', async (_, write) => {
  const { run, jobs, errors, counts } = await withJobs({}, WORLD);
  const { queue } = newQueue(run.client);
  await run.perform(() => jobs.addBulk(numbers(40).map((data) => ({ data, key: `k${Number(data) % 5}` }))));
  await run.perform(() => Promise.all(numbers(20).map((value) => queue.put(value))));
  await runAway(run, write);
  const { memoryBytes } = run.server.database.tree;
  expect(memoryBytes).toBeGreaterThan(FULL_BYTES - 50_000);
  expect(memoryBytes).toBeLessThan(FULL_BYTES + LIMIT_BYTES / 16);

  await run.perform(() => lockManager(run.client, '/locks').request('payroll', () => undefined));
  expect(await run.perform(() => drain(consumerOf(queue), 20))).toHaveLength(20);
  jobs.work(() => 'result'.repeat(100));
  await run.runFor(5000);
  expect([await counts(), errors]).toEqual([{ ...NO_JOBS, done: 40 }, []]);

  await run.performElsewhere(() => run.other.delete('/runaway', { children: true }));
  await run.performElsewhere(() => run.other.create('/again', { data: LARGE }));
});

it('a znode that is refused in a full tree leaves no parents', async () => {
  const { run } = await withJobs({}, WORLD);
  await runAway(run, RUNAWAYS['empty znodes'] as Write);
  const creating = run.perform(() => run.client.create('/orders/1/state', { data: 'new', containers: true }));
  await expect(creating).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' });
  expect(run.textAt('/orders')).toBeUndefined();
});

it('a session takes ever new locks in a full tree, because their parents are used', async () => {
  const { run } = await withJobs({}, WORLD);
  await runAway(run, RUNAWAYS['empty znodes'] as Write);
  for (const name of numbers(100))
    await run.perform(() => lockManager(run.client, '/locks').request(name, () => undefined));
});

it('locks and a first consumer go on after many short sessions have written a little each', async () => {
  const { run } = await withJobs({}, WORLD);
  const { queue } = newQueue(run.client);
  await run.perform(() => queue.put('message'));
  await runAway(run, RUNAWAYS['large znodes'] as Write);
  const writeAlone = (name: string, write: Write) => {
    const process = run.world.spawn(name, { usesPromises: true });
    const client = CuratorFramework.builder()
      .connectString('s1:2181')
      .logger(SILENT)
      .ports(process.clientPorts)
      .build();
    let isOver = false;
    void process.act(async () => {
      client.start();
      await write(client, `/runaway/${name}`).catch(() => undefined);
      await client.close();
      isOver = true;
    });
    return run.runUntil(() => isOver, 10_000);
  };
  // The second size takes what the first one leaves.
  for (const [bytes, sessions] of [
    [3000, 150],
    [100, 30],
  ] as const) {
    const write = afterCreate((client, path) => client.setData(path, Buffer.alloc(bytes)));
    for (const n of numbers(sessions)) await writeAlone(`short-${bytes}-${n}`, write);
  }
  expect(run.server.database.tree.memoryBytes).toBeGreaterThan(FULL_BYTES + LIMIT_BYTES / 64);

  await run.perform(() => lockManager(run.client, '/locks').request('payroll', () => undefined));
  expect(await run.perform(() => drain(consumerOf(queue), 1))).toEqual(['message']);
});

it('a job queue names the memory limit among the causes', async () => {
  const warnings: string[] = [];
  const warn = (line: string) => void warnings.push(line);
  const { run, jobs } = await withJobs({}, { ...WORLD, logger: { ...SILENT, warn, error: warn } });
  await run.perform(() => jobs.addBulk(numbers(20).map((data) => ({ data }))));
  await runAway(run, RUNAWAYS['large znodes'] as Write);
  jobs.work(() => LARGE + LARGE);
  await run.runFor(5000);
  expect(warnings).toContainEqual(expect.stringContaining("has filled a hard quota or the servers' memory"));
});

it('a refused transaction names the part that has no room', async () => {
  const { run } = await withJobs({}, WORLD);
  await runAway(run, RUNAWAYS['large znodes'] as Write);
  const { op } = run.client;
  const ops = [op.create('/lock', { mode: 'EPHEMERAL' }), op.create('/large', { data: LARGE + LARGE }), op.check('/')];
  const refusal = { code: 'QUOTA_EXCEEDED', path: '/large' };
  await expect(run.perform(() => run.client.transaction(ops))).rejects.toMatchObject(refusal);
  expect(run.childrenAt('/')).not.toContain('lock');
});

it('a consumer puts back a message that it has deleted, although another client has taken its room', async () => {
  const { run } = await withJobs({}, WORLD);
  const { queue } = newQueue(run.client);
  await run.perform(() => queue.put(LARGE));
  await runAway(run, RUNAWAYS['large znodes'] as Write);
  const consumer = consumerOf(queue, { delivery: 'at-most-once' });
  const message = await run.perform(() => next(consumer));
  await runAway(run, RUNAWAYS['large znodes'] as Write);
  await run.perform(() => message.requeue());
  expect(await run.perform(() => drain(consumer, 1))).toEqual([LARGE]);
});
