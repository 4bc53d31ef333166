/** What a queue keeps: limits in bytes, jobs past their retention, and the results of those who added them. */
import { describe, expect, it } from 'vitest';
import { OPEN_ACL, Permission } from 'zookeeper-client-ts';
import type { Job, JobQueueOptions } from 'zookeeper-recipes-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { numbers } from '../../support/recipes/queue.fixture.ts';
import { ageZnodes, COUNTER_MAX } from '../../support/simulator/old-age.ts';
import { NO_JOBS, newJobs, withJobs } from './jobs.fixture.ts';

const bytesOf = (run: ClientWorld) =>
  run.childrenAt('/jobs/jobs').reduce((sum, id) => sum + (run.textAt(`/jobs/jobs/${id}`)?.length ?? 0), 0);

/** Only the worker has the options. It fails the jobs whose data begins with `bad`, and returns the data of the others. */
async function withWorker(options: JobQueueOptions<string>) {
  const world = await withJobs();
  const echo = ({ data }: Job<string>) => (data.startsWith('bad') ? Promise.reject(new Error(data)) : data);
  const stop = newJobs(world.run.other, options).jobs.work(echo, { attempts: 1 });
  const finish = async (data: string, id: string) => {
    const added = await world.run.perform(() => world.jobs.add(data, { id }));
    await world.run.runFor(100);
    return added;
  };
  return { ...world, stop: () => world.run.performElsewhere(() => stop()), finish };
}

describe('a job past its retention', () => {
  it.each([
    ['done', 'good', { keepDone: { count: 0 } }],
    ['failed', 'bad', { keepFailed: { count: 0 } }],
    ['done', 'good', { keepDone: { ageMs: 20 } }],
    ['failed', 'bad', { keepFailed: { bytes: 0 } }],
  ] as const)('is absent for every call: %s, %s, %j', async (state, data, options) => {
    const { run, jobs, finish, counts, info } = await withWorker(options);
    await finish(data, 'id');
    expect([await info('id'), await run.perform(() => jobs.getJobs(state)), await counts()]).toEqual([
      undefined,
      [],
      NO_JOBS,
    ]);
    expect(await run.perform(() => jobs.retry('id'))).toBe(false);
    expect(await finish(data, 'id')).toMatchObject({ outcome: 'added' });
    await run.runFor(5000);
    expect(run.childrenAt('/jobs/jobs')).toEqual([]);
  });

  it('is absent as soon as enough later jobs have ended', async () => {
    const { run, jobs, finish, counts, info } = await withWorker({ keepDone: { count: 2 } });
    for (const id of ['a', 'b', 'c']) await finish(id, id);
    expect([await info('a'), await info('b'), await counts()]).toMatchObject([undefined, { id: 'b' }, { done: 2 }]);
    expect(await run.perform(() => jobs.getJobs('done'))).toMatchObject([{ id: 'c' }, { id: 'b' }]);
    expect([await finish('b', 'b'), await finish('a', 'a')]).toMatchObject([
      { outcome: 'ignored' },
      { outcome: 'added' },
    ]);
  });

  it('is absent although no worker is left to remove it', async () => {
    const { run, finish, stop, counts, info } = await withWorker({ keepDone: { ageMs: 10_000 } });
    await finish('old', 'id');
    await stop();
    expect([await info('id'), await counts()]).toMatchObject([{ state: 'done' }, { done: 1 }]);
    await run.runFor(10_000);
    expect([await info('id'), await counts()]).toEqual([undefined, NO_JOBS]);
    expect(await finish('new', 'id')).toMatchObject({ outcome: 'added' });
  });

  it('is absent although the first worker has died before it stored the limits', async () => {
    const { run, jobs, others } = await withJobs({ keepDone: { count: 0 } });
    await run.perform(() => jobs.resume());
    await run.performElsewhere(() => run.other.create('/jobs/workers/0', { mode: 'EPHEMERAL' }));
    jobs.work(() => undefined);
    await run.performElsewhere(async () => (await others.add('first', { id: 'a' })).result());
    expect(await run.performElsewhere(() => others.add('second', { id: 'a' }))).toMatchObject({ outcome: 'added' });
  });

  it('does not swallow a follow-up', async () => {
    const { run, jobs } = await withJobs({ keepDone: { count: 0 } });
    const seen: string[] = [];
    jobs.work((job) => seen.push(job.data) && job.data === 'b' && job.followUp(jobs, 'again', { id: 'a' }));
    for (const id of ['a', 'b']) await run.perform(async () => (await jobs.add(id, { id })).result());
    await run.runFor(100);
    expect(seen).toEqual(['a', 'b', 'again']);
  });

  it('is judged by the limits of the present worker', async () => {
    const { run, others, finish, stop, info } = await withWorker({ keepDone: { count: 0 } });
    await finish('a', 'a');
    await stop();
    others.work(() => undefined);
    await finish('b', 'b');
    expect([await info('b'), run.textAt('/jobs/done')]).toMatchObject([{ state: 'done' }, '']);
  });

  it('goes although the worker may not read its record, and somebody else removes jobs too', async () => {
    const { run, jobs, finish } = await withWorker({ keepDone: { ageMs: 5000 } });
    await run.perform(() => jobs.addBulk(numbers(4).map((id) => ({ data: id, id }))));
    await finish('last', 'last');
    await run.runFor(2000);
    await run.perform(() => jobs.remove('0'));
    await run.perform(() => run.client.setACL('/jobs/jobs/1', [{ ...OPEN_ACL[0], perms: Permission.ADMIN }]));
    await run.runFor(5000);
    expect(run.childrenAt('/jobs/jobs')).toEqual([]);
  });
});

describe('whoever added a job', () => {
  const NONE = { keepDone: { count: 0 }, keepFailed: { count: 0 } };

  it('gets its result three seconds later, although none is kept', async () => {
    const { run, finish } = await withWorker(NONE);
    const added = await finish('a', 'id');
    await run.runFor(3000);
    expect(await run.perform(() => added.result())).toBe('a');
  });

  it('gets its own end after the id was used again', async () => {
    const { run, finish } = await withWorker(NONE);
    const added = [await finish('a', 'id'), await finish('bad', 'id'), await finish('c', 'id')];
    const results = await run.perform(() => Promise.all(added.map((job) => job.result().catch(({ code }) => code))));
    expect(results).toEqual(['a', 'JOB_FAILED', 'c']);
  });

  it('gets its own end while the version of the record wraps', async () => {
    const { run, finish } = await withWorker({ keepDone: { count: 0 } });
    ageZnodes(run.server.database.tree, { versionEnd: COUNTER_MAX, stepsMax: 6 });
    const added = [];
    for (const data of numbers(6)) added.push(await finish(data, 'a'));
    for (const [n, job] of added.entries()) expect(await run.perform(() => job.result())).toBe(`${n}`);
  });

  it('gets the result of a replacement only if its job had not ended', async () => {
    const { run, jobs } = await withJobs();
    const add = (data: string) => run.perform(() => jobs.add(data, { id: 'id', ifKnown: 'replace' }));
    const added = [await add('a'), await add('b')];
    jobs.work(({ data }) => data);
    await run.runFor(200);
    added.push(await add('c'));
    expect(await run.perform(() => Promise.all(added.map((job) => job.result())))).toEqual(['b', 'b', 'c']);
  });

  it('gets the result of a retry by hand', async () => {
    const { run, jobs } = await withJobs();
    let runs = 0;
    jobs.work(() => (++runs === 1 ? Promise.reject('once') : runs), { attempts: 1 });
    const added = await run.perform(() => jobs.add('a', { id: 'id' }));
    await run.runFor(200);
    await run.perform(() => jobs.retry('id'));
    expect(await run.perform(() => added.result())).toBe(2);
  });

  it.each([
    ['removed', 'a', 5000, 1],
    ['too large to carry on', 'a'.repeat(200_000), 0, 1],
    ['pushed out by later ones', 'a', 0, 20],
  ])("never gets another job's result when its own was %s", async (_, data, pauseMs, later) => {
    const { run, finish } = await withWorker(NONE);
    const added = await finish(data, 'id');
    await run.runFor(pauseMs);
    for (const next of numbers(later)) await finish(next, 'id');
    await expect(run.perform(() => added.result())).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' });
  });

  it('gets large results, although together they exceed a transaction', async () => {
    const { run, jobs, errors } = await withJobs(NONE);
    jobs.work(({ data }) => data.repeat(100_000), { concurrency: 20 });
    const addAll = (data: string) => run.perform(() => jobs.addBulk(numbers(20).map((id) => ({ data, id }))));
    const first = await addAll('a');
    await run.runFor(1000);
    const added = [...first, ...(await addAll('b'))];
    const results = await run.perform(() => Promise.all(added.map((job) => job.result())));
    expect([results.map((result) => String(result)[0]).join(''), errors]).toEqual([
      'a'.repeat(20) + 'b'.repeat(20),
      [],
    ]);
  });

  it('does not keep the largest job from taking its id', async () => {
    const { run, finish } = await withWorker(NONE);
    await finish('a'.repeat(100_000), 'id');
    const added = await finish('b'.repeat(999_990), 'id');
    expect(await run.perform(() => added.result())).toHaveLength(999_990);
  });
});

describe('a limit in bytes', () => {
  it('keeps the newest done jobs that fit, with their results', async () => {
    const { run, jobs } = await withJobs({ keepDone: { bytes: 35_000 } });
    jobs.work(() => 'x'.repeat(10_000));
    for (const id of numbers(9)) await run.perform(async () => (await jobs.add('', { id })).result());
    await run.runFor(2500);
    expect(run.childrenAt('/jobs/jobs')).toEqual(['6', '7', '8']);
  });

  it('counts failed jobs of less than a KiB', async () => {
    const { run, jobs } = await withJobs({ keepFailed: { bytes: 20_000 } });
    jobs.work(() => Promise.reject('planned'), { attempts: 1, concurrency: 10 });
    await run.perform(() => jobs.addBulk(numbers(300).map(() => ({ data: 'x'.repeat(700) }))));
    await run.runFor(3000);
    expect(Math.ceil(bytesOf(run) / 1000)).toBe(20);
  });

  it.each([500, 1900, 30_000])('refuses jobs of %i bytes from any producer, until there is room', async (size) => {
    const { run, jobs, others } = await withJobs({ maxBacklogBytes: 100_000 });
    const data = 'x'.repeat(size);
    let error: unknown;
    for (let at = 0; error === undefined && at < 1000; at++) {
      const options = { key: at % 3 === 0 ? 'k' : undefined, delayMs: at % 5 };
      const adding =
        at % 2 ? run.perform(() => jobs.add(data, options)) : run.performElsewhere(() => others.add(data, options));
      error = await adding.then(
        () => undefined,
        (reason) => reason,
      );
    }
    expect(error).toMatchObject({
      code: 'JOB_QUEUE_FULL',
      message: expect.stringMatching(/100000 bytes.*maxBacklogBytes/),
    });
    expect(Math.abs(bytesOf(run) + size / 2 - 100_000)).toBeLessThan(size / 2 + 1000);
    jobs.work(() => undefined);
    await run.runFor(5000);
    expect(await run.perform(() => jobs.add(data))).toMatchObject({ outcome: 'added' });
  });

  it('lets a full queue ignore a known id, and replace a job by one that is no larger', async () => {
    const { run, jobs } = await withJobs({ maxBacklogBytes: 1200 });
    const add = (size: number, ifKnown?: 'replace') =>
      run
        .perform(() => jobs.add('x'.repeat(size), { id: 'id', ifKnown }))
        .then(
          ({ outcome }) => outcome,
          ({ code }) => code,
        );
    const outcomes = [
      await add(2000),
      await add(1000),
      await add(2000),
      await add(1000, 'replace'),
      await add(2000, 'replace'),
    ];
    expect(outcomes).toEqual(['JOB_QUEUE_FULL', 'added', 'ignored', 'replaced', 'JOB_QUEUE_FULL']);
  });
});
