/** The limits in bytes of a queue without options. */
import { describe, expect, it, vi } from 'vitest';
import { JobQueue, schedule } from 'zookeeper-recipes-ts';
import { Reader } from '../../../recipes/src/requests/reader.ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { numbers } from '../../support/recipes/queue.fixture.ts';
import { NO_JOBS, newJobs, withJobs } from './jobs.fixture.ts';

const LARGE = 'x'.repeat(900_000);
/** So many large jobs fit into 64 MiB, and half of them into 32 MiB. */
const FITTING = 74;
const bulkOf = (count: number, data = LARGE) => numbers(count).map(() => ({ data }));
const outcomeOf = (adding: Promise<{ outcome: string }>) =>
  adding.then(
    ({ outcome }) => outcome,
    ({ message }) => /raise (\w+)$/.exec(message)?.[1] ?? message,
  );
const fail = () => Promise.reject(new Error('planned'));
const storedIn = (run: ClientWorld) => run.childrenAt('/jobs/jobs').length;

describe('with no options', { tags: ['long'] }, () => {
  it('add refuses beyond 64 MiB of unfinished jobs, also for a producer that starts late or was idle', async () => {
    const { run, jobs, others } = await withJobs();
    await run.perform(() => jobs.add('small'));
    await run.performElsewhere(() => others.addBulk(bulkOf(FITTING)));
    await run.runFor(2_000);
    const late = new JobQueue(run.client.usingNamespace(null), '/jobs');
    for (const queue of [jobs, late])
      expect(await run.perform(() => outcomeOf(queue.add(LARGE)))).toBe('maxBacklogBytes');
    await run.performElsewhere(() => others.removeAll('waiting'));
    expect(await run.perform(() => outcomeOf(jobs.add(LARGE)))).toBe('added');
  });

  it('queue objects for 100 requests at once share the room', async () => {
    const { run } = await withJobs();
    const add = () => outcomeOf(newJobs(run.client).jobs.add(LARGE));
    const outcomes = await run.perform(() => Promise.all(numbers(100).map(add)));
    expect([new Set(outcomes), storedIn(run)]).toEqual([new Set(['added', 'maxBacklogBytes']), FITTING]);
  });

  it('twenty producers that start together exceed the limit by at most a job each', async () => {
    const { run } = await withJobs();
    const fill = async () => {
      // Each view counts for itself, as another process does.
      const { jobs } = newJobs(run.client.usingNamespace('app'));
      while ((await outcomeOf(jobs.add(LARGE))) === 'added');
    };
    await run.perform(() => Promise.all(numbers(20).map(fill)));
    expect(run.childrenAt('/app/jobs/jobs').length).toSatisfy((count) => count >= FITTING && count <= FITTING + 20);
  });

  it('add refuses beside 64 MiB of failed jobs, which all stay, until some are removed', async () => {
    const { run, jobs, others, counts } = await withJobs();
    others.work(fail, { attempts: 1 });
    let outcome = 'added';
    for (; outcome === 'added'; await run.runFor(100)) outcome = await run.perform(() => outcomeOf(jobs.add(LARGE)));
    await run.runFor(60_000);
    expect([outcome, await counts()]).toEqual(['maxFailedBytes', { ...NO_JOBS, failed: FITTING + 1 }]);
    await expect(run.perform(() => jobs.add('small'))).rejects.toThrow(/failed or cancelled jobs: call removeAll/);
    for (const options of [{ maxFailedBytes: 1e8 }, { keepFailed: { bytes: 1e8 } }])
      expect(await run.perform(() => outcomeOf(newJobs(run.client, options).jobs.add('small')))).toBe('added');
    await run.perform(() => jobs.removeAll('failed'));
    expect(await run.perform(() => outcomeOf(jobs.add(LARGE)))).toBe('added');
  });

  it.each([
    [undefined, FITTING / 2],
    [{ count: 100 }, 50],
  ])('with keepDone %j, %i of 50 large results stay', async (keepDone, kept) => {
    const { run, jobs } = await withJobs({ keepDone });
    jobs.work(() => LARGE);
    for (const id of numbers(50)) await run.perform(async () => (await jobs.add('', { id })).result());
    await run.runFor(2_500);
    expect(run.childrenAt('/jobs/jobs').sort()).toEqual(numbers(50).slice(-kept).sort());
  });

  it('large jobs among many small ones count as what they are', async () => {
    const { run, jobs, others } = await withJobs({ partitions: 64 });
    await run.performElsewhere(() => others.addBulk([...bulkOf(8_000, 's'), ...bulkOf(60)]));
    let added = 0;
    while ((await run.perform(() => outcomeOf(jobs.add(LARGE)))) === 'added') added++;
    // The small ones take the room of one or two, by their estimate.
    expect(60 + added).toBeOneOf([FITTING - 2, FITTING - 1]);
  });
});

it('a queue object for each request lists a backlog of small jobs only once', async () => {
  const { run, others } = await withJobs();
  await run.performElsewhere(() => others.addBulk(bulkOf(300, 'small')));
  const lists = vi.spyOn(Reader.prototype, 'children');
  for (const data of numbers(20)) await run.perform(() => newJobs(run.client).jobs.add(data));
  expect(lists.mock.calls.filter(([path]) => path === '/jobs/waiting/0')).toHaveLength(1);
  lists.mockRestore();
});

it.each([{ maxBacklog: 1 }, { maxBacklogBytes: 150 }, { maxFailedBytes: 1 }])(
  'retries, requeues, follow-ups and ticks pass a queue that is full by %j',
  async (options) => {
    const { run, jobs, others } = await withJobs(options);
    const unlimited = newJobs(run.other).jobs;
    const failing = [{ data: 'retry', id: 'a' }, { data: 'retryAll' }, { data: 'stays' }];
    await run.performElsewhere(() => unlimited.addBulk([...failing, { data: 'later', delayMs: 3_600_000 }]));
    const stop = others.work(fail, { attempts: 1 });
    await run.runFor(500);
    await run.performElsewhere(() => stop());
    await expect(run.perform(() => jobs.add('refused'))).rejects.toMatchObject({ code: 'JOB_QUEUE_FULL' });

    const ran = new Set<string>();
    jobs.work((job) => {
      if (job.data === 'retry' && job.attempt === 1) throw new Error('once');
      if (job.data === 'retry') job.followUp(jobs, 'follow-up');
      ran.add(job.data);
    });
    await run.perform(() => jobs.retry('a'));
    await run.perform(() => jobs.retryAll('failed', { where: ({ data }) => data === 'retryAll' }));
    await run.perform(() => jobs.setSchedule('stored', { everyMs: 1_000 }, 'stored tick'));
    schedule(run.client, '/ticks', { everyMs: 1_000 }, { queue: jobs, data: 'tick' });
    await run.runFor(5_000);
    expect(ran).toEqual(new Set(['retry', 'retryAll', 'follow-up', 'stored tick', 'tick']));
  },
);

it('jobs that replace failed or cancelled ones pass the limit of those', async () => {
  const { run, jobs, counts } = await withJobs({ maxFailedBytes: 1 });
  const bulk = numbers(4).map((id) => ({ id, data: 'x' }));
  await run.perform(() => jobs.addBulk(bulk));
  await run.perform(() => Promise.all(bulk.map(({ id }) => jobs.cancel(id))));
  await expect(run.perform(() => jobs.addBulk([...bulk, { data: 'new' }]))).rejects.toThrow('maxFailedBytes');
  expect(await run.perform(() => outcomeOf(jobs.add('x', { id: '0' })))).toBe('added');
  await run.perform(() => jobs.addBulk(bulk.slice(0, 3)));
  expect(await counts()).toEqual({ ...NO_JOBS, waiting: 3, failed: 1 });
});
