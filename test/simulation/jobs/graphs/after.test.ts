/** A job with `after` waits for other jobs, and gets their results. */
import { describe, expect, it } from 'vitest';
import type { JobOptions, JobQueueOptions } from 'zookeeper-recipes-ts';
import { invalid, withFeatures } from '../features/features.fixture.ts';
import { NO_JOBS, newJobs, treeAt } from '../jobs.fixture.ts';

const failedFor = (what: string) => ({
  state: 'failed',
  error: { name: 'InputFailedError', code: 'INPUT_FAILED', message: expect.stringContaining(what) },
});

/** `books` is a second queue of the client that calls. */
async function withGraph(options: JobQueueOptions<string> = {}) {
  const world = await withFeatures(options);
  const { run, ask, others, lastRun } = world;
  const { jobs: books } = newJobs(run.other, options, '/books');
  return {
    ...world,
    books,
    inputsOf: (id: string) => run.perform(() => lastRun(id).job.inputs()),
    addBook: (ids: readonly string[]) =>
      ask(() => books.add('book', { id: 'book', after: ids.map((id) => ({ queue: others, id })) })),
    book: () => ask(() => books.getJob('book')),
    refusalOf: (more: JobOptions) => ask((queue) => queue.add('ok', more).catch((error: unknown) => error)),
    /** What the graphs of both queues have stored. */
    stored: () =>
      ['/jobs', '/books']
        .flatMap((path) => treeAt(run, `${path}/layout-3`))
        .filter((path) => /layout-3\/(inputs|countdowns|outputs|results|notices)\//.test(path)),
  };
}

describe('a job with inputs', () => {
  it('is dependent until all are done, takes no worker, and gets their results in its order', async () => {
    const { serve, add, addEach, inRun, finish, info, counts, ask, started, inputsOf, stored, errors } =
      await withGraph();
    await serve({ concurrency: 3 });
    await add('done', 'early');
    await addEach(['a', 'b'], 'hold');
    await add('last', 'hold', { after: ['b', 'done', 'a', 'b'] });
    await add('other');
    expect([started(), await counts()]).toEqual([
      ['done', 'a', 'b', 'other'],
      { ...NO_JOBS, dependent: 1, running: 2, done: 2 },
    ]);
    await inRun('b', ({ finish }) => finish({ of: 'b' }));
    const waiting = { id: 'last', state: 'dependent', waitsFor: [{ queue: '/jobs', id: 'a' }] };
    expect([await info('last'), await ask((queue) => queue.getJobs('dependent'))]).toMatchObject([waiting, [waiting]]);
    await inRun('a', ({ finish }) => finish(undefined));
    expect(await inputsOf('last')).toEqual([{ of: 'b' }, 'early', undefined, { of: 'b' }]);
    await finish('last');
    expect([await inputsOf('other'), stored(), errors]).toEqual([[], [], []]);
  });

  it('becomes due in a queue that has no worker, and not before its own delay', async () => {
    const { run, serve, ask, books } = await withGraph();
    const pages = await ask((queue) => queue.addBulk([{ data: 'a' }, { data: 'b' }]));
    await ask(() =>
      books.addBulk([
        { data: 'now', after: pages },
        { data: 'later', after: pages, delayMs: 5_000 },
      ]),
    );
    await serve();
    expect(await ask(() => books.counts())).toEqual({ ...NO_JOBS, waiting: 1, delayed: 1 });
    await run.runFor(5_000);
    expect(await ask(() => books.counts())).toEqual({ ...NO_JOBS, waiting: 2 });
  });

  it('keeps their results when they are no longer kept, or their ids are used again', async () => {
    const { run, serve, add, finish, info, inputsOf } = await withGraph({ keepDone: { count: 0 } });
    await serve({ concurrency: 2 });
    await add('a', 'first');
    await add('slow', 'hold');
    await add('last', 'hold', { after: ['a', 'slow'] });
    await add('a', 'second');
    await run.runFor(10_000);
    expect([await info('a'), run.textAt('/jobs/jobs/a')]).toEqual([undefined, undefined]);
    await finish('slow');
    expect(await inputsOf('last')).toEqual(['first', 'finished']);
  });

  it('gets results of the largest size, whether they end before or after its add', async () => {
    const { serve, addEach, add, inRun, finish, inputsOf, stored, errors } = await withGraph();
    const [a, b] = ['a'.repeat(999_000), 'b'.repeat(999_000)];
    await serve({ concurrency: 2 });
    await addEach(['a', 'b'], 'hold');
    await inRun('a', ({ finish }) => finish(a));
    await add('last', 'hold', { after: ['a', 'b'] });
    await inRun('b', ({ finish }) => finish(b));
    expect(JSON.stringify(await inputsOf('last')) === JSON.stringify([a, b])).toBe(true);
    await finish('last');
    expect([stored(), errors]).toEqual([[], []]);
  });

  it('runs if an input is done without a result, and inputs() says why there is none', async () => {
    const { serve, add, inRun, inputsOf } = await withGraph();
    await serve();
    await add('a', 'hold');
    await add('last', 'hold', { after: ['a'] });
    await inRun('a', ({ finish }) => finish(new Set([1])));
    await expect(inputsOf('last')).rejects.toMatchObject({ name: 'JobFailedError', id: 'a' });
  });

  it('can be a follow-up, which waits for earlier ones of any queue and for the job itself', async () => {
    const { run, jobs, serve, add, inRun, finish, inputsOf, soon } = await withGraph();
    const { jobs: pages } = newJobs(run.client, {}, '/pages');
    pages.work(({ data }) => `page ${data}`);
    await serve();
    await add('plan', 'hold');
    await inRun('plan', ({ job }) => {
      const ids = ['1', '2'].map((data) => job.followUp(pages, data));
      job.followUp(jobs, 'hold', { id: 'last', after: [job, ...ids] });
    });
    await finish('plan');
    // This first `after` changes the layout of both queues. Its commit collides with that, and pauses once.
    await soon();
    expect(await inputsOf('last')).toEqual(['finished', 'page 1', 'page 2']);
  });

  it('keeps its place among the jobs of its key, unless keys are tenants', async () => {
    for (const [ordered, order] of [
      [true, ['input', 'last', 'behind']],
      [false, ['input', 'behind', 'last']],
    ] as const) {
      const { serve, add, ask, finish, started } = await withGraph();
      await ask((queue) => queue.configure({ perKey: { ordered } }));
      await serve({ concurrency: 3 });
      await add('input', 'hold');
      await add('last', 'ok', { key: 'k', after: ['input'] });
      await add('behind', 'ok', { key: 'k' });
      await finish('input');
      expect(started()).toEqual(order);
    }
  });

  it('means the present run of a job that add has returned', async () => {
    const { serve, add, ask, finish, lastRun, inputsOf, stateOf } = await withGraph();
    await serve({ concurrency: 3 });
    const input = await ask((queue) => queue.add('hold'));
    await add('first', 'hold', { after: [input] });
    await finish(input.id);
    await ask((queue) => queue.retryAll('done'));
    await add('second', 'hold', { after: [input] });
    expect(await stateOf('second')).toBe('dependent');
    await ask(async () => lastRun(input.id).finish('again'));
    expect([await inputsOf('first'), await inputsOf('second')]).toEqual([['finished'], ['again']]);
  });

  it('becomes due without a worker of its queue, if its producer has died at once', async () => {
    const { run, serve, add, addBook, ask, books, others, stored } = await withGraph();
    await add('a');
    await addBook(['a']);
    await ask(() => books.remove('book'));
    await run.performElsewhere(() => void books.add('book', { after: [{ queue: others, id: 'a' }] }).catch(() => {}));
    await run.runUntil(() => run.childrenAt('/books/layout-3/notices').length > 0, 1_000);
    run.world.kill(run.world.running('c2') as never);
    await serve();
    await run.runFor(3_000);
    expect([
      run.childrenAt('/books/waiting/0').length,
      stored().filter((path) => path.startsWith('/jobs/layout-3/notices')),
    ]).toEqual([1, []]);
  });

  it('costs the worker of its running inputs one refusal', async () => {
    const { run, serve, addEach, add, runs, counts, zxid } = await withGraph();
    const ids = Array.from({ length: 20 }, (_, number) => `${number}`);
    await serve({ concurrency: 20 });
    await addEach(ids, 'hold');
    await add('last', 'hold', { after: ids });
    const before = zxid();
    await run.perform(() => runs.map(({ finish }) => finish('finished')));
    await run.runFor(500);
    expect(await counts()).toEqual({ ...NO_JOBS, running: 1, done: 20 });
    expect(zxid() - before).toBeLessThan(12);
  });

  it('waits for the replacement of an input', async () => {
    const { serve, add, inputsOf } = await withGraph();
    await add('a', 'old');
    await add('last', 'hold', { after: ['a'] });
    await add('a', 'new', { ifKnown: 'replace' });
    await serve();
    expect(await inputsOf('last')).toEqual(['new']);
  });
});

describe('an input that will never be done', () => {
  it.each([
    ['fails', 'the job a of /jobs, has failed: Error: planned'],
    ['cancel', 'the job a of /jobs, was cancelled'],
    ['remove', 'the job a of /jobs, was removed'],
    ['removeAll', 'the job a of /jobs, was removed'],
  ] as const)('fails all that waits for it, without a worker of theirs: %s', async (way, message) => {
    const { serve, add, addBook, ask, books, book } = await withGraph();
    await add('a', 'fail');
    await add('far', 'ok', { delayMs: 3_600_000 });
    await addBook(['far', 'a']);
    await ask(() => books.add('shelf', { id: 'shelf', after: ['book'] }));
    if (way === 'fails') await serve({ attempts: 1 });
    else await ask((queue) => (way === 'removeAll' ? queue.removeAll('waiting') : queue[way]('a')));
    expect([await book(), await ask(() => books.getJob('shelf'))]).toMatchObject([
      failedFor(message),
      failedFor(`the job book of /books, has failed. First cause: ${message}`),
    ]);
  });

  it.each(['retry', 'retryAll'])('can be retried, and the job then waits again: %s', async (way) => {
    const { run, serve, add, ask, fail, finish, info, inputsOf, stateOf } = await withGraph({ keepDone: { count: 0 } });
    await serve({ attempts: 1 });
    await add('done', 'early');
    await add('a', 'hold', { key: 'k' });
    await add('last', 'hold', { key: 'k', after: ['done', 'a'] });
    await fail('a');
    await run.runFor(10_000);
    expect([await ask((queue) => queue.retry('last')), await info('last')]).toMatchObject([true, failedFor('job a')]);
    if (way === 'retry') for (const id of ['a', 'last']) await ask((queue) => queue.retry(id));
    else expect(await ask((queue) => queue.retryAll('failed'))).toBe(2);
    expect(await info('last')).toMatchObject({ waitsFor: [{ id: 'a' }], error: undefined });
    await finish('a');
    expect([await stateOf('last'), await inputsOf('last')]).toEqual(['running', ['early', 'finished']]);
  });

  it('is retried by retryAll before its jobs, also if it has failed after them', async () => {
    const { serve, add, ask, fail, finish, stateOf } = await withGraph();
    await serve({ attempts: 1, concurrency: 2 });
    for (const id of ['a', 'b']) {
      await add(id, 'hold', { key: id });
      await add(`after ${id}`, 'ok', { after: [id] });
    }
    await add('last', 'ok', { after: ['after a', 'after b'] });
    for (const id of ['a', 'b']) await fail(id);
    expect(await ask((queue) => queue.retryAll('failed'))).toBe(5);
    for (const id of ['a', 'b']) await finish(id);
    expect(await stateOf('last')).toBe('done');
  });

  it('leaves the jobs of a key in their order at retryAll', async () => {
    const { serve, add, ask, fail, finish, started } = await withGraph();
    await serve({ attempts: 1, concurrency: 3 });
    await add('input', 'hold');
    await add('first', 'hold', { key: 'k' });
    await add('second', 'ok', { key: 'k', after: ['input'] });
    await add('third', 'hold', { key: 'k' });
    for (const id of ['input', 'first', 'third']) await fail(id);
    await ask((queue) => queue.retryAll('failed'));
    for (const id of ['first', 'input']) await finish(id);
    expect(
      started()
        .slice(3)
        .filter((id) => id !== 'input'),
    ).toEqual(['first', 'second', 'third']);
  });

  it('is one whose queue is destroyed', async () => {
    const { run, add, addBook, ask, books, book } = await withGraph();
    await add('a');
    await addBook(['a']);
    await ask(() => books.work(() => 'bound'));
    await ask((queue) => queue.destroy());
    await run.runFor(3_000);
    expect([await book(), run.textAt('/jobs')]).toMatchObject([failedFor('was removed'), undefined]);
  });
});

describe('the results of inputs are deleted', () => {
  it.each(['remove', 'removeAll', 'replace', 'keepFailed', 'destroy'])('when their job goes by %s', async (way) => {
    const { run, serve, add, addBook, finish, ask, books, stored } = await withGraph({ keepFailed: { count: 0 } });
    await serve();
    await add('done');
    await add('a', 'hold');
    await addBook(['done', 'a']);
    if (way === 'remove') await ask(() => books.remove('book'));
    if (way === 'removeAll') expect(await ask(() => books.removeAll('dependent'))).toBe(1);
    if (way === 'replace') await ask(() => books.add('new', { id: 'book', ifKnown: 'replace' }));
    if (way === 'destroy') await ask(() => books.destroy());
    if (way === 'keepFailed') await ask(() => books.cancel('book').then(() => books.work(() => 'bound')));
    await run.runFor(6_000);
    await finish('a');
    expect(stored()).toEqual([]);
  });
});

describe('after refuses', () => {
  it.each<[string, unknown, string]>([
    ['one job in place of a list', 'a', 'after: [job]'],
    ['a promise', [Promise.resolve()], 'await the call'],
    ['a copy of a job', [{ id: 'a', outcome: 'added' }], '{ queue, id }'],
    ['a hole', [undefined], 'after[0]'],
    ['the job itself', ['own'], 'for itself'],
    ['too many jobs', Array.from({ length: 10_001 }, () => 'a'), 'takes 10000'],
    ['too many bytes of ids', Array.from({ length: 10_000 }, () => 'a'.repeat(200)), 'shorter ids'],
  ])('%s', async (_, after, message) => {
    const { refusalOf } = await withGraph();
    expect(await refusalOf({ id: 'own', after: after as never })).toMatchObject(invalid(message));
  });

  it('a job that is not stored, unless the add is ignored', async () => {
    const { add, refusalOf, counts } = await withGraph();
    expect(await refusalOf({ after: ['missing'] })).toMatchObject({ name: 'JobNotFoundError', id: 'missing' });
    await add('known');
    expect([await add('known', 'ok', { after: ['missing'] }), await counts()]).toMatchObject([
      { outcome: 'ignored' },
      { ...NO_JOBS, waiting: 1 },
    ]);
  });

  it('an id that follow-ups of two queues have', async () => {
    const { run, jobs, serve, add, lastRun } = await withGraph();
    await serve();
    await add('plan', 'hold');
    const { job } = lastRun('plan');
    const after = [jobs, newJobs(run.client, {}, '/pages').jobs].map((queue) => job.followUp(queue, 'ok', { id: '7' }));
    expect(() => job.followUp(jobs, 'ok', { after })).toThrow('the follow-ups of /jobs and /pages have the id 7');
  });

  it('a follow-up whose input is not stored, which fails the attempt', async () => {
    const { jobs, serve, add, inRun, finish, info } = await withGraph();
    await serve({ attempts: 1 });
    await add('plan', 'hold');
    await inRun('plan', ({ job }) => job.followUp(jobs, 'ok', { after: ['missing'] }));
    await finish('plan');
    expect(await info('plan')).toMatchObject({ state: 'failed', error: { code: 'JOB_NOT_FOUND' } });
  });

  it.each<JobOptions>([{ key: 'k' }, { after: ['last'] }])('an input’s replacement that has %o', async (more) => {
    const { add, refusalOf } = await withGraph();
    await add('a', 'ok', { key: 'k' });
    await add('last', 'ok', { key: 'k', after: ['a'] });
    const refusal = { name: 'RecipeStateError', message: expect.stringContaining('other jobs wait for the job a') };
    expect(await refusalOf({ id: 'a', ifKnown: 'replace', ...more })).toMatchObject(refusal);
  });

  it('a job whose input would join its key behind it', async () => {
    const { add, ask, refusalOf } = await withGraph();
    await ask((queue) => queue.configure({ perKey: { ordered: false } }));
    await add('reminder', 'ok', { key: 'k', delayMs: 60_000 });
    await ask((queue) => queue.configure({}));
    const refusal = { name: 'RecipeStateError', message: expect.stringContaining('behind a job that waits for it') };
    expect(await refusalOf({ key: 'k', after: ['reminder'] })).toMatchObject(refusal);
  });
});
