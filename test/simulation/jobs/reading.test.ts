/** What the reading calls of a queue say, and what they cost. */
import { describe, expect, it, vi } from 'vitest';
import { type CuratorFramework, OPEN_ACL, Permission } from 'zookeeper-client-ts';
import { messagesOf, numbers } from '../../support/recipes/queue.fixture.ts';
import { NO_JOBS, newJobs, withJobs } from './jobs.fixture.ts';

const idsOf = (jobs: readonly { readonly id: string }[]) => jobs.map(({ id }) => id);

/** Returns a function that says how many names the client has listed since its last call. */
function countNames({ zookeeper }: CuratorFramework): () => number {
  const [plain, multi] = [vi.spyOn(zookeeper, 'getChildren'), vi.spyOn(zookeeper, 'multiRead')];
  return () => {
    const results = [...plain.mock.settledResults, ...multi.mock.settledResults].flatMap(({ value }) => value ?? []);
    plain.mockClear();
    multi.mockClear();
    return results.reduce((sum, { children }) => sum + (children?.length ?? 0), 0);
  };
}

describe('without workers', () => {
  it('a delayed job is waiting once it is due, for every call and for the metrics', async () => {
    const { run, jobs, counts, info } = await withJobs();
    const depths = messagesOf('zookeeper:queue-depth');
    const delays = { late: 60_000, due: 1000, urgent: 2000, plain: 0 };
    await run.perform(() =>
      jobs.addBulk(
        Object.entries(delays).map(([id, delayMs]) => ({ data: id, id, delayMs, priority: id === 'urgent' ? -1 : 0 })),
      ),
    );
    expect(await counts()).toEqual({ ...NO_JOBS, waiting: 1, delayed: 3 });
    await run.runFor(6000);
    expect([await counts(), await info('due'), await info('late'), depths.at(-1)]).toMatchObject([
      { waiting: 3, delayed: 1 },
      { state: 'waiting' },
      { state: 'delayed' },
      { depth: 3 },
    ]);
    const lists = await run.perform(() => Promise.all([jobs.getJobs('waiting'), jobs.getJobs('delayed')]));
    expect(lists.map(idsOf)).toEqual([['urgent', 'plain', 'due'], ['late']]);
  });

  it.each([-3_600_000, 3_600_000])('a producer whose clock is off by %i ms knows what is due', async (offMs) => {
    const { run, jobs } = await withJobs();
    run.world.running('c1')?.clock.jumpWallClock(offMs);
    await run.perform(() => jobs.addBulk([1000, 60_000].map((delayMs) => ({ data: '', delayMs }))));
    await run.runFor(2000);
    expect(await run.perform(() => jobs.counts())).toEqual({ ...NO_JOBS, waiting: 1, delayed: 1 });
  });

  it('counts lists a long folder again only when it has changed', async () => {
    const { run, jobs, others } = await withJobs();
    await run.performElsewhere(() => others.addBulk(numbers(2000).map((id) => ({ data: '', id, delayMs: 5000 }))));
    const listed = countNames(run.client);
    const look = async () => [(await run.perform(() => jobs.counts())).waiting, listed()];
    expect(await look()).toEqual([0, 2000]);
    await run.runFor(6000);
    expect(await look()).toEqual([2000, 0]);
    await run.performElsewhere(() => others.remove('7'));
    expect(await look()).toEqual([1999, 499]);
  });
});

describe('round trips', () => {
  it('counts, an add with a new id, and the result of a finished job each take one', async () => {
    const { run, jobs, others } = await withJobs();
    others.work(() => 'done');
    await run.perform(async () => (await jobs.add('', { id: 'first' })).result());
    await run.perform(() => jobs.add('', { delayMs: 60_000 }));
    /** The reply is held back, so a call that needs a second round trip can't send it. */
    const sendsAllAtOnce = async (call: () => Promise<unknown>) => {
      run.world.network.block('s1', 'c1');
      const { calling } = await run.perform(() => ({ calling: call() }));
      await run.runFor(50);
      const sent = run.wire.messages.request;
      run.world.network.unblock('s1', 'c1');
      await run.perform(() => calling);
      return run.wire.messages.request === sent;
    };
    expect(await sendsAllAtOnce(() => jobs.counts())).toBe(true);
    expect(await sendsAllAtOnce(() => jobs.add('', { id: 'second' }))).toBe(true);
    // The watch is removed afterwards.
    vi.spyOn(run.client, 'removeWatches').mockResolvedValue(undefined);
    expect(await sendsAllAtOnce(() => jobs.result('first'))).toBe(true);
  });

  it('known ids cost one refused transaction, and not one each', async () => {
    const { run, jobs } = await withJobs();
    await run.perform(() => jobs.add('', { id: 'known' }));
    const before = run.server.database.lastZxid;
    for (const id of numbers(20))
      await run.perform(() => jobs.add('', { id: 'known' }).then(() => jobs.add('', { id })));
    expect(run.server.database.lastZxid - before).toBe(41n);
  });
});

describe('a page', () => {
  it('of a long queue shows first what runs first, and the next one lists no names', { tags: ['long'] }, async () => {
    const { run, jobs, others } = await withJobs({ partitions: 64 });
    const ids = numbers(26_000);
    const added = ids.map((id, priority) => ({ data: '', id, priority, delayMs: priority % 2 }));
    await run.performElsewhere(() => others.addBulk(added.reverse()));
    await run.runFor(1000);
    const page = async (offset: number) =>
      idsOf(await run.perform(() => jobs.getJobs('waiting', { offset, limit: 100 })));
    for (const offset of [0, 24_950, 25_950]) expect(await page(offset)).toEqual(ids.slice(offset, offset + 100));
    const listed = countNames(run.client);
    expect([await page(100), listed()]).toEqual([ids.slice(100, 200), 0]);
  });

  it('has all jobs without a limit, and takes a limit of any size', { tags: ['long'] }, async () => {
    const { run, jobs } = await withJobs();
    const ids = numbers(10_050);
    await run.perform(() => jobs.addBulk(ids.map((id) => ({ data: '', id }))));
    for (const options of [{}, { where: () => true }, { limit: 20_000 }])
      expect(idsOf(await run.perform(() => jobs.getJobs('waiting', options)))).toEqual(ids);
  });

  it.each([
    ['a backlog', 600, 0],
    ['a short queue that is refilled', 12, 1],
  ])('is full while workers finish the jobs of %s', async (_, count, refills) => {
    const { run, jobs, others } = await withJobs({ partitions: 64 });
    await run.performElsewhere(() => others.addBulk(numbers(count).map((data) => ({ data }))));
    await run.performElsewhere(() => others.work((job) => refills && job.followUp(others, ''), { concurrency: 4 }));
    for (let page = 0; page < 10; page++)
      expect(await run.perform(() => jobs.getJobs('waiting', { limit: 5 }))).toHaveLength(5);
  });

  it('follows the time, although no folder changes', async () => {
    const { run, jobs } = await withJobs({ partitions: 1 });
    await run.perform(() => jobs.addBulk([1, 2, 3].map((n) => ({ data: '', id: `${n}`, delayMs: n * 1000 - 500 }))));
    const readers = { waiting: jobs, delayed: newJobs(run.client).jobs };
    const look = async (state: keyof typeof readers) =>
      idsOf(await run.perform(() => readers[state].getJobs(state))).join('');
    for (const expected of ['|123', '1|23', '12|3', '123|']) {
      expect(`${await look('waiting')}|${await look('delayed')}`).toBe(expected);
      await run.runFor(1000);
    }
  });

  it('has results that exceed what one reply may hold', { tags: ['long'] }, async () => {
    const { run, jobs } = await withJobs({ keepDone: { bytes: 1e9 } });
    jobs.work(() => 'x'.repeat(990_000));
    await run.perform(() => jobs.addBulk(numbers(70).map((data) => ({ data }))));
    await run.runFor(5000);
    expect(await run.perform(async () => (await jobs.getJobs('done')).length)).toBe(70);
  });

  it('shows a job that this client may not read, without its data', async () => {
    const { run, jobs } = await withJobs();
    await run.perform(() => jobs.addBulk(['a', 'secret', 'b'].map((id) => ({ data: id, id }))));
    await run.perform(() => run.client.setACL('/jobs/jobs/secret', [{ ...OPEN_ACL[0], perms: Permission.ADMIN }]));
    const page = await run.perform(() => jobs.getJobs('waiting'));
    expect(page.map(({ id, data }) => `${id} ${data}`)).toEqual(['a a', 'secret undefined', 'b b']);
  });
});

it.each([2, 20])('reading calls notice a queue that was made anew with %i partitions', async (partitions) => {
  const { run, jobs } = await withJobs();
  await run.perform(() => jobs.add('old').then(() => jobs.counts()));
  await run.performElsewhere(() => run.other.delete('/jobs', { children: true }));
  const { jobs: anew } = newJobs(run.other, { partitions });
  const ids = numbers(20);
  await run.performElsewhere(() => anew.addBulk(ids.map((id) => ({ data: id, id, delayMs: 60_000 }))));
  expect(await run.perform(() => jobs.counts())).toEqual({ ...NO_JOBS, delayed: 20 });
  expect(idsOf(await run.perform(() => jobs.getJobs('delayed')))).toEqual(ids);
  for (const id of ids) expect(await run.perform(() => jobs.getJob(id))).toMatchObject({ state: 'delayed' });
});
