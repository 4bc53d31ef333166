/** A stored schedule has exactly one unfinished job, whatever happens to that. */
import { describe, expect, it, vi } from 'vitest';
import { NO_JOBS } from '../jobs.fixture.ts';
import { EXTRAS, gapsOf, invalid, withFeatures } from './features.fixture.ts';

const MINUTE = 60_000;
const DAY = 86_400_000;
const EACH_MINUTE = { everyMs: MINUTE };

/** The clock starts at midnight. The schedule `s` is set, and its first tick is one minute later. */
async function withSchedule(data = 'hold') {
  const world = await withFeatures();
  const { run, ask, now } = world;
  const midnight = Math.floor(now() / DAY) * DAY;
  await ask((queue) => queue.setSchedule('s', EACH_MINUTE, data));
  const next = async () => {
    const [stored] = await ask((queue) => queue.getSchedules());
    return { id: stored?.jobId ?? '', minute: (Number(stored?.tick) - midnight) / MINUTE };
  };
  const unfinished = async () => {
    const { waiting, delayed, running } = await world.counts();
    return waiting + delayed + running;
  };
  const runTo = (minute: number) => run.runFor(midnight + minute * MINUTE + 500 - now());
  /** Lets the next job run now. Resolves to its id. */
  const runNow = async () => {
    const { id } = await next();
    await ask((queue) => queue.promote(id));
    return id;
  };
  return { ...world, midnight, next, unfinished, runTo, runNow };
}

describe('a stored schedule', () => {
  it('runs at each tick, with its data and options', async () => {
    const { run, ask, serve, runs, info } = await withFeatures();
    await ask((queue) =>
      queue.setSchedule('s', { everyMs: 2_000 }, 'fail', { priority: -2, attempts: 2, retryPauseMs: 500 }),
    );
    await serve({ attempts: 1 });
    await run.runFor(4_500);
    expect(gapsOf(runs)).toEqual([500, 1_500, 500]);
    const schedule = { name: 's', tick: new Date('2026-01-01T00:00:02Z') };
    expect(runs[0]?.job).toMatchObject({ data: 'fail', schedule });
    expect(await info(runs[0]?.id ?? '')).toMatchObject({ state: 'failed', priority: -2, schedule });
  });

  it('runs a missed tick although its timing has changed since', async () => {
    const { ask, runTo, serve, runs, midnight } = await withSchedule('ok');
    await runTo(1);
    await ask((queue) => queue.setSchedule('s', { cron: '0 4 * * *', timeZone: 'Europe/Brussels' }, 'ok'));
    await serve();
    expect(runs.map(({ job }) => Number(job.schedule?.tick))).toEqual([midnight + MINUTE]);
  });

  it.each([
    ['7 * * * *', '10,40 * * * *', [7]],
    ['3 * * * *', '10,40 * * * *', [3]],
    ['3 * * * *', '0,10,40 * * * *', []],
    ['7,12 * * * *', '10,40 * * * *', []],
  ])('that changes at minute 8 to %s from %s runs the passed ticks %j', async (cron, former, minutes) => {
    const { ask, runTo, serve, runs, midnight } = await withSchedule('ok');
    await ask((queue) => queue.setSchedule('s', { cron: former }, 'ok'));
    for (let minute = 1; minute <= 8; minute++) await runTo(minute);
    for (const data of ['ok', 'ok']) await ask((queue) => queue.setSchedule('s', { cron }, data));
    await serve();
    for (const minute of [9, 10, 11]) await runTo(minute);
    expect(runs.map(({ job }) => (Number(job.schedule?.tick) - midnight) / MINUTE)).toEqual(minutes);
  });

  it.each([
    ['new data', '2,12,42 * * * *', 3],
    ['another timing', '2,11,42 * * * *', 3],
    ['a late run', undefined, 6],
  ])('runs a tick that has moved into the past after %s', async (_, between, servedFrom) => {
    const { ask, runTo, serve, runs, midnight } = await withSchedule('ok');
    await ask((queue) => queue.setSchedule('s', { cron: '2,12,42 * * * *' }, 'ok'));
    for (let minute = 1; minute <= 10; minute++) {
      await runTo(minute);
      if (minute === servedFrom) await serve();
    }
    if (between !== undefined) await ask((queue) => queue.setSchedule('s', { cron: between }, 'new'));
    await ask((queue) => queue.setSchedule('s', { cron: '8 * * * *' }, 'ok'));
    for (const minute of [11, 12, 13]) await runTo(minute);
    expect(runs.map(({ job }) => (Number(job.schedule?.tick) - midnight) / MINUTE)).toEqual([2, 8]);
  });

  it('does not repeat a tick that has run while the call that creates it was under way', async () => {
    const { run, jobs, ask, serveElsewhere, runs } = await withFeatures();
    await run.perform(() => jobs.setSchedule('other', { everyMs: DAY }, 'ok'));
    await serveElsewhere();
    const timing = { everyMs: 1_000 };
    const { zookeeper } = run.client;
    const multi = zookeeper.multi.bind(zookeeper);
    const held = Promise.withResolvers<void>();
    const spy = vi
      .spyOn(zookeeper, 'multi')
      .mockImplementationOnce((...args) => held.promise.then(() => multi(...args)));
    const { late } = await run.perform(() => ({ late: jobs.setSchedule('s', timing, 'ok') }));
    await run.runUntil(() => spy.mock.calls.length > 0, 100);
    await ask((queue) => queue.setSchedule('s', timing, 'ok'));
    await run.runFor(1_000);
    await ask((queue) => queue.removeSchedule('s'));
    await run.perform(() => held.resolve());
    await run.perform(() => late);
    await run.runFor(1_500);
    const ticks = runs.map(({ job }) => Number(job.schedule?.tick));
    expect(ticks.length).toBeGreaterThan(1);
    expect(ticks).toEqual([...new Set(ticks)]);
  });

  it('gets exactly the next job by every way in which its job ends or goes', async () => {
    const world = await withSchedule();
    const { run, ask, serve, serveElsewhere, add, finish, fail, next, runNow, unfinished, soon } = world;
    const kill = await serveElsewhere({ maxCrashes: 1 });
    const ways: Record<string, (id: string) => Promise<unknown>> = {
      'too many crashes': async () => {
        await runNow();
        await serve({ attempts: 1, maxCrashes: 1, timeoutMs: 2_000 });
        await kill();
      },
      completion: () => runNow().then(finish),
      failure: () => runNow().then(fail),
      'the time limit': () => runNow().then(() => run.runFor(2_000)),
      remove: (id) => ask((queue) => queue.remove(id)),
      cancel: (id) => ask((queue) => queue.cancel(id)),
      'the cancel of its run': async (id) => {
        await runNow();
        await ask((queue) => queue.cancel(id));
        await finish(id);
      },
      replacement: (id) => add(id, 'ok', { ifKnown: 'replace' }),
      'the replacement of its run': async (id) => {
        await runNow();
        await add(id, 'ok', { ifKnown: 'replace' });
        await finish(id);
      },
      'unreadable data': async (id) => {
        const path = `/jobs/jobs/${id}`;
        await run.performElsewhere(() => run.other.setData(path, `${run.textAt(path)?.slice(0, -1)}!`));
        await runNow();
      },
      'a damaged record': async (id) => {
        await ask((queue) => queue.pause());
        await runNow();
        await run.performElsewhere(() => run.other.setData(`/jobs/jobs/${id}`, 'damaged'));
        await ask((queue) => queue.resume());
      },
    };
    for (const [way, end] of Object.entries(ways)) {
      const before = await next();
      await end(before.id);
      await soon();
      const after = await next();
      expect([way, after.minute - before.minute, await unfinished()]).toEqual([way, 1, 1]);
      expect(await world.stateOf(after.id)).toBe('delayed');
    }
  });

  it('keeps its job through a pause, a snooze, a crash and removeAll', async () => {
    const { ask, serve, serveElsewhere, inRun, fail, next, runNow, unfinished, runs } = await withSchedule();
    const first = await next();
    const kill = await serveElsewhere();
    await runNow();
    await serve({ retryPauseMs: 60_000 });
    await kill();
    await fail(first.id);
    await runNow();
    await inRun(first.id, ({ job, fail }) => fail(job.snooze(60_000)));
    expect(await ask((queue) => queue.removeAll('delayed'))).toBe(0);
    expect([await next(), await unfinished(), runs.length]).toEqual([first, 1, 3]);
  });

  it('gets no job from an old one that is retried, which removeAll takes like any other', async () => {
    const { ask, serve, next, runNow, unfinished, runs } = await withSchedule('fail');
    await serve({ attempts: 1 });
    const old = await runNow();
    const second = await next();
    await ask((queue) => queue.retry(old));
    expect([runs.length, await next(), await unfinished()]).toEqual([2, second, 1]);
    await ask((queue) => queue.pause());
    await ask((queue) => queue.retryAll('failed'));
    expect([await ask((queue) => queue.removeAll('waiting')), await next()]).toEqual([1, second]);
  });

  it('leaves out the ticks that pass without a worker, or while its job runs', { tags: ['long'] }, async () => {
    const { serve, finish, runTo, next, runs, unfinished } = await withSchedule();
    await runTo(1);
    await runTo(2);
    await serve({ concurrency: 5 });
    await runTo(3);
    expect([runs.length, await unfinished()]).toEqual([1, 1]);
    await finish(runs[0]?.id ?? '');
    expect([runs.length, (await next()).minute]).toEqual([1, 4]);
  });

  it('follows the clock of its time zone into summer time', async () => {
    const { run, ask } = await withFeatures();
    run.world.running('s1')?.clock.jumpWallClock(Date.parse('2026-03-27T12:00Z') - run.other.clock.wallTime());
    await ask((queue) => queue.setSchedule('s', { cron: '0 8 * * *', timeZone: 'Europe/Berlin' }, 'ok'));
    const [first] = await ask((queue) => queue.getSchedules());
    await ask((queue) => queue.cancel(first?.jobId ?? ''));
    const [second] = await ask((queue) => queue.getSchedules());
    expect([first?.tick, second?.tick]).toEqual([new Date('2026-03-28T07:00Z'), new Date('2026-03-29T06:00Z')]);
  });

  it('causes no write until its tick is near, and is on time', { tags: ['long'] }, async () => {
    const { run, serve, zxid, runTo, runs, midnight } = await withSchedule();
    await serve();
    await run.runFor(5_000);
    const before = zxid();
    await run.runFor(45_000);
    expect(zxid()).toBe(before);
    await runTo(1);
    expect(runs.map(({ at }) => Math.floor((at - midnight) / 100) * 100)).toEqual([MINUTE]);
  });
});

describe('setSchedule', () => {
  it('writes nothing for equal settings, however they are spelt', async () => {
    const { run, ask, jobs } = await withFeatures();
    const options = { attempts: Number.POSITIVE_INFINITY, retryPauseMs: [1, 2] };
    expect(await ask((queue) => queue.setSchedule('s', { cron: '@daily' }, 'ok', options))).toBe(true);
    const stats = () =>
      run.perform(() =>
        Promise.all([`${EXTRAS}/schedules/s`, '/jobs/jobs'].map((path) => run.client.checkExists(path))),
      );
    const before = await stats();
    const same = { priority: 0, retryPauseMs: [1, 2], jitter: undefined, attempts: Number.POSITIVE_INFINITY };
    expect(await run.perform(() => jobs.setSchedule('s', { timeZone: 'UTC', cron: '@daily' }, 'ok', same))).toBe(false);
    expect(await stats()).toEqual(before);
    const [stored] = await ask((queue) => queue.getSchedules());
    expect([stored?.timing, stored?.options]).toEqual([{ cron: '@daily', timeZone: 'UTC' }, options]);
  });

  it('makes one job when several instances set and remove at once', async () => {
    const { run, jobs, others, counts } = await withFeatures();
    const set = (queue: typeof jobs) => queue.setSchedule('s', EACH_MINUTE, 'ok');
    const changes = await run.perform(() => Promise.all([jobs, jobs, others, others].map(set)));
    expect(changes.sort()).toEqual([false, false, false, true]);
    const all = () => Promise.all([jobs.removeSchedule('s'), set(jobs), jobs.setSchedule('s', EACH_MINUTE, 'new')]);
    expect([await run.perform(all), await counts()]).toEqual([[true, true, true], { ...NO_JOBS, delayed: 1 }]);
  });

  it('changes data and options for the same tick, and the timing at once', async () => {
    const { ask, next, info, unfinished } = await withSchedule();
    await ask((queue) => queue.setSchedule('s', EACH_MINUTE, 'new', { priority: 4 }));
    const { id, minute } = await next();
    expect([minute, await info(id)]).toMatchObject([1, { data: 'new', priority: 4 }]);
    await ask((queue) => queue.setSchedule('s', { cron: '30 * * * *' }, 'new'));
    expect((await next()).minute).toBe(30);
    await ask((queue) => queue.setSchedule('s', { everyMs: 2 * MINUTE }, 'new'));
    expect([(await next()).minute, await unfinished()]).toEqual([2, 1]);
  });

  it('lets a job that is due run as it was stored', async () => {
    const { ask, serve, runTo, next, info, runs } = await withSchedule('old');
    await runTo(1);
    await ask((queue) => queue.setSchedule('s', { everyMs: 5 * MINUTE }, 'new'));
    await serve();
    const { id, minute } = await next();
    expect([runs.map(({ job }) => job.data), minute, (await info(id))?.data]).toEqual([['old'], 5, 'new']);
  });

  it('applies a new timing after a job that runs ahead of its tick', async () => {
    const { ask, serve, finish, next, runNow } = await withSchedule();
    await ask((queue) => queue.setSchedule('s', { cron: '@yearly' }, 'hold'));
    await serve();
    const id = await runNow();
    await ask((queue) => queue.setSchedule('s', EACH_MINUTE, 'hold'));
    await finish(id);
    expect((await next()).minute).toBe(1);
  });

  it('brings back a job or a schedule that somebody has deleted or damaged', async () => {
    const { run, ask, next, stateOf } = await withSchedule();
    const { id } = await next();
    await run.performElsewhere(() => run.other.delete(`/jobs/jobs/${id}`));
    await ask((queue) => queue.setSchedule('s', EACH_MINUTE, 'hold'));
    expect(await stateOf((await next()).id)).toBe('delayed');
    await run.performElsewhere(() => run.other.setData(`${EXTRAS}/schedules/s`, 'damaged'));
    expect(await ask((queue) => queue.getSchedules())).toEqual([]);
    expect(await ask((queue) => queue.setSchedule('s', EACH_MINUTE, 'hold'))).toBe(true);
    expect(await stateOf((await next()).id)).toBe('delayed');
  });

  it('refuses what it could not store or keep', async () => {
    const { run, ask } = await withFeatures();
    const refused: [argument: string, name: string, timing: object, data?: string][] = [
      ['name', '', EACH_MINUTE],
      ['name', 'n'.repeat(201), EACH_MINUTE],
      ['data', 's', EACH_MINUTE, 'x'.repeat(64 * 1024 - 1)],
      ['cron or everyMs', 's', {}],
      ['everyMs', 's', { everyMs: 0 }],
      ['everyMs', 's', { everyMs: Number.MAX_SAFE_INTEGER }],
      ['everyMs', 's', { cron: '@daily', everyMs: 1 }],
      ['cron', 's', { cron: 'each day' }],
      ['cron', 's', { cron: '0 0 30 2 *' }],
      ['timeZone', 's', { cron: '@daily', timeZone: 'Mars/Olympus' }],
      ['timeZone', 's', { everyMs: 1, timeZone: 'UTC' }],
    ];
    for (const [argument, name, timing, data = 'ok'] of refused)
      await expect(ask((queue) => queue.setSchedule(name, timing, data))).rejects.toMatchObject(invalid(argument));
    expect(run.textAt('/jobs')).toBeUndefined();
  });

  it('refuses a new schedule beyond 100,000, and still changes an old one', { tags: ['long'] }, async () => {
    const { run, ask } = await withSchedule();
    for (let from = 2; from < 100_000; from += 5_000) {
      const names = Array.from({ length: Math.min(5_000, 100_000 - from) }, (_, index) => from + index);
      const ops = names.map((name) => run.other.op.create(`${EXTRAS}/schedules/${name}`));
      await run.performElsewhere(() => run.other.transaction(ops));
    }
    const set = (name: string) => ask((queue) => queue.setSchedule(name, EACH_MINUTE, 'new'));
    expect(await set('last')).toBe(true);
    await expect(set('more')).rejects.toThrow('/jobs has 100000 stored schedules, and takes no more');
    expect(await set('s')).toBe(true);
  });
});

describe('removeSchedule', () => {
  it('leaves a running job its other attempts, and adds no job after them', async () => {
    const { run, ask, serve, fail, runNow, counts, started } = await withSchedule();
    await serve({ attempts: 2, retryPauseMs: 0 });
    const id = await runNow();
    await ask((queue) => queue.removeSchedule('s'));
    await fail(id);
    await fail(id);
    expect([started(), await counts()]).toEqual([[id, id], { ...NO_JOBS, failed: 1 }]);
    expect(run.childrenAt(`${EXTRAS}/schedules`)).toEqual([]);
  });

  it('takes the next job along, and says whether there was a schedule', async () => {
    const { run, ask, counts } = await withSchedule();
    const remove = () => ask((queue) => queue.removeSchedule('s'));
    expect([await remove(), await remove(), await counts()]).toEqual([true, false, NO_JOBS]);
    expect(run.childrenAt(`${EXTRAS}/schedules`)).toEqual([]);
  });

  it.each([false, true])(
    'lets a running job end, without overlap if the schedule is set again (%s)',
    async (isSetAgain) => {
      const { run, ask, serve, finish, runNow, unfinished, lastRun, stateOf } = await withSchedule();
      await serve({ concurrency: 2 });
      const id = await runNow();
      expect(await ask((queue) => queue.removeSchedule('s'))).toBe(true);
      expect(await ask((queue) => Promise.all([queue.getSchedules(), queue.removeSchedule('s')]))).toEqual([[], false]);
      if (isSetAgain) expect(await ask((queue) => queue.setSchedule('s', EACH_MINUTE, 'hold'))).toBe(true);
      expect([await unfinished(), lastRun(id).job.signal.aborted]).toEqual([1, false]);
      await finish(id);
      const left = [await stateOf(id), await unfinished(), run.childrenAt(`${EXTRAS}/schedules`)];
      expect(left).toEqual(isSetAgain ? ['done', 1, ['s']] : ['done', 0, []]);
    },
  );
});

it('getSchedules pages through any names in their order, and their jobs can be named', async () => {
  const { ask, stateOf } = await withFeatures();
  const names = ['..', 'a/b', 'a@b-c', 'ü'.repeat(200), '😀'];
  await ask((queue) => Promise.all(names.toReversed().map((name) => queue.setSchedule(name, EACH_MINUTE, name))));
  const all = await ask((queue) => queue.getSchedules());
  expect(all.map(({ name, data }) => [name, data])).toEqual(names.map((name) => [name, name]));
  for (const { jobId } of all) expect(await stateOf(jobId)).toBe('delayed');
  expect(await ask((queue) => queue.getSchedules({ offset: 1, limit: 2 }))).toEqual(all.slice(1, 3));
  expect(await ask((queue) => queue.getSchedules({ offset: 5 }))).toEqual([]);
});
