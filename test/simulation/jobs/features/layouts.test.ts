/** Which features take a queue to layout 2, and how such a queue bears deletions and quotas. */
import { describe, expect, it } from 'vitest';
import { numbers } from '../../../support/recipes/queue.fixture.ts';
import { NO_JOBS, newJobs, treeAt } from '../jobs.fixture.ts';
import { EXTRAS, eventsOf, type Features, withFeatures } from './features.fixture.ts';

const EXTENDING: [string, (world: Features) => Promise<unknown>][] = [
  ['limits', ({ ask }) => ask((queue) => queue.configure({ concurrency: 9 }))],
  ['stored schedules', ({ ask }) => ask((queue) => queue.setSchedule('s', { cron: '@yearly' }, 'ok'))],
  ["a job's own options", ({ add }) => add('own', 'ok', { attempts: 1, delayMs: 60_000 })],
  ['the cancelling of a running job', ({ ask }) => ask((queue) => queue.cancel('b'))],
];

it('a queue stays in layout 1 under all features that need no other znodes', async () => {
  const { run, jobs, serve, add, ask, inRun, finish, layout } = await withFeatures();
  const events = eventsOf(jobs);
  const deadLetters = newJobs(run.client, {}, '/dead').jobs;
  await serve({ attempts: 2, retryPauseMs: [0], jitter: 0.5, deadLetters });
  await add('a', 'hold', { ifKnown: 'join', attempts: undefined });
  await inRun('a', ({ job }) => job.progress(1));
  await inRun('a', ({ job, fail }) => fail(job.snooze(0)));
  await add('cancelled');
  await ask((queue) => queue.cancel('cancelled'));
  await finish('a');
  await add('b', 'fail');
  await ask(async (queue) => {
    for await (const _ of queue.watchJob('a'));
    await Promise.all([queue.configure({}), queue.getLimits(), queue.getSchedules(), queue.removeSchedule('s')]);
    await Promise.all([queue.removeAll('done'), queue.retryAll('failed')]);
  });
  expect(events).toEqual(['done a', 'retrying b', 'failed b', 'retrying b', 'failed b']);
  expect([layout(), layout('/dead'), run.textAt(EXTRAS)]).toEqual([1, 1, undefined]);
});

describe.each(EXTENDING)('the first use of %s', (_feature, use) => {
  it.each([false, true])('aborts no other job, and keeps the queue paused or not (%s)', async (isPaused) => {
    const world = await withFeatures();
    const { run, jobs, serve, add, addEach, ask, finish, lastRun, layout, stateOf, errors } = world;
    await serve({ concurrency: 3 });
    await addEach(['a', 'b'], 'hold');
    if (isPaused) await ask((queue) => queue.pause());
    await use(world);
    await add('c');
    expect([layout(), lastRun('a').job.signal.aborted, await stateOf('c')]).toEqual([
      2,
      false,
      isPaused ? 'waiting' : 'done',
    ]);
    // This object has last seen layout 1.
    expect(await run.perform(() => jobs.isPaused())).toBe(isPaused);
    await run.perform(() => jobs.resume());
    await finish('a');
    expect([await stateOf('a'), await stateOf('c'), errors]).toEqual(['done', 'done', []]);
  });
});

describe('an extended queue', { tags: ['long'] }, () => {
  const LIMITS = { concurrency: 2, rate: { max: 100, perMs: 1_000 }, perKey: { concurrency: 2 } };

  async function extended() {
    const world = await withFeatures();
    await world.ask((queue) => queue.configure(LIMITS));
    await world.ask((queue) => queue.setSchedule('s', { cron: '@yearly' }, 'ok'));
    return world;
  }

  it('leaves nothing when it is destroyed, and begins again without limits', async () => {
    const { run, serve, add, addEach, ask, lastRun, layout, counts } = await extended();
    await serve({ concurrency: 9 });
    await addEach(['a', 'b', 'c'], 'hold', { key: 'k' });
    await ask((queue) => queue.destroy());
    expect([treeAt(run, '/jobs'), lastRun('a').job.signal.aborted]).toEqual([[], true]);
    await addEach(numbers(3), 'hold');
    await run.runFor(2_000);
    expect([layout(), await counts()]).toEqual([1, { ...NO_JOBS, running: 3 }]);
    expect(await ask((queue) => Promise.all([queue.getLimits(), queue.getSchedules()]))).toEqual([{}, []]);
    await add('own', 'ok', { attempts: 1 });
    expect(layout()).toBe(2);
  });

  it('is extended again by a producer that has missed its destruction', async () => {
    const { run, jobs, add, ask, layout } = await extended();
    await run.perform(() => jobs.add('ok', { attempts: 1 }));
    await ask((queue) => queue.destroy());
    await add('plain');
    await run.perform(() => jobs.add('ok', { attempts: 1 }));
    expect([layout(), run.childrenAt('/jobs/jobs').length]).toEqual([2, 2]);
  });

  it.each(['settings', 'rate', 'slots', 'seats', 'schedules', 'cancels', ''])(
    'goes on when somebody has deleted layout-2/%s',
    async (name) => {
      const { run, serve, add, addEach, ask, counts, lastRun } = await extended();
      await serve({ concurrency: 3 });
      const paths = treeAt(run, name === '' ? EXTRAS : `${EXTRAS}/${name}`).reverse();
      await run.performElsewhere(() => run.other.transaction(paths.map((path) => run.other.op.delete(path))));
      await addEach(numbers(4), 'ok', { key: 'k' });
      await run.runFor(5_000);
      expect((await counts()).done).toBe(4);
      await add('a', 'hold');
      await ask((queue) => queue.cancel('a'));
      await run.runFor(5_000);
      expect(lastRun('a').job.signal.reason?.name).toBe('JobCancelledError');
      expect(run.childrenAt(EXTRAS)).toEqual(['cancels', 'rate', 'schedules', 'seats', 'settings', 'slots']);
    },
  );

  it.each(['count', 'byte'] as const)(
    'works off its jobs, and keeps its schedule, under a full %s quota',
    async (limit) => {
      const { run, serve, addEach, ask, fillQuota, started } = await extended();
      await ask((queue) => queue.setSchedule('s', { everyMs: 10_000 }, 'ok'));
      await addEach(numbers(20), 'ok', { key: 'k' });
      await fillQuota(limit);
      await ask((queue) => queue.pause());
      await ask((queue) => queue.resume());
      await serve({ concurrency: 3 });
      await run.runFor(23_000);
      expect(started().filter((id) => !id.startsWith('s@'))).toEqual(numbers(20));
      expect(started().length).toBe(22);
    },
  );
});
