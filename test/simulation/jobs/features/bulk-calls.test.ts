/** `removeAll` and `retryAll`, and the `where` that they share with `getJobs`. */
import { describe, expect, it, vi } from 'vitest';
import { Permission } from 'zookeeper-client-ts';
import { numbers } from '../../../support/recipes/queue.fixture.ts';
import { NO_JOBS } from '../jobs.fixture.ts';
import { invalid, withFeatures, withLimits } from './features.fixture.ts';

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

  it.each([
    ['waiting', { concurrency: 2 }],
    ['delayed', { concurrency: 2 }],
    ['waiting', { concurrency: 2, rate: { max: 1, perMs: 600_000, burst: 2 } }],
    ['delayed', { concurrency: 3, rate: { max: 1, perMs: 600_000, burst: 2 } }],
  ] as const)("takes the %s jobs by their own time, under a key's %j", async (state, perKey) => {
    const { run, serve, add, ask, info } = await withLimits({ perKey });
    await serve({ concurrency: 5, retryPauseMs: 600_000 });
    await add('running', 'hold', { key: 'k' });
    await add('delayed in its seat', 'fail', { key: 'k' });
    await add('waiting for the limit', 'ok', { key: 'k' });
    await add('delayed in the line', 'ok', { key: 'k', delayMs: 600_000 });
    await add('waiting in the line', 'ok', { key: 'k', delayMs: 1 });
    await add('delayed with the key', 'ok', { key: 'other', delayMs: 600_000 });
    const throttled = await info('waiting for the limit');
    expect(throttled).toMatchObject({ state: 'waiting', dueAt: throttled?.addedAt });
    expect(await ask((queue) => queue.promote('waiting for the limit'))).toBe(false);
    const listed = await ask((queue) => queue.getJobs(state));
    expect(listed.some(({ id }) => id === throttled?.id)).toBe(state === 'waiting');
    const found = await ask((queue) => queue.getJobs(state, { where: (job) => job.state === state }));
    expect(found.map(({ id }) => id).sort()).toEqual(run.childrenAt('/jobs/jobs').filter((id) => id.startsWith(state)));
    const others = run.childrenAt('/jobs/jobs').filter((id) => !id.startsWith(state));
    await ask((queue) => queue.removeAll(state));
    expect(run.childrenAt('/jobs/jobs')).toEqual(others);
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

describe('where', () => {
  const isOdd = ({ id }) => Number(id.at(-1)) % 2 === 1;
  const CALLS = ['getJobs', 'retryAll', 'removeAll'] as const;

  it('sees each job of each state as getJobs gives it, and selects for every call', async () => {
    const { serve, addEach, ask, counts } = await withFeatures();
    await serve({ attempts: 1, concurrency: 6 });
    const kinds = {
      done: ['ok'],
      failed: ['fail'],
      running: ['hold'],
      delayed: ['ok', { delayMs: 600_000 }],
      waiting: ['ok', { key: 'k' }],
    };
    for (const [state, how] of Object.entries(kinds)) {
      await addEach(
        numbers(6).map((n) => state + n),
        ...how,
      );
      const all = await ask((queue) => queue.getJobs(state));
      const seen = [];
      const where = (job) => seen.push(job) && isOdd(job);
      const page = await ask((queue) => queue.getJobs(state, { where, offset: 1, limit: 1 }));
      const second = all.filter(isOdd)[1];
      expect([page, seen.splice(0)]).toEqual([[second], all.slice(0, all.indexOf(second) + 1)]);
      if (state === 'running') continue;
      expect([await ask((queue) => queue.removeAll(state, { where })), new Set(seen)]).toEqual([3, new Set(all)]);
      expect(await ask((queue) => queue.getJobs(state))).toEqual(all.filter((job) => !isOdd(job)));
    }
    expect(await ask((queue) => queue.retryAll('failed', { where: ({ id }) => id === 'failed2' }))).toBe(1);
    expect(await counts()).toEqual({ done: 3, failed: 2, running: 6, dependent: 0, delayed: 3, waiting: 4 });
  });

  it('changes nothing if it is no function, is async, throws, or is aborted', async () => {
    const { serve, addEach, ask, counts } = await withFeatures();
    await addEach(numbers(3), 'fail');
    await (await serve({ attempts: 1 }))();
    for (const method of CALLS) {
      const call = (options) =>
        expect(
          ask((queue) => queue[method]('failed', options)),
          method,
        ).rejects;
      for (const where of [null, 'text', { key: 'k' }, async () => false, () => Promise.reject(new Error('late'))])
        await call({ where }).toMatchObject(invalid('where'));
      await call({ where: ({ result }) => result.missing }).toBeInstanceOf(TypeError);
      const stop = new AbortController();
      const where = vi.fn(() => !stop.abort('stopped'));
      await call({ where, signal: stop.signal }).toBe('stopped');
      expect(where).toHaveBeenCalledOnce();
    }
    expect(await counts()).toEqual({ ...NO_JOBS, failed: 3 });
  });

  it('spares a job that is promoted or replaced after it has matched', async () => {
    const { run, addEach, ask } = await withFeatures();
    await addEach(numbers(3), 'ok', { delayMs: 600_000 });
    await ask((queue) => {
      const changes = [
        () => queue.promote('0'),
        () => queue.add('new', { id: '1', ifKnown: 'replace', delayMs: 600_000 }),
      ];
      return queue.removeAll('delayed', { where: ({ id }) => !void changes[id]?.() });
    });
    expect(run.childrenAt('/jobs/jobs')).toEqual(['0', '1']);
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
