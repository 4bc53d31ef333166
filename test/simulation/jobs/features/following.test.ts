/** The progress and the times of a job, and `watchJob`. */
import { describe, expect, it } from 'vitest';
import { newJobs } from '../jobs.fixture.ts';
import { eventsOf, type Features, invalid, withFeatures } from './features.fixture.ts';

describe('progress', () => {
  it('shows in getJob and getJobs, and its last value stays with the ended job', async () => {
    const { run, serve, add, inRun, ask, info, lastRun } = await withFeatures();
    await serve();
    await add('a', 'hold');
    await inRun('a', ({ job }) => job.progress({ percent: 40 }));
    const [listed] = await ask((queue) => queue.getJobs('running'));
    expect([listed?.progress, (await info('a'))?.progress]).toEqual([{ percent: 40 }, { percent: 40 }]);
    await inRun('a', ({ job, finish }) => [job.progress(99), job.progress(0), finish(1)]);
    lastRun('a').job.progress('too late');
    await run.runFor(500);
    expect(await info('a')).toMatchObject({ state: 'done', progress: 0 });
  });

  it('is stored four times a second at most, ends with the latest value, and skips an equal one', async () => {
    const { run, serve, add, info, lastRun, zxid } = await withFeatures();
    await serve();
    await add('a', 'hold');
    const { job } = lastRun('a');
    for (let step = 1; step <= 90; step++) {
      await run.perform(() => job.progress(step));
      await run.runFor(10);
    }
    await run.runFor(500);
    const stat = await run.perform(() => run.client.checkExists(`/jobs/running/${run.childrenAt('/jobs/running')[0]}`));
    expect([stat?.version, (await info('a'))?.progress]).toEqual([5, 90]);
    const before = zxid();
    await run.perform(() => job.progress(90));
    await run.runFor(500);
    expect(zxid()).toBe(before);
  });

  it('takes 1 KiB of JSON, copies it, and refuses anything else', async () => {
    const { serve, add, info, lastRun, inRun } = await withFeatures();
    await serve();
    await add('a', 'hold');
    const value = ['ü'.repeat(510)];
    await inRun('a', ({ job }) => [job.progress(value), value.push('changed')]);
    for (const wrong of [['ü'.repeat(511)], 1n])
      expect(() => lastRun('a').job.progress(wrong)).toThrow(expect.objectContaining(invalid('progress')));
    expect((await info('a'))?.progress).toEqual(['ü'.repeat(510)]);
  });

  it('does not save a job that kills its workers from maxCrashes', async () => {
    const { serve, serveElsewhere, add, lastRun, soon, info, runs } = await withFeatures();
    const kill = await serveElsewhere({ maxCrashes: 1 });
    await add('a', 'hold');
    lastRun('a').job.progress(50);
    await soon();
    expect((await info('a'))?.progress).toBe(50);
    await serve({ maxCrashes: 1 });
    await kill();
    expect([runs.length, await info('a')]).toMatchObject([
      1,
      { state: 'failed', error: { name: 'TooManyCrashesError' } },
    ]);
  });

  it('arrives after an outage, and holds up no job under a full quota', async () => {
    const { run, jobs, serve, add, inRun, finish, info, fillQuota, errors } = await withFeatures();
    const events = eventsOf(jobs);
    await serve();
    await add('a', 'hold');
    run.wire.breakAll();
    await inRun('a', ({ job }) => job.progress(1));
    await run.runFor(1_500);
    expect((await info('a'))?.progress).toBe(1);
    await fillQuota('byte');
    await inRun('a', ({ job }) => job.progress('x'.repeat(500)));
    await finish('a');
    expect([events, errors]).toEqual([['done a'], []]);
  });
});

it('a job shows when its attempt began, and how long the last one took', async () => {
  const { run, serve, add, ask, inRun, fail, finish, info, lastRun } = await withFeatures();
  run.world.running('c1')?.clock.jumpWallClock(-3_600_000);
  const shown = async () => {
    const { startedAt, durationMs, progress } = (await info('a')) ?? {};
    const rounded = (ms: number | undefined) => ms && Math.abs(Math.round(ms / 100) * 100);
    return [rounded(startedAt && +startedAt - lastRun('a').at), rounded(durationMs), progress];
  };
  await add('a', 'hold');
  expect(await shown()).toEqual([undefined, undefined, undefined]);
  await serve({ retryPauseMs: 60_000 });
  await inRun('a', ({ job }) => job.progress('first'));
  await fail('a');
  expect(await shown()).toEqual([0, undefined, 'first']);
  await ask((queue) => queue.promote('a'));
  expect(await shown()).toEqual([0, undefined, undefined]);
  await run.runFor(1_800);
  await finish('a');
  expect(await shown()).toEqual([0, 2_000, undefined]);
  await ask((queue) => queue.pause().then(() => queue.retryAll('done')));
  expect(await shown()).toEqual([undefined, undefined, undefined]);
});

describe('watchJob', () => {
  /** Follows the job `a` from the first client. The last entry says how the loop has ended. */
  async function watch({ run, soon }: Features, signal?: AbortSignal) {
    const { jobs } = newJobs(run.client);
    const seen: string[] = [];
    const loop = async () => {
      for await (const { state, progress } of jobs.watchJob('a', { signal }))
        seen.push(`${state} ${progress ?? ''}`.trim());
    };
    await run.perform(
      () =>
        void loop().then(
          () => seen.push('end'),
          ({ name }) => seen.push(name),
        ),
    );
    await soon();
    return { seen, jobs };
  }

  it('yields each state and progress once, and ends with the job', async () => {
    const world = await withFeatures();
    const { run, serveElsewhere, add, ask, inRun, fail, finish } = world;
    await add('first', 'hold', { key: 'k' });
    await add('a', 'hold', { key: 'k', delayMs: 60_000 });
    const { seen } = await watch(world);
    await ask((queue) => queue.remove('first'));
    await ask((queue) => queue.promote('a'));
    await serveElsewhere();
    await inRun('a', ({ job }) => job.progress(1));
    await fail('a');
    await ask((queue) => queue.pause());
    await run.runFor(1_000);
    await ask((queue) => queue.resume());
    await finish('a');
    expect(seen).toEqual([
      'waiting',
      'delayed',
      'waiting',
      'running',
      'running 1',
      'delayed 1',
      'waiting 1',
      'running',
      'done',
      'end',
    ]);
    expect((await watch(world)).seen).toEqual(['done', 'end']);
  });

  it('gives a slow reader the latest state', async () => {
    const { run, others, serve, add, finish } = await withFeatures();
    await add('a', 'hold');
    const states = others.watchJob('a')[Symbol.asyncIterator]();
    expect((await run.performElsewhere(() => states.next())).value.state).toBe('waiting');
    await serve();
    await finish('a');
    const rest = await run.performElsewhere(() => Promise.all([states.next(), states.next()]));
    expect(rest).toMatchObject([{ value: { state: 'done', result: 'finished' } }, { done: true }]);
  });

  it('follows a job to its next worker, and to its replacement', async () => {
    const world = await withFeatures();
    const kill = await world.serveElsewhere();
    await world.add('a', 'hold');
    const { seen } = await watch(world);
    await kill();
    await world.serveElsewhere();
    await world.add('a', 'ok', { ifKnown: 'replace' });
    expect(seen.at(-1)).toBe('running');
    await world.finish('a');
    expect([seen.slice(-2), (await world.info('a'))?.result]).toEqual([['done', 'end'], 'ok']);
  });

  it.each([1_000, 10_000])('sits out an outage of %d ms', { tags: ['long'] }, async (ms) => {
    const world = await withFeatures();
    const { run, serveElsewhere, add, finish } = world;
    await add('a', 'hold');
    const { seen } = await watch(world);
    run.world.network.partition(['c1'], ['s1']);
    await serveElsewhere();
    await run.runFor(ms);
    run.world.network.heal();
    await run.runFor(6_000);
    await finish('a');
    expect(seen).toEqual(['waiting', 'running', 'done', 'end']);
  });

  it.each([
    ['abort', ['AbortError']],
    ['close', ['end']],
    ['remove', ['JobNotFoundError']],
    ['destroy', ['JobNotFoundError']],
    ['cancel', ['failed', 'end']],
  ] as const)('ends at %s, and leaves no watch or timer', async (way, last) => {
    const world = await withFeatures();
    const { run, add, ask } = world;
    await add('a');
    const { timers } = run;
    const controller = new AbortController();
    const { seen, jobs } = await watch(world, controller.signal);
    if (way === 'abort') await run.perform(() => controller.abort());
    else if (way === 'close') await run.perform(() => jobs.close());
    else await ask<unknown>((queue) => (way === 'destroy' ? queue.destroy() : queue[way]('a')));
    await run.runFor(1_000);
    expect([seen, run.server.view().watches.total, run.timers]).toEqual([['waiting', ...last], 0, timers]);
  });
});
