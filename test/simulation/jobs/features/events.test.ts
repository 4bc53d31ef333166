/** What a queue tells about the jobs that it has ended: events, their streams, and dead letters. */
import { describe, expect, it } from 'vitest';
import { Permission } from 'zookeeper-client-ts';
import { type DeadLetter, JobQueue, type JobQueueOptions, string, UnrecoverableError } from 'zookeeper-recipes-ts';
import { jobEvents$, watchJob$ } from 'zookeeper-recipes-ts/rx';
import { NO_JOBS, newJobs } from '../jobs.fixture.ts';
import { eventsOf, type Features, invalid, withFeatures } from './features.fixture.ts';

const addUnreadable = ({ run }: Features, id: string) =>
  run.performElsewhere(() => newJobs(run.other, { serializer: string }).jobs.add('{ no JSON', { id }));

describe('the events', () => {
  it('tell each outcome once, and only where it was stored', async () => {
    const { run, jobs, others, serve, add } = await withFeatures();
    const [here, there] = [eventsOf(jobs), eventsOf(others)];
    await serve({ attempts: 3, retryPauseMs: 100 });
    await add('good');
    await add('bad', 'fail');
    await run.runFor(500);
    expect([here, there]).toEqual([['done good', 'retrying bad', 'retrying bad', 'failed bad'], []]);
  });

  it('carry the job as getJob shows it, with the result or the very error', async () => {
    const { jobs, serve, add, inRun, info, ask } = await withFeatures();
    const heard: unknown[][] = [];
    for (const name of ['done', 'retrying', 'failed'] as const) jobs.on(name, (...args) => heard.push(args));
    await serve({ retryPauseMs: 60_000 });
    await add('a', 'hold', { key: 'k', priority: 3 });
    const [first, last] = [new Error('first'), new UnrecoverableError('last')];
    await inRun('a', ({ fail }) => fail(first));
    const pausing = await info('a');
    await ask((queue) => queue.promote('a'));
    await inRun('a', ({ fail }) => fail(last));
    const failed = await info('a');
    await ask((queue) => queue.retry('a'));
    await inRun('a', ({ finish }) => finish({ sent: 2 }));
    expect(heard).toEqual([
      [pausing, first],
      [failed, last],
      [await info('a'), { sent: 2 }],
    ]);
    expect([pausing?.state, failed?.state, heard[0]?.[1] === first]).toEqual(['delayed', 'failed', true]);
  });

  it('wait for the commit', async () => {
    const { run, jobs, serve, add, finish } = await withFeatures();
    const events = eventsOf(jobs);
    await serve();
    await add('a', 'hold');
    run.world.network.block('c1', 's1');
    await finish('a');
    expect(events).toEqual([]);
    run.world.network.heal();
    await run.runFor(3_000);
    expect(events).toEqual(['done a']);
  });

  it('report a completion that the server refuses as a failed attempt', async () => {
    const { run, jobs, serve, add, inRun, finish } = await withFeatures();
    const events = eventsOf(jobs);
    await serve({ attempts: 1 });
    await add('a', 'hold');
    await inRun('a', ({ job }) => job.write([run.client.op.check('/missing')]));
    await finish('a');
    expect(events).toEqual(['failed a']);
  });

  it('leave out a run that was replaced, snoozed or given back', async () => {
    const { jobs, serve, add, addEach, inRun, finish, runs } = await withFeatures();
    const events = eventsOf(jobs);
    const stop = await serve({ concurrency: 3 });
    await addEach(['replaced', 'snoozed', 'back'], 'hold');
    await add('replaced', 'hold', { ifKnown: 'replace', delayMs: 60_000 });
    await finish('replaced');
    await inRun('snoozed', ({ job, fail }) => fail(job.snooze(60_000)));
    await stop();
    expect([runs.length, events]).toEqual([3, []]);
  });

  it('have the data of a job that is too large to keep, or is not kept at all', async () => {
    const { jobs, serve, add } = await withFeatures({ keepDone: { count: 0 } });
    const sizes: unknown[] = [];
    jobs.on('done', ({ data }) => sizes.push(data?.length));
    await serve();
    await add('a', 'x'.repeat(20_000));
    expect(sizes).toEqual([20_000]);
  });

  it('survive listeners that throw or reject, and stop for one that was removed', async () => {
    const { jobs, errors, serve, add, counts } = await withFeatures();
    const removeThrower = jobs.on('done', () => {
      throw new Error('thrown');
    });
    const removeRejecter = jobs.on('done', () => Promise.reject(new Error('rejected')));
    const events = eventsOf(jobs);
    await serve();
    await add('a');
    removeThrower();
    removeRejecter();
    await add('b');
    expect(errors).toMatchObject([{ message: 'thrown' }, { message: 'rejected' }]);
    expect([events, await counts()]).toEqual([['done a', 'done b'], { ...NO_JOBS, done: 2 }]);
  });

  it('fire for the jobs of consume', async () => {
    const { run, jobs, addEach } = await withFeatures();
    const events = eventsOf(jobs);
    await addEach(['a', 'b']);
    await run.perform(async () => {
      for await (const job of jobs.consume({ attempts: 1 }))
        if (job.id === 'a') await job.complete(1);
        else return await job.fail('planned');
    });
    expect(events).toEqual(['done a', 'failed b']);
  });
});

describe('the streams', () => {
  it('jobEvents$ gives the events from its subscription on, and completes after the last job of close', async () => {
    const { run, jobs, serve, add, finish } = await withFeatures();
    await serve({ attempts: 2, retryPauseMs: 0 });
    await add('early');
    const [seen, left]: [string[], string[]] = [[], []];
    const complete = () => seen.push('complete');
    jobEvents$(jobs).subscribe({ next: ({ type, job }) => seen.push(`${type} ${job.id}`), complete });
    const leaving = jobEvents$(jobs).subscribe(({ type }) => left.push(type));
    await add('bad', 'fail');
    leaving.unsubscribe();
    await add('last', 'hold');
    await run.perform(() => void jobs.close());
    await finish('last');
    jobEvents$(jobs).subscribe({ complete, error: ({ code }) => seen.push(code) });
    expect(seen).toEqual(['retrying bad', 'failed bad', 'done last', 'complete', 'RECIPE_STATE']);
    expect(left).toEqual(['retrying', 'failed']);
  });

  it('watchJob$ follows a job to its end, fails for an unknown one, and leaves no watch', async () => {
    const { run, others, serve, add, finish, soon } = await withFeatures();
    await add('a', 'hold');
    const seen: string[] = [];
    const follow = (id: string) =>
      watchJob$(others, id).subscribe({
        next: ({ state }) => seen.push(state),
        error: ({ name }) => seen.push(name),
        complete: () => seen.push('complete'),
      });
    const leaving = follow('a');
    await soon();
    leaving.unsubscribe();
    follow('unknown');
    await soon();
    expect([seen.splice(0), run.server.view().watches.total]).toEqual([['waiting', 'JobNotFoundError'], 0]);
    follow('a');
    await soon();
    await serve();
    await finish('a');
    expect(seen).toEqual(['waiting', 'running', 'done', 'complete']);
  });
});

describe('a dead letter', () => {
  async function withLetters(options: JobQueueOptions<DeadLetter<string>> = {}) {
    const world = await withFeatures();
    const deadLetters = new JobQueue(world.run.client, '/dead', { partitions: 1, ...options });
    const letters = async () => (await world.run.perform(() => deadLetters.getJobs('waiting'))).map(({ data }) => data);
    return { ...world, deadLetters, letters, events: eventsOf(world.jobs) };
  }

  it('is added by the transaction of the last attempt, also beyond maxBacklog', async () => {
    const { run, serve, add, deadLetters, letters } = await withLetters({ maxBacklog: 1 });
    await serve({ attempts: 2, retryPauseMs: 0, deadLetters });
    await add('a', 'fail', { key: 'k' });
    await add('b', 'fail');
    await add('c');
    const error = { name: 'Error', message: 'planned', stack: expect.any(String) };
    expect(await letters()).toEqual([
      { queue: '/jobs', id: 'a', key: 'k', data: 'fail', error },
      { queue: '/jobs', id: 'b', data: 'fail', error },
    ]);
    const zxidAt = async (path: string) => (await run.perform(() => run.client.checkExists(path)))?.mzxid;
    expect(await zxidAt(`/dead/jobs/${run.childrenAt('/dead/jobs')[0]}`)).toBe(await zxidAt('/jobs/jobs/a'));
  });

  it('and an event follow from crashes', async () => {
    const { serve, serveElsewhere, add, deadLetters, letters, events, runs } = await withLetters();
    const kill = await serveElsewhere();
    await add('a', 'hold');
    await serve({ maxCrashes: 1, deadLetters });
    await kill();
    expect(await letters()).toMatchObject([{ id: 'a', data: 'hold', error: { name: 'TooManyCrashesError' } }]);
    expect([events, runs.length]).toEqual([['failed a'], 1]);
  });

  it('and an event follow from unreadable data', async () => {
    const world = await withLetters();
    await addUnreadable(world, 'a');
    await world.serve({ deadLetters: world.deadLetters });
    const error = expect.objectContaining({ name: 'DeserializationError' });
    expect([await world.letters(), world.events]).toEqual([[{ queue: '/jobs', id: 'a', error }], ['failed a']]);
  });

  it('has the data up to 256 KiB, and fits beside the largest job with a long error', { tags: ['long'] }, async () => {
    const { run, jobs, add, deadLetters, letters, counts } = await withLetters();
    jobs.work(() => Promise.reject(new Error('e'.repeat(100_000))), { attempts: 1, deadLetters });
    for (const bytes of [256 * 1024, 256 * 1024 + 1, 1_000_000]) await add(`${bytes}`, 'x'.repeat(bytes - 2));
    await run.runFor(500);
    expect((await letters()).map((letter) => letter?.data?.length)).toEqual([256 * 1024 - 2, undefined, undefined]);
    expect(await counts()).toEqual({ ...NO_JOBS, failed: 3 });
  });

  it('is not added for a job that was cancelled or replaced', async () => {
    const { serve, add, addEach, ask, fail, deadLetters, letters, counts } = await withLetters();
    await serve({ attempts: 1, concurrency: 2, deadLetters });
    await addEach(['cancelled', 'replaced', 'waiting'], 'hold');
    await ask((queue) => Promise.all([queue.cancel('waiting'), queue.cancel('cancelled')]));
    await add('replaced', 'ok', { ifKnown: 'replace' });
    await fail('cancelled');
    await fail('replaced');
    expect([await letters(), await counts()]).toEqual([[], { ...NO_JOBS, failed: 2, done: 1 }]);
  });

  it.each(['NO_AUTH', 'RECIPE_STATE'])('that meets %s lets its job fail once, and is reported', async (code) => {
    const { run, serve, add, allow, deadLetters, errors, events, started, info } = await withLetters();
    if (code === 'NO_AUTH') {
      await run.perform(() => deadLetters.resume());
      await allow('/dead/jobs', Permission.READ);
    } else await run.perform(() => run.client.create('/dead', { data: 'something else' }));
    await serve({ attempts: 1, deadLetters });
    await add('a', 'fail');
    await add('b');
    expect([started(), events]).toEqual([
      ['a', 'b'],
      ['failed a', 'done b'],
    ]);
    expect([errors, await info('a')]).toMatchObject([
      [{ message: 'planned' }, { code }],
      { error: { message: 'planned' } },
    ]);
  });

  it('needs another job queue of the same client', async () => {
    const { run, jobs } = await withFeatures();
    const strangers = [jobs, newJobs(run.client).jobs, newJobs(run.other, {}, '/dead').jobs, { path: '/d', add() {} }];
    for (const deadLetters of strangers)
      expect(() => jobs.work(() => 1, { deadLetters })).toThrow(expect.objectContaining(invalid('deadLetters')));
  });
});
