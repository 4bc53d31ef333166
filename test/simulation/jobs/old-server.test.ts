/** A job queue on servers without persistent watches and multiRead. `faults.test.ts` adds faults to that. */
import { expect, it, vi } from 'vitest';
import { ExponentialBackoffRetry } from 'zookeeper-client-ts';
import { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { numbers } from '../../support/recipes/queue.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';
import { NO_JOBS, newJobs, withJobs } from './jobs.fixture.ts';

const OLD = { zookeeperCompatibility: 'ZOOKEEPER_3_5' } as const;

it('a worker finds out that its server is old, and runs waiting, new and delayed jobs', async () => {
  const met = new Set<string>();
  for (let seed = 1; seed <= 8; seed++) {
    const run = new ClientWorld({ seed, retry: new ExponentialBackoffRetry(100, 20), hasSurroundings: true });
    await run.runFor(10);
    await run.perform(() => run.client.start().blockUntilConnected());
    run.states.length = 0;
    const { jobs } = newJobs(run.client);
    const first = await run.perform(() => jobs.add('waiting'));
    jobs.work(({ data }) => data);
    expect(await run.perform(() => first.result())).toBe('waiting');
    for (const delayMs of [0, 500])
      expect(await run.perform(async () => (await jobs.add('later', { delayMs })).result())).toBe('later');
    expect(await run.perform(() => jobs.counts())).toEqual({ ...NO_JOBS, done: 3 });
    expect(run.states).toEqual([]);
    await run.perform(() => jobs.close().then(() => run.client.close()));
    expect([run.timers, run.wire.openConnections]).toEqual([0, 0]);
    for (const mark of run.surroundings.marks.keys()) met.add(mark);
  }
  expect(met).toContain('a server that refuses persistent watches');
  expect(met).toContain('a server that hangs up over persistent watches');
});

it('a worker on an old server goes on in a queue that somebody has deleted', async () => {
  const { run, jobs, others } = await withJobs({}, OLD);
  const got: string[] = [];
  jobs.work(({ data }) => void got.push(data));
  await run.runFor(500);
  await run.performElsewhere(() => run.other.delete('/jobs', { children: true }));
  await run.runFor(500);
  await run.performElsewhere(() => others.add('after'));
  // A worker pauses after an error.
  await run.runFor(10_000);
  expect(got).toEqual(['after']);
});

it('a worker on an old server lists at most 20 names a millisecond, however long the backlog is', {
  tags: ['long'],
}, async () => {
  const { run, jobs, others } = await withJobs({ partitions: 1 }, OLD);
  const count = 1500;
  await run.performElsewhere(() => others.addBulk(numbers(count).map((data) => ({ data }))));
  const getChildren = vi.spyOn(run.client.zookeeper, 'getChildren');
  let [done, ms] = [0, 0];
  jobs.work(() => void done++);
  for (; done < count; ms += 100) await run.runFor(100);
  // The last list may still be under way.
  await run.runFor(100);
  const listed = getChildren.mock.settledResults.reduce((sum, { value }) => sum + (value.children?.length ?? 0), 0);
  expect(listed).toBeLessThanOrEqual(count + 20 * ms);
});

it('a client that lost connections have misled finds its way back to persistent watches', async () => {
  const faults: MessageFault[] = [];
  const { run, jobs, errors } = await withJobs({}, { faults });
  await run.perform(() => run.client.create('/a'));
  const addWatch = () => run.client.zookeeper.addWatch('/a', () => undefined);
  for (let losses = 0; losses < 4; losses++) {
    faults.push({ direction: 'request', kind: 'cut before', message: run.wire.messages.request + 1 });
    await expect(run.perform(addWatch)).rejects.toMatchObject({ code: 'CONNECTION_LOSS' });
    await run.runFor(500);
  }
  await expect(run.perform(addWatch)).rejects.toMatchObject({ code: 'UNIMPLEMENTED' });
  jobs.work(({ data }) => data);
  expect([await run.perform(async () => (await jobs.add('a', { delayMs: 10 })).result()), errors]).toEqual(['a', []]);
  await run.perform(addWatch);
});
