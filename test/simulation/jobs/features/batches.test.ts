/** Workers whose handler gets several jobs. */
import { defer, of } from 'rxjs';
import { describe, expect, expectTypeOf, it } from 'vitest';
import { type BatchJob, type BatchWorkOptions, JobQueue, lockManager } from 'zookeeper-recipes-ts';
import { numbers } from '../../../support/recipes/queue.fixture.ts';
import { forever, NO_JOBS } from '../jobs.fixture.ts';
import { invalid, withFeatures } from './features.fixture.ts';

type Handler = (jobs: BatchJob<string>[], batch: { readonly signal: AbortSignal }) => unknown;

const untilAborted = (signal: AbortSignal) =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));

const byJob = <Job, Value>(jobs: Job[], toValue: (job: Job) => Value) =>
  new Map(jobs.map((job) => [job, toValue(job)]));

async function withBatches(options: BatchWorkOptions, handler: Handler = () => undefined) {
  const world = await withFeatures();
  /** The ids of each batch. */
  const batches: string[] = [];
  const record: Handler = (jobs, batch) => {
    batches.push(jobs.map(({ id }) => id).join(' '));
    return handler(jobs, batch);
  };
  const worker = await world.run.perform(() => world.jobs.workInBatches(record, options));
  await world.soon();
  const outcomes = async (...ids: string[]) => {
    const found: string[] = [];
    for (const id of ids) found.push(await world.info(id).then((job) => `${job?.state} ${job?.attempts}`));
    return found;
  };
  return { ...world, batches, worker, outcomes };
}

describe('a batch', () => {
  it('starts when it is full, or when its first job has waited', async () => {
    const { run, addEach, add, batches, counts } = await withBatches({ size: 3, waitMs: 1_000 });
    await addEach(['a', 'b', 'c', 'd']);
    await add('e');
    expect(batches).toEqual(['a b c']);
    await run.runFor(700);
    expect([batches, await counts()]).toEqual([['a b c', 'd e'], { ...NO_JOBS, done: 5 }]);
  });

  it('has 100 jobs by default', async () => {
    const { run, addEach, batches } = await withBatches({});
    await addEach(numbers(250));
    await run.runFor(500);
    expect(batches.map((ids) => ids.split(' ').length)).toEqual([100, 100, 50]);
  });

  it('has one job of a key', async () => {
    const { run, ask, batches } = await withBatches({});
    await ask((queue) => queue.addBulk(['a1', 'a2', 'b1', 'b2'].map((id) => ({ id, key: id[0], data: '' }))));
    await run.runFor(500);
    expect(batches.map((ids) => ids.split(' ').sort().join(' '))).toEqual(['a1 b1', 'a2 b2']);
  });

  it('counts once towards concurrency, and a busy worker takes no more jobs', async () => {
    const { run, add, addEach, soon, batches, worker, counts } = await withBatches({ size: 3 }, forever);
    await add('a');
    await addEach(['b', 'c', 'd', 'e', 'f', 'g', 'h', 'i']);
    expect([batches, await counts()]).toEqual([['a'], { ...NO_JOBS, running: 1, waiting: 8 }]);
    await run.perform(() => {
      worker.concurrency = 3;
    });
    await soon();
    expect([batches, await counts()]).toEqual([['a', 'b c d', 'e f g'], { ...NO_JOBS, running: 7, waiting: 2 }]);
    expect(() => (worker.concurrency = 4_000)).toThrow('4000 batches of 3 jobs');
  });

  it('leaves out a job that is cancelled while it waits', async () => {
    const { run, addEach, ask, batches, outcomes } = await withBatches({ waitMs: 2_000 });
    await addEach(['a', 'b']);
    await ask((queue) => queue.cancel('a'));
    expect(await outcomes('a')).toEqual(['failed 0']);
    await run.runFor(2_000);
    expect(batches).toEqual(['b']);
  });

  it.each([
    ['first', 'a'],
    ['second', 'b'],
  ])('starts before its %s job expires, and still has company', async (_, expiring) => {
    const { run, add, batches, counts, now } = await withBatches({ waitMs: 60_000 });
    const expiresAt = new Date(now() + 2_000);
    for (const id of ['a', 'b', 'c']) await add(id, 'ok', id === expiring ? { expiresAt } : {});
    await run.runFor(1_000);
    expect([batches, await counts()]).toEqual([['a b c'], { ...NO_JOBS, done: 3 }]);
  });

  it('fails a job that has expired while all batches were busy', async () => {
    const { promise, resolve } = Promise.withResolvers<void>();
    const world = await withBatches({ size: 2, concurrency: 2, waitMs: 60_000 }, () => promise);
    const { run, add, addEach, batches, worker, info, outcomes, now, errors } = world;
    await addEach(['a', 'b']);
    await add('c', 'ok', { expiresAt: new Date(now() + 2_000) });
    await run.perform(() => {
      worker.concurrency = 1;
    });
    await run.runFor(3_000);
    await run.perform(() => resolve());
    await addEach(['d', 'e']);
    expect([batches, await outcomes('c'), errors]).toEqual([['a b', 'd e'], ['failed 0'], []]);
    expect(await info('c')).toMatchObject({ error: { code: 'JOB_EXPIRED' } });
  });

  it.each(['worker', 'queue', 'client'] as const)('waits no longer when the %s closes', async (closed) => {
    const { run, jobs, worker, addEach, batches, counts, now } = await withBatches({ waitMs: 60_000 });
    await addEach(['a', 'b']);
    const before = now();
    await run.perform(() => ({ worker, queue: jobs, client: run.client })[closed].close());
    expect([batches, await counts(), now() - before < 1_000]).toEqual([['a b'], { ...NO_JOBS, done: 2 }, true]);
    await run.perform(() => run.client.close());
    expect(run.timers).toBe(0);
  });

  it('goes back when closing stops waiting', async () => {
    const { run, worker, addEach, outcomes, errors } = await withBatches({}, (_, { signal }) => untilAborted(signal));
    await addEach(['a', 'b']);
    await run.perform(() => worker.close({ timeoutMs: 100 }));
    expect([await outcomes('a', 'b'), errors]).toEqual([['waiting 0', 'waiting 0'], []]);
  });

  it('may close its own worker', async () => {
    const world = await withBatches({}, () => world.worker.close());
    await world.addEach(['a', 'b']);
    await world.add('c');
    expect(await world.outcomes('a', 'b', 'c')).toEqual(['done 1', 'done 1', 'waiting 0']);
  });
});

describe('the outcome', () => {
  it('is a Map of results, in which an Error fails its job', async () => {
    const toResult = (job: BatchJob<string>) =>
      job.id === 'b' ? job.fail('planned') : job.id === 'c' ? new Error('listed') : job.id.repeat(2);
    const { addEach, info, errors } = await withBatches({ attempts: 1 }, (jobs) => of(byJob(jobs, toResult)));
    await addEach(['a', 'b', 'c', 'd']);
    expect([await info('a'), await info('b'), await info('c'), await info('d')]).toMatchObject([
      { result: 'aa' },
      { state: 'failed', error: { message: 'planned' } },
      { state: 'failed', error: { message: 'listed' } },
      { result: 'dd' },
    ]);
    expect(errors).toHaveLength(2);
  });

  it('may be data that has a name and a message', async () => {
    const result = { name: 'Ann', message: 'Hello', stack: 'MERN' };
    const { add, info } = await withBatches({}, (jobs) => byJob(jobs, () => result));
    await add('a');
    expect(await info('a')).toMatchObject({ state: 'done', result });
  });

  it('is done without a result after any other value', async () => {
    const { addEach, ask, counts } = await withBatches({}, () => ({ rows: 2 }));
    await addEach(['a', 'b']);
    expect([await ask((queue) => queue.result('a')), await counts()]).toEqual([undefined, { ...NO_JOBS, done: 2 }]);
  });

  it.each(['reverse', 'toReversed'] as const)('gives each job its own result after %s', async (method) => {
    const { addEach, ask } = await withBatches({}, (jobs) => byJob(jobs[method](), ({ id }) => id));
    await addEach(['a', 'b']);
    for (const id of ['a', 'b']) expect(await ask((queue) => queue.result(id))).toBe(id);
  });

  it.each<[string, Handler]>([
    ['a list', (jobs) => jobs.toReversed().map(({ id }) => id)],
    ['a Map by id', (jobs) => new Map(jobs.map(({ id }) => [id, id]))],
  ])('gives no job a result if it is %s, and result() says what to return', async (_, handler) => {
    const { addEach, ask, outcomes } = await withBatches({}, handler);
    await addEach(['a', 'b']);
    expect(await outcomes('a', 'b')).toEqual(['done 1', 'done 1']);
    for (const id of ['a', 'b']) await expect(ask((queue) => queue.result(id))).rejects.toThrow('a Map with each job');
  });

  it('may leave out a job, whose result() then rejects', async () => {
    const { addEach, ask, outcomes } = await withBatches({}, (jobs) => byJob(jobs.slice(1), ({ id }) => id));
    await addEach(['a', 'b']);
    expect([await outcomes('a'), await ask((queue) => queue.result('b'))]).toEqual([['done 1'], 'b']);
    await expect(ask((queue) => queue.result('a'))).rejects.toThrow('no result');
  });

  it('may be a verdict that looks like a settled result', async () => {
    const verdict = { status: 'rejected', reason: 'fraud' };
    const { addEach, info } = await withBatches({}, (jobs) => byJob(jobs, () => verdict));
    await addEach(['a']);
    expect(await info('a')).toMatchObject({ state: 'done', result: verdict });
  });

  const send = async ({ id }: BatchJob<string>) => (id === 'b' ? Promise.reject(new Error('refused')) : id);
  const lists: Record<string, Handler> = {
    promises: (jobs) => jobs.map(send),
    Observables: (jobs) => jobs.map((job) => defer(() => send(job))),
    'settled results': (jobs) => Promise.allSettled(jobs.map(send)),
  };

  const maps: Record<string, Handler> = {
    promises: (jobs) => byJob(jobs, send),
    Observables: (jobs) => byJob(jobs, (job) => defer(() => send(job))),
    'settled results': async (jobs) => {
      const settled = await Promise.allSettled(jobs.map(send));
      return byJob(jobs, (job) => settled[jobs.indexOf(job)]);
    },
  };

  it.each(Object.entries(maps))('may be a Map of %s, in which a rejection fails its job', async (_, handler) => {
    const { addEach, info } = await withBatches({ attempts: 1 }, handler);
    await addEach(['a', 'b']);
    expect([await info('a'), await info('b')]).toMatchObject([
      { state: 'done', result: 'a' },
      { state: 'failed', error: { message: 'refused' } },
    ]);
  });

  it('of a list with nothing but what fail has returned fails only that job, and the others have no result', async () => {
    const handler: Handler = (jobs) => Promise.all(jobs.map((job) => send(job).then(() => undefined, job.fail)));
    const { addEach, ask, outcomes } = await withBatches({ attempts: 1 }, handler);
    await addEach(['a', 'b', 'c']);
    expect(await outcomes('a', 'b', 'c')).toEqual(['done 1', 'failed 1', 'done 1']);
    expect(await ask((queue) => queue.result('a'))).toBeUndefined();
  });

  it('of a list with an error that fail got for only one of its jobs is that of a throw', async () => {
    const shared = new Error('refused');
    const handler: Handler = (jobs) => jobs.map((job) => (job.id === 'a' ? job.fail(shared) : Promise.reject(shared)));
    const { addEach, outcomes } = await withBatches({ attempts: 1 }, handler);
    await addEach(['a', 'b']);
    expect(await outcomes('a', 'b')).toEqual(['failed 1', 'failed 1']);
  });

  it('waits for the promises in a list', async () => {
    const { promise, resolve } = Promise.withResolvers<void>();
    const { run, soon, addEach, outcomes } = await withBatches({}, () => [promise]);
    await addEach(['a', 'b']);
    expect(await outcomes('a', 'b')).toEqual(['running 0', 'running 0']);
    await run.perform(() => resolve());
    await soon();
    expect(await outcomes('a', 'b')).toEqual(['done 1', 'done 1']);
  });

  it.each(Object.entries({ ...lists, errors: () => [new Error('refused')] }))(
    'of a list of %s with a failure is that of a throw',
    async (_, handler: Handler) => {
      const { addEach, info } = await withBatches({ attempts: 1 }, handler);
      await addEach(['a', 'b', 'c']);
      for (const id of ['a', 'b', 'c'])
        expect(await info(id)).toMatchObject({ state: 'failed', error: { message: 'refused' } });
    },
  );

  it('of a throw is a failed attempt for each job, and the last attempts are made alone', async () => {
    const { run, addEach, batches, outcomes } = await withBatches({ retryPauseMs: 0 }, (jobs) => {
      if (jobs.some(({ id }) => id === 'bad')) throw new Error('planned');
    });
    await addEach(['a', 'bad', 'c']);
    await run.runFor(500);
    expect(batches.map((ids) => ids.split(' ').length)).toEqual([3, 3, 1, 1, 1]);
    expect(await outcomes('a', 'bad', 'c')).toEqual(['done 3', 'failed 3', 'done 3']);
  });

  it.each([10, Number.POSITIVE_INFINITY])(
    'of a bad job holds up the others twice, with %d attempts',
    async (attempts) => {
      const retryPauseMs = (attempt: number) => (attempt < 3 ? 0 : 60_000);
      const { run, addEach, outcomes } = await withBatches({ attempts, retryPauseMs }, (jobs) => {
        if (jobs.some(({ id }) => id === 'bad')) throw new Error('planned');
      });
      await addEach(['a', 'bad', 'c']);
      await run.runFor(500);
      expect(await outcomes('a', 'bad', 'c')).toEqual(['done 3', 'delayed 3', 'done 3']);
    },
  );

  it('of a snooze concerns its job, and all jobs if it is thrown', async () => {
    const { addEach, outcomes, errors } = await withBatches({}, ([job]) => {
      const snooze = job?.snooze(60_000);
      if (job?.id === 'c') throw snooze;
    });
    await addEach(['a', 'b']);
    await addEach(['c', 'd']);
    expect([await outcomes('a', 'b', 'c', 'd'), errors]).toEqual([
      ['delayed 0', 'done 1', 'delayed 0', 'delayed 0'],
      [],
    ]);
  });

  it("can't be changed after the handler has ended", async () => {
    const seen: BatchJob<string>[] = [];
    const { add } = await withBatches({}, (jobs) => void seen.push(...jobs));
    await add('a');
    expect(() => seen[0]?.fail('late')).toThrow('fail comes too late');
  });
});

describe('the signal', () => {
  const heard: Record<string, Handler> = {
    'throws its reason': (_, { signal }) => untilAborted(signal),
    returns: (_, { signal }) => untilAborted(signal).catch(() => undefined),
    'fails each job': (jobs, { signal }) => untilAborted(signal).catch((error) => jobs.map((job) => job.fail(error))),
    "throws that of the job's own": ([job]) => job && untilAborted(job.signal),
  };

  it.each(Object.keys(heard))('of a cancelled job costs the others no attempt if the handler %s', async (how) => {
    const handler: Handler = (jobs, batch) => (jobs.length === 3 ? heard[how]?.(jobs, batch) : undefined);
    const { addEach, ask, outcomes, errors, batches } = await withBatches({}, handler);
    await addEach(['a', 'b', 'c']);
    await ask((queue) => queue.cancel('a'));
    expect([await outcomes('a', 'b', 'c'), errors]).toEqual([['failed 0', 'done 1', 'done 1'], []]);
    expect(batches).toEqual(['a b c', 'b c']);
  });

  it.each([heard['throws its reason'], forever])(
    'fails all jobs at timeoutMs, which begins with the batch',
    async (work) => {
      const options = { waitMs: 2_000, timeoutMs: 1_000, retryPauseMs: 60_000 };
      const { run, addEach, add, outcomes, batches } = await withBatches(options, work);
      await addEach(['a', 'b']);
      await run.runFor(2_500);
      expect(await outcomes('a', 'b')).toEqual(['running 0', 'running 0']);
      await run.runFor(500);
      expect(await outcomes('a', 'b')).toEqual(['delayed 1', 'delayed 1']);
      await add('c');
      await run.runFor(2_000);
      expect(batches).toEqual(['a b', 'c']);
    },
  );

  it("fires at one job's own time limit, and the others run again", async () => {
    const handler: Handler = (jobs, { signal }) => (jobs.length > 1 ? untilAborted(signal) : undefined);
    const { run, ask, outcomes } = await withBatches({ attempts: 1 }, handler);
    await ask((queue) =>
      queue.addBulk([
        { id: 'a', data: '' },
        { id: 'b', data: '', timeLimitMs: 500 },
      ]),
    );
    await run.runFor(1_000);
    expect(await outcomes('a', 'b')).toEqual(['done 1', 'failed 1']);
  });

  it('of an inner lock that a drain has fired leaves no job done', async () => {
    const world = await withBatches({}, () =>
      lockManager(world.run.client, '/locks').request('a', ({ signal }) => untilAborted(signal).catch(() => undefined)),
    );
    await world.addEach(['a', 'b']);
    await world.run.perform(() => world.run.client.drain({ timeoutMs: 2_000 }));
    expect(await world.outcomes('a', 'b')).toEqual(['waiting 0', 'waiting 0']);
  });
});

it('a job that one more crash would fail runs alone, and waits for no others', async () => {
  const { run, jobs, addEach, serveElsewhere, counts } = await withFeatures();
  const kill = await serveElsewhere({ concurrency: 3 });
  await addEach(['a', 'b', 'c'], 'hold');
  await kill();
  const sizes: number[] = [];
  jobs.workInBatches((batch) => void sizes.push(batch.length), { maxCrashes: 2, waitMs: 60_000 });
  await run.runFor(2_000);
  expect([sizes, await counts()]).toEqual([[1, 1, 1], { ...NO_JOBS, done: 3 }]);
});

it('wrong options are refused, and those of batches are named in work', async () => {
  const { jobs } = await withFeatures();
  for (const options of [{ size: 0 }, { size: 1.5 }, { waitMs: -1 }, { waitMs: 60_001 }, { concurrency: 101 }])
    expect(() => jobs.workInBatches(() => undefined, options)).toThrow(
      expect.objectContaining(invalid(Object.keys(options).join())),
    );
  expect(() => jobs.workInBatches({} as never)).toThrow('a function is needed');
  expect(() => jobs.work(() => undefined, { batch: { size: 5 } } as never)).toThrow('workInBatches');
});

it('the types demand the results that the queue promises', async () => {
  const { run } = await withFeatures();
  const texts = new JobQueue<{ at: Date }, string>(run.client, '/texts');
  texts.workInBatches(async (jobs) => new Map(jobs.map((job) => [job, job.data.at || job.fail('planned')])));
  texts.workInBatches((jobs) => new Map(jobs.map((job) => [job, Promise.resolve(job.data.at)])));
  // @ts-expect-error: a list names no jobs
  texts.workInBatches((jobs) => jobs.map((job) => job.data.at));
  // @ts-expect-error: a list names no jobs
  texts.workInBatches((jobs) => Promise.allSettled(jobs.map(async (job) => job.data.at)));
  // @ts-expect-error: an id is no job
  texts.workInBatches((jobs) => new Map(jobs.map((job) => [job.id, job.data.at])));
  // @ts-expect-error: a result is missing
  texts.workInBatches(async () => undefined);
  // @ts-expect-error: a number is no text
  texts.workInBatches((jobs) => new Map(jobs.map((job) => [job, 1])));
  new JobQueue(run.client, '/any').workInBatches(async () => ({ rows: 2 }));
  new JobQueue<string, void>(run.client, '/void').workInBatches(async (jobs) => {
    expectTypeOf(jobs).toEqualTypeOf<BatchJob<string>[]>();
  });
});
