/** `removeAll` and `retryAll`. */
import { describe, expect, it } from 'vitest';
import { Permission } from 'zookeeper-client-ts';
import { numbers } from '../../../support/recipes/queue.fixture.ts';
import { NO_JOBS } from '../jobs.fixture.ts';
import { invalid, withFeatures } from './features.fixture.ts';

describe('removeAll', () => {
  const STATES = ['waiting', 'delayed', 'failed', 'done'] as const;

  it.each(STATES)('takes only the %s jobs, and only those that are old enough', async (state) => {
    const { run, serve, add, ask } = await withFeatures();
    await serve({ attempts: 1, concurrency: 2 });
    await add('running', 'hold', { key: 'k' });
    for (const age of ['old', 'new']) {
      await run.runFor(10_000);
      await add(`${age} done`);
      await add(`${age} failed`, 'fail');
      await add(`${age} delayed`, 'ok', { delayMs: 600_000 });
      await add(`${age} waiting`, 'ok', { key: 'k' });
    }
    const all = run.childrenAt('/jobs/jobs');
    const gone = () => all.filter((id) => run.textAt(`/jobs/jobs/${id}`) === undefined);
    expect([await ask((queue) => queue.removeAll(state, { olderThanMs: 5_000 })), gone()]).toEqual([
      1,
      [`old ${state}`],
    ]);
    expect([await ask((queue) => queue.removeAll(state)), gone()]).toEqual([1, [`new ${state}`, `old ${state}`]]);
  });

  it('counts blocked jobs and due ones as waiting, and leaves no key behind', async () => {
    const { run, add, addEach, ask, counts } = await withFeatures();
    await addEach(numbers(3), 'ok', { key: 'k' });
    await add('due', 'ok', { delayMs: 1 });
    await add('later', 'ok', { delayMs: 60_000, key: 'other' });
    await add('behind later', 'ok', { key: 'other' });
    expect(await counts()).toEqual({ ...NO_JOBS, waiting: 5, delayed: 1 });
    expect(await ask((queue) => queue.removeAll('waiting'))).toBe(5);
    expect([run.childrenAt('/jobs/jobs'), run.childrenAt('/jobs/keys')]).toEqual([['later'], ['other']]);
  });

  it('passes the key of a delayed job on, and rejects those who wait for it', async () => {
    const { serve, add, ask, started } = await withFeatures();
    await serve();
    const added = await add('later', 'ok', { delayMs: 60_000, key: 'k' });
    await add('behind', 'ok', { key: 'k' });
    const both = await ask((queue) =>
      Promise.all([added.result().catch(({ name }) => name), queue.removeAll('delayed')]),
    );
    expect([both, started()]).toEqual([['JobNotFoundError', 1], ['behind']]);
  });

  it('takes many transactions, and leaves the jobs that arrive or are replaced meanwhile', {
    tags: ['long'],
  }, async () => {
    const { run, jobs, others, addEach } = await withFeatures();
    await addEach(numbers(300));
    run.world.network.shape('s1', 'c1', { delayMs: [10, 10] });
    let removed: number | undefined;
    await run.perform(() => void jobs.removeAll('waiting').then((count) => (removed = count)));
    await run.runUntil(() => run.childrenAt('/jobs/waiting/0').length < 300, 5_000);
    await run.performElsewhere(() =>
      others.addBulk(['299', 'new'].map((id) => ({ id, data: 'ok', ifKnown: 'replace' }))),
    );
    await run.runUntil(() => removed !== undefined, 20_000);
    expect([removed, run.childrenAt('/jobs/jobs')]).toEqual([299, ['299', 'new']]);
  });

  it('stops when its queue is closed', async () => {
    const { run, jobs, addEach, soon } = await withFeatures();
    await addEach(numbers(3));
    const [outcome] = await run.perform(() => Promise.allSettled([jobs.removeAll('waiting'), jobs.close()]));
    await soon();
    expect([outcome, run.childrenAt('/jobs/jobs')]).toMatchObject([{ reason: { code: 'RECIPE_STATE' } }, numbers(3)]);
  });

  it('counts each job once when two processes call it', async () => {
    const { run, jobs, others, addEach } = await withFeatures();
    await addEach(numbers(10), 'ok', { key: 'k' });
    const [one, other] = await run.perform(() => Promise.all([jobs.removeAll('waiting'), others.removeAll('waiting')]));
    expect([one + other, run.childrenAt('/jobs/jobs')]).toEqual([10, []]);
  });

  it('reports a job that it may not read, and goes on', async () => {
    const { run, jobs, errors, addEach, allow } = await withFeatures();
    await addEach(numbers(3));
    await allow('/jobs/jobs/1', Permission.ADMIN);
    expect(await run.perform(() => jobs.removeAll('waiting'))).toBe(2);
    expect([run.childrenAt('/jobs/jobs'), errors]).toMatchObject([['1'], [{ code: 'NO_AUTH' }]]);
  });
});

describe('retryAll', () => {
  it('keeps the order of a key through many transactions, and ends though the jobs fail again', {
    tags: ['long'],
  }, async () => {
    const { run, serve, addEach, ask, started, counts } = await withFeatures();
    const ids = numbers(270);
    await addEach(ids, 'fail', { key: 'k' });
    await serve({ attempts: 1 });
    await run.runUntil(() => started().length === 270, 5_000);
    await run.runFor(100);
    expect(await ask((queue) => queue.retryAll('failed'))).toBe(270);
    await run.runFor(2_000);
    expect([started(), await counts()]).toEqual([[...ids, ...ids], { ...NO_JOBS, failed: 270 }]);
  });

  it('takes only the failed jobs that are old enough, and no cancelled one', async () => {
    const { run, serve, add, ask, runs } = await withFeatures();
    await serve({ attempts: 1 });
    await add('done');
    await add('old', 'fail');
    await add('cancelled', 'ok', { delayMs: 60_000 });
    await ask((queue) => queue.cancel('cancelled'));
    await add('added early, failed late', 'fail', { delayMs: 9_000 });
    await run.runFor(10_000);
    runs.length = 0;
    expect(await ask((queue) => queue.retryAll('failed', { olderThanMs: 5_000 }))).toBe(1);
    expect(runs.map(({ id, job }) => [id, job.attempt])).toEqual([['old', 1]]);
  });

  it('runs done jobs again, unless their data was too large to keep', async () => {
    const { serve, add, ask, started } = await withFeatures();
    await serve();
    await add('small');
    await add('large', 'x'.repeat(20_000));
    expect([await ask((queue) => queue.retryAll('done')), started()]).toEqual([1, ['small', 'large', 'small']]);
  });

  it('takes jobs that together exceed a request', { tags: ['long'] }, async () => {
    const { run, jobs, addEach, ask, counts } = await withFeatures();
    await addEach(numbers(3), 'x'.repeat(400_000));
    const stop = jobs.work(() => Promise.reject(new Error('planned')), { attempts: 1 });
    await run.runFor(500);
    await run.perform(() => stop());
    expect([await ask((queue) => queue.retryAll('failed')), await counts()]).toEqual([3, { ...NO_JOBS, waiting: 3 }]);
  });
});

it('the bulk calls refuse impossible states and ages, and create no queue', async () => {
  const { run, ask } = await withFeatures();
  await expect(ask((queue) => queue.removeAll('running' as never))).rejects.toMatchObject(invalid('state'));
  await expect(ask((queue) => queue.removeAll(undefined as never))).rejects.toMatchObject(invalid('state'));
  await expect(ask((queue) => queue.retryAll('waiting' as never))).rejects.toMatchObject(invalid('state'));
  for (const olderThanMs of [-1, Number.NaN, new Date() as never])
    await expect(ask((queue) => queue.removeAll('done', { olderThanMs }))).rejects.toMatchObject(
      invalid('olderThanMs'),
    );
  expect(await ask((queue) => Promise.all([queue.removeAll('done'), queue.retryAll('failed')]))).toEqual([0, 0]);
  expect(run.textAt('/jobs')).toBeUndefined();
});
