/** `cancel` ends a job in any state, from any process. */
import { describe, expect, it } from 'vitest';
import { JobCancelledError, type JobOptions } from 'zookeeper-recipes-ts';
import { NO_JOBS } from '../jobs.fixture.ts';
import { EXTRAS, eventsOf, withFeatures } from './features.fixture.ts';

const CANCELLED = { state: 'failed', error: { name: 'JobCancelledError', code: 'JOB_CANCELLED' }, result: undefined };

async function withCancel() {
  const world = await withFeatures();
  const cancel = (id = 'a') => world.ask((queue) => queue.cancel(id));
  return { ...world, cancel, here: eventsOf(world.jobs), there: eventsOf(world.others) };
}

describe('a job that does not run', () => {
  it.each<[string, string, JobOptions]>([
    ['waits', 'ok', {}],
    ['is delayed', 'ok', { delayMs: 60_000 }],
    ['is blocked behind its key', 'ok', {}],
    ['pauses', 'fail', {}],
  ])('and %s fails at once, and passes its key on', async (state, data, options) => {
    const { serve, add, ask, cancel, info, there, started, counts } = await withCancel();
    if (state === 'pauses') await serve({ retryPauseMs: 60_000 });
    if (state.includes('blocked')) await add('before', 'ok', { key: 'k' });
    const added = await add('a', data, { key: 'k', ...options });
    await add('behind', 'ok', { key: 'k' });
    const [failure, isCancelled] = await ask((queue) =>
      Promise.all([added.result().catch((e) => e), queue.cancel('a')]),
    );
    expect([isCancelled, await cancel(), there]).toEqual([true, false, ['failed a']]);
    expect([await info('a'), failure]).toMatchObject([
      { ...CANCELLED, data },
      { name: 'JobFailedError', failure: CANCELLED.error },
    ]);
    await serve();
    expect(started().slice(state === 'pauses' || state.includes('blocked') ? 1 : 0)).toEqual(['behind']);
    expect(await counts()).toMatchObject({ waiting: 0, delayed: 0, running: 0, failed: 1 });
  });

  it('stays as it is if it has ended, and runs again after a retry if it was cancelled', async () => {
    const { serve, add, ask, cancel, info, there } = await withCancel();
    await add('a');
    await cancel();
    await serve({ attempts: 1 });
    await add('failed', 'fail');
    await ask((queue) => queue.retry('a'));
    expect([await cancel('a'), await cancel('failed'), await cancel('unknown')]).toEqual([false, false, false]);
    expect([await info('a'), await info('failed')]).toMatchObject([
      { result: 'ok' },
      { error: { message: 'planned' } },
    ]);
    expect(there).toEqual(['failed a']);
  });
});

describe('a running job', () => {
  it.each([
    'returns',
    'throws the reason',
    'throws another error',
    'snoozes',
    'hangs until its time limit',
    'is given back',
  ])('keeps its key, and then fails without its effects, if its handler %s', async (way) => {
    const { run, jobs, serve, add, cancel, inRun, info, lastRun, stateOf, here, there, errors } = await withCancel();
    const stop = await serve({ timeoutMs: 3_000 });
    await add('a', 'hold', { key: 'k' });
    await serve();
    await add('behind', 'ok', { key: 'k' });
    await inRun('a', ({ job }) => [
      job.followUp(jobs, 'ok', { id: 'follow-up' }),
      job.write([run.client.op.create('/written')]),
    ]);
    const { signal } = lastRun('a').job;
    expect([await cancel(), await cancel(), signal.reason]).toEqual([true, true, new JobCancelledError('/jobs', 'a')]);
    expect([await stateOf('a'), await stateOf('behind'), here]).toEqual(['running', 'waiting', []]);
    await inRun('a', ({ job, finish, fail }) => {
      if (way === 'returns') finish('in vain');
      if (way === 'snoozes') fail(job.snooze(10));
      if (way.startsWith('throws')) fail(way === 'throws the reason' ? signal.reason : new Error('another'));
    });
    if (way === 'is given back') await stop();
    await run.runFor(3_000);
    expect(await info('a')).toMatchObject(CANCELLED);
    expect([here, there, await stateOf('follow-up'), run.textAt('/written')]).toEqual([
      ['failed a', 'done behind'],
      [],
      undefined,
      undefined,
    ]);
    expect([errors.length, run.childrenAt(`${EXTRAS}/cancels`)]).toEqual([Number(/another|limit/.test(way)), []]);
  });

  it('reports no error if its handler ends with the AbortError of a call that had its signal', async () => {
    const { serve, add, cancel, inRun, errors, info } = await withCancel();
    await serve();
    await add('a', 'hold');
    await cancel();
    await inRun('a', ({ job, fail }) =>
      fail(Object.assign(new Error('aborted', { cause: job.signal.reason }), { name: 'AbortError' })),
    );
    expect([await info('a'), errors]).toMatchObject([CANCELLED, []]);
  });

  it('fails although it completes before its worker has heard of the cancel', async () => {
    const { run, jobs, serve, add, ask, cancel, inRun, finish, info, counts } = await withCancel();
    await ask((queue) => queue.configure({ concurrency: 9 }));
    await serve();
    await add('a', 'hold');
    await inRun('a', ({ job }) => job.followUp(jobs, 'ok'));
    run.world.network.block('s1', 'c1');
    await cancel();
    await finish('a');
    run.world.network.heal();
    await run.runFor(2_000);
    expect([await info('a'), await counts()]).toMatchObject([CANCELLED, { ...NO_JOBS, failed: 1 }]);
    expect(run.childrenAt(`${EXTRAS}/cancels`)).toEqual([]);
  });

  it('ends once, as done or as cancelled, however the two race', { tags: ['long'] }, async () => {
    const { run, others, serve, add, ask, lastRun, stateOf, sleep, here } = await withCancel();
    await ask((queue) => queue.configure({ concurrency: 9 }));
    await serve();
    run.world.network.shape('s1', 'c2', { delayMs: [2, 2] });
    const ends = new Set<string>();
    for (let lateMs = 0; lateMs <= 30; lateMs += 2) {
      const id = `${lateMs}`;
      await add(id, 'hold');
      const [isCancelled] = await ask(() => Promise.all([others.cancel(id), sleep(lateMs).then(lastRun(id).finish)]));
      const state = isCancelled ? 'failed' : 'done';
      expect([await stateOf(id), here.splice(0)]).toEqual([state, [`${state} ${id}`]]);
      ends.add(state);
    }
    expect([...ends]).toEqual(['done', 'failed']);
  });

  it.each(['before', 'after'])('does not run again if its worker dies %s the cancel', async (when) => {
    const { run, serve, serveElsewhere, add, cancel, info, started, here } = await withCancel();
    const kill = await serveElsewhere();
    await add('a', 'hold', { key: 'k' });
    await add('behind', 'ok', { key: 'k' });
    if (when === 'before') await kill();
    expect(await cancel()).toBe(true);
    if (when === 'after') await kill();
    await serve();
    expect([await info('a'), started(), here]).toMatchObject([CANCELLED, ['a', 'behind'], ['failed a', 'done behind']]);
    expect(run.childrenAt(`${EXTRAS}/cancels`)).toEqual([]);
  });

  it('takes along the job that has replaced it', async () => {
    const { run, serve, add, cancel, finish, info, lastRun, runs } = await withCancel();
    await serve({ concurrency: 2 });
    await add('a', 'hold', { key: 'k' });
    await add('a', 'new', { key: 'k', ifKnown: 'replace' });
    expect([await cancel(), lastRun('a').job.signal.aborted]).toEqual([true, true]);
    await finish('a');
    expect([await info('a'), runs.length, run.childrenAt('/jobs/keys')]).toMatchObject([
      { ...CANCELLED, data: 'new' },
      1,
      [],
    ]);
  });

  it.each(['join', 'replace'] as const)('stays without effects when %s adds its id again', async (ifKnown) => {
    const { run, jobs, serve, add, cancel, inRun, finish, info, started } = await withCancel();
    await serve({ concurrency: 2 });
    await add('a', 'hold');
    await inRun('a', ({ job }) => [
      job.followUp(jobs, 'ok', { id: 'follow-up' }),
      job.write([run.client.op.create('/written')]),
    ]);
    await cancel();
    await add('a', 'second', { ifKnown });
    await add('a', 'third', { ifKnown: 'replace' });
    expect(started()).toEqual(['a']);
    await finish('a');
    expect([started(), run.textAt('/written'), (await info('a'))?.result]).toEqual([['a', 'a'], undefined, 'third']);
  });

  it('of consume rejects its completion', async () => {
    const { run, jobs, add, cancel, info } = await withCancel();
    await add('a');
    const { value: job } = await run.perform(() => jobs.consume()[Symbol.asyncIterator]().next());
    await cancel();
    await expect(run.perform(() => job.complete('in vain'))).rejects.toBeInstanceOf(JobCancelledError);
    expect(await info('a')).toMatchObject(CANCELLED);
  });
});
