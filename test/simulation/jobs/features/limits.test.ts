/** The limits of a queue, for all its workers together, and for each key. */
import { describe, expect, it, vi } from 'vitest';
import type { JobLimits } from 'zookeeper-recipes-ts';
import { numbers } from '../../../support/recipes/queue.fixture.ts';
import { NO_JOBS } from '../jobs.fixture.ts';
import { EXTRAS, gapsOf, invalid, withFeatures, withLimits } from './features.fixture.ts';

const EACH_SECOND = { max: 1, perMs: 1_000 };
const HOUR = 3_600_000;

describe('a rate', () => {
  it('spaces the starts of all workers, counts each attempt, and saves up none', async () => {
    const { run, serve, serveElsewhere, addEach, runs } = await withLimits({ rate: { max: 2, perMs: 2_000 } });
    await serve({ concurrency: 3, attempts: 2, retryPauseMs: 0 });
    await serveElsewhere({ concurrency: 3, attempts: 2, retryPauseMs: 0 });
    await run.runFor(10_000);
    await addEach(numbers(3), 'fail');
    await run.runFor(12_000);
    expect([runs.length, gapsOf(runs).filter((ms) => ms < 900)]).toEqual([6, []]);
  });

  it.each<[string, JobLimits, number]>([
    ['lifted', {}, 4],
    ['raised', { rate: EACH_SECOND }, 3],
  ])('lets the jobs go on at once when it is %s', async (_, limits, starts) => {
    const { run, serve, addEach, configure, runs } = await withLimits({ rate: { max: 1, perMs: HOUR } });
    await serve();
    await addEach(numbers(4));
    await run.runFor(5_000);
    expect(runs.length).toBe(1);
    await configure(limits);
    await run.runFor(1_300);
    expect(runs.length).toBe(starts);
  });

  it('is not booked for room that the claims under way will take', async () => {
    const { run, serve, addEach, runs } = await withLimits({ rate: { max: 200, perMs: 1_000 } });
    await addEach(numbers(30), 'hold');
    // The worker then books twice, and its last claims of the first booking are still unanswered at the second.
    run.world.network.shape('s1', 'c1', { delayMs: [20, 20] });
    await serve({ concurrency: 12 });
    await run.runFor(2_000);
    const booked = await run.performElsewhere(() => run.other.checkExists(`${EXTRAS}/rate`));
    expect([runs.length, booked?.version]).toEqual([12, 12]);
  });

  it('holds from the moment at which it is lowered', async () => {
    const { run, serve, addEach, others, runs } = await withLimits({ rate: { max: 10, perMs: 1_000 } });
    await serve({ concurrency: 5 });
    await addEach(numbers(20));
    await run.performElsewhere(() => others.configure({ rate: { max: 1, perMs: HOUR } }));
    const before = runs.length;
    await run.runFor(5_000);
    expect(runs.length - before).toBe(1);
  });

  it.each([
    ['the queue', HOUR],
    ['the queue', -HOUR],
    ['a key', HOUR],
    ['a key', -HOUR],
  ])(
    "of %s neither stops nor bursts when the servers' clock steps by %d ms",
    { tags: ['long'] },
    async (whose, stepMs) => {
      const limits = whose === 'a key' ? { perKey: { rate: EACH_SECOND } } : { rate: EACH_SECOND };
      const { run, serve, addEach, runs } = await withLimits(limits);
      await serve({ concurrency: 5 });
      await addEach(numbers(8), 'ok', { key: 'k' });
      await run.runFor(1_200);
      run.world.running('s1')?.clock.jumpWallClock(stepMs);
      await run.runFor(15_000);
      expect(runs.length).toBe(8);
      // The step itself may let one job start early.
      expect(gapsOf(runs).filter((ms) => ms < 700).length).toBeLessThanOrEqual(1);
    },
  );
});

describe('a burst', () => {
  it.each([
    ['the queue', 10_000],
    ['the queue', 100],
    ['a key', 10_000],
  ])('of %s, with a start each %d ms, is used at once, and saved up again to its size', async (whose, perMs) => {
    const rate = { max: 1, perMs, burst: 3 };
    const { run, serve, addEach, runs } = await withLimits(whose === 'a key' ? { perKey: { rate } } : { rate });
    await serve({ concurrency: 5 });
    for (const round of ['a', 'b']) {
      await addEach(
        numbers(5).map((n) => round + n),
        'ok',
        { key: whose === 'a key' ? 'k' : undefined },
      );
      await run.runFor(7 * perMs);
      expect(gapsOf(runs.splice(0))).toEqual([0, 0, perMs, perMs]);
    }
  });

  it('of a fast rate is booked at once, and the rest at that rate', async () => {
    const { serve, addEach, runs } = await withLimits({ rate: { max: 1, perMs: 10, burst: 15 } });
    await serve({ concurrency: 30 });
    await addEach(numbers(30));
    const [burstMs, allMs] = [14, 29].map((index) => runs[index].at - runs[0].at);
    expect([burstMs < 70, Math.round(allMs / 50) * 50]).toEqual([true, 150]);
  });

  it('is not used up by the workers that reach for a job in vain', async () => {
    const { run, serveElsewhere, add, runs } = await withLimits({ rate: { max: 1, perMs: HOUR, burst: 4 } });
    const seen = [];
    for (const id of numbers(5)) {
      const kills = [await serveElsewhere(), await serveElsewhere()];
      await add(id);
      await run.runFor(2_000);
      seen.push(runs.length);
      for (const kill of kills) await kill();
    }
    expect(seen).toEqual([1, 2, 3, 4, 4]);
  });
});

describe('a concurrency', () => {
  it('holds across workers, and follows when it is lowered, raised and lifted', async () => {
    const { run, serve, serveElsewhere, addEach, configure, running, runs, soon } = await withLimits({
      concurrency: 3,
    });
    await serve({ concurrency: 5 });
    await serveElsewhere({ concurrency: 5 });
    await addEach(numbers(12), 'hold');
    const seen = [await running()];
    await configure({ concurrency: 1 });
    expect(runs.map(({ job }) => job.signal.aborted)).toEqual([false, false, false]);
    for (const { finish } of runs.slice()) {
      finish(1);
      await soon();
      seen.push(await running());
    }
    for (const limits of [{ concurrency: 4 }, {}]) {
      await configure(limits);
      await run.runFor(2_000);
      seen.push(await running());
    }
    expect(seen).toEqual([3, 2, 1, 1, 4, 9]);
  });

  it('counts the jobs that ran before it was set, and gets back those of a dead worker', async () => {
    const { serve, serveElsewhere, addEach, configure, started, running } = await withLimits({});
    const kill = await serveElsewhere({ concurrency: 2 });
    await addEach(numbers(4), 'hold');
    await configure({ concurrency: 2 });
    await serve({ concurrency: 4 });
    expect(started()).toEqual(['0', '1']);
    await kill();
    expect([started(), await running()]).toEqual([['0', '1', '0', '1'], 2]);
  });
});

describe('the limits for a key', () => {
  it('let so many of its jobs run, in their order, and hold up no other job', async () => {
    const { serve, add, addEach, finish, started, runs, info } = await withLimits({ perKey: { concurrency: 2 } });
    await serve({ concurrency: 10 });
    await addEach(['a1', 'a2', 'a3', 'a4'], 'hold', { key: 'a' });
    await add('b1', 'hold', { key: 'b' });
    await addEach(['x', 'y', 'z'], 'hold');
    expect(started()).toEqual(['a1', 'a2', 'b1', 'x', 'y', 'z']);
    await finish('a2');
    expect(started().slice(6)).toEqual(['a3']);
    expect([runs[0]?.job.key, (await info('a1'))?.key, (await info('a2'))?.key]).toEqual(['a', 'a', 'a']);
  });

  it('free a permit by every way in which its job ends', async () => {
    const world = await withLimits({ perKey: { concurrency: 2 } });
    const { run, serve, serveElsewhere, add, ask, inRun, finish, fail, stateOf } = world;
    const kill = await serveElsewhere();
    await add('0', 'hold', { key: 'k' });
    await serve({ concurrency: 5, attempts: 1, maxCrashes: 1 });
    await add('stays', 'hold', { key: 'k' });
    const snooze = (id: string) => inRun(id, ({ job, fail }) => fail(job.snooze(HOUR)));
    const ways: Record<string, (id: string) => Promise<unknown>> = {
      'too many crashes': kill,
      completion: finish,
      failure: fail,
      'the cancel of its run': (id) => ask((queue) => queue.cancel(id)).then(() => finish(id)),
      'the replacement of its run': (id) => add(id, 'ok', { ifKnown: 'replace' }).then(() => finish(id)),
      'the cancel of that replacement': async (id) => {
        await add(id, 'ok', { ifKnown: 'replace' });
        await ask((queue) => queue.cancel(id));
        await finish(id);
      },
      'the cancel of its pause': (id) => snooze(id).then(() => ask((queue) => queue.cancel(id))),
      'the replacement of its pause': (id) => snooze(id).then(() => add(id, 'ok', { ifKnown: 'replace' })),
      remove: (id) => snooze(id).then(() => ask((queue) => queue.remove(id))),
      'a deletion by hand': async (id) => {
        await snooze(id);
        await run.performElsewhere(() => run.other.delete(`/jobs/jobs/${id}`));
        for (const ms of [100_000, 100_000]) await run.runFor(ms);
      },
    };
    for (const [index, [way, end]] of Object.entries(ways).entries()) {
      const next = `${index + 1}`;
      await add(next, 'hold', { key: 'k' });
      expect([way, world.started().includes(next)]).toEqual([way, false]);
      await end(`${index}`);
      const { seats } = JSON.parse(run.textAt(`${EXTRAS}/seats/k`) ?? '');
      expect([way, await stateOf(next), seats]).toEqual([way, 'running', ['stays', next]]);
    }
    await finish('stays');
    await finish(`${Object.keys(ways).length}`);
    expect([run.childrenAt(`${EXTRAS}/seats`), run.childrenAt('/jobs/keys')]).toEqual([[], []]);
  });

  it('keep the permit of a job that pauses', async () => {
    const { run, serve, addEach, fail, started } = await withLimits({ perKey: { concurrency: 2 } });
    await serve({ concurrency: 5 });
    await addEach(numbers(3), 'hold', { key: 'k' });
    await fail('0');
    await run.runFor(1_000);
    expect(started()).toEqual(['0', '1', '0']);
  });

  it.each<[string, JobLimits]>([
    ['lowered to 1', { perKey: { concurrency: 1 } }],
    ['lifted', {}],
  ])('start no job beside the running ones when the concurrency is %s', async (_, limits) => {
    const { serve, addEach, configure, finish, running, counts } = await withLimits({ perKey: { concurrency: 3 } });
    await serve({ concurrency: 10 });
    await addEach(numbers(5), 'hold', { key: 'k' });
    await configure(limits);
    const seen = [];
    for (const id of numbers(5)) {
      seen.push(await running());
      await finish(id);
    }
    expect([seen, await counts()]).toEqual([[3, 2, 1, 1, 1], { ...NO_JOBS, done: 5 }]);
  });

  it('start more jobs at once when the concurrency is raised', async () => {
    const { run, serve, addEach, configure, started } = await withLimits({ perKey: { concurrency: 2 } });
    await serve({ concurrency: 10 });
    await addEach(numbers(5), 'hold', { key: 'k' });
    await configure({ perKey: { concurrency: 4 } });
    await run.runFor(1_000);
    expect(started()).toEqual(numbers(4));
  });

  it('space the starts of each key on its own, also when its line was empty in between', async () => {
    const { run, serve, add, addEach, runs } = await withLimits({ perKey: { rate: EACH_SECOND } });
    await serve({ attempts: 2, retryPauseMs: 0 });
    await add('a1', 'ok', { key: 'a' });
    await addEach(['a2', 'a3'], 'ok', { key: 'a' });
    await add('b', 'fail', { key: 'b' });
    await addEach(['x', 'y']);
    await run.runFor(3_000);
    const gaps = ['a', 'b', undefined].map((key) => gapsOf(runs.filter(({ job }) => job.key === key)));
    expect(gaps).toEqual([[1_000, 1_000], [1_000], [0]]);
  });

  it('let the jobs go on at once when the rate is lifted', async () => {
    const { run, serve, addEach, configure, started } = await withLimits({ perKey: { rate: { max: 1, perMs: HOUR } } });
    await serve();
    await addEach(numbers(3), 'ok', { key: 'k' });
    expect(started()).toEqual(['0']);
    await configure({});
    await run.runFor(1_000);
    expect(started()).toEqual(numbers(3));
  });

  it('forget a key when its rate has passed, and no sooner', { tags: ['long'] }, async () => {
    const { run, serve, add } = await withLimits({ perKey: { rate: { max: 1, perMs: 40_000 } } });
    await serve();
    await add('a', 'ok', { key: 'a/b' });
    await run.runFor(35_000);
    expect(run.childrenAt(`${EXTRAS}/seats`)).toEqual(['a%2Fb']);
    await run.runFor(30_000);
    expect(run.childrenAt(`${EXTRAS}/seats`)).toEqual([]);
  });

  it.each<[JobLimits['perKey'], number]>([
    [undefined, 20],
    [{ fair: true }, 2],
    [{ fair: true, concurrency: 2 }, 2],
  ])('of %o put a small tenant behind %d jobs of large ones', async (perKey, place) => {
    const { run, jobs, sleep, add } = await withLimits({ perKey });
    // In turn, so that the next job is never one that waits for the running one.
    for (const n of numbers(10)) for (const key of ['a', 'b']) await add(key + n, 'ok', { key });
    await add('small', 'ok', { key: 'c' });
    const order: string[] = [];
    jobs.work(({ id }) => order.push(id) && sleep(10));
    await run.runFor(1_000);
    expect([order.length, order.indexOf('small')]).toEqual([21, place]);
    expect(order.filter((id) => id.startsWith('a'))).toEqual(numbers(10).map((n) => `a${n}`));
  });
});

describe('configure', () => {
  it('replaces all limits, keeps the pause, and writes nothing for equal ones', async () => {
    const all = { rate: EACH_SECOND, concurrency: 5, perKey: { concurrency: 2, rate: EACH_SECOND, fair: true } };
    const { ask, configure, zxid } = await withLimits(all);
    await ask((queue) => queue.pause());
    const before = zxid();
    await configure({ perKey: all.perKey, concurrency: 5, rate: { perMs: 1_000, max: 1 } });
    expect([zxid(), await ask((queue) => queue.getLimits())]).toEqual([before, all]);
    await configure({ concurrency: Number.POSITIVE_INFINITY, perKey: { fair: false } });
    expect(await ask((queue) => Promise.all([queue.getLimits(), queue.isPaused()]))).toEqual([{}, true]);
  });

  it('warns of each limit that ends, in the caller and in the workers', async () => {
    const lines: string[] = [];
    const logger = {
      debug: vi.fn(),
      info: vi.fn(),
      error: vi.fn(),
      warn: (...parts) => lines.push(JSON.stringify(parts)),
    };
    const { run, jobs, serve, add, soon } = await withFeatures({}, { logger });
    const toldAfter = async (call: () => Promise<unknown>) => {
      await run.perform(call);
      await soon();
      return lines.splice(0).flatMap((line) => /no longer has (.*?: \w+)/.exec(line)?.[1] ?? []);
    };
    const rate = { ...EACH_SECOND, burst: 2 };
    const all = { rate, concurrency: 2, perKey: { concurrency: 2, rate, fair: true, ordered: false } };
    expect(await toldAfter(() => jobs.configure(all))).toEqual([]);
    expect(await toldAfter(() => jobs.configure({ ...all, concurrency: 9 }))).toEqual([]);
    expect(await toldAfter(() => jobs.configure({ rate: EACH_SECOND }))).toEqual([
      'rate.burst, concurrency, perKey.concurrency, perKey.rate, perKey.fair, perKey.ordered, perKey.rate.burst: this',
    ]);
    await serve();
    await serve();
    expect(await toldAfter(() => jobs.configure({}))).toEqual(['rate: somebody']);
    await toldAfter(() => jobs.configure({ concurrency: 1 }));
    await run.perform(() => jobs.destroy());
    await add('a');
    await run.runFor(2_000);
    expect(await toldAfter(async () => undefined)).toEqual(['concurrency: somebody']);
  });

  it('refuses impossible limits, and keeps the former ones', async () => {
    const { ask, configure } = await withLimits({ concurrency: 2 });
    const impossible: [string, unknown][] = [
      ['configure(limits)', 5],
      ['limits', undefined],
      ['there are rate, concurrency, perKey', { max: 10, duration: 1_000 }],
      ['perKey has no option', { perKey: { isFair: true } }],
      ['call pause()', { concurrency: 0 }],
      ...[-1, 1.5, 100_001, '2', Number.NaN].map((concurrency): [string, unknown] => ['concurrency', { concurrency }]),
      ['rate', { rate: 10 }],
      ['rate', { rate: null }],
      ['rate.max', { rate: { max: 0, perMs: 1 } }],
      ['rate.max', { rate: { max: 0.5, perMs: 1 } }],
      ['rate.perMs', { rate: { max: 1 } }],
      ['rate.perMs', { rate: { max: 1, perMs: 32 * 24 * HOUR } }],
      ['rate.burst', { rate: { ...EACH_SECOND, burst: 0 } }],
      ['perKey.rate.burst', { perKey: { rate: { ...EACH_SECOND, burst: 1.5 } } }],
      ['ordered', { perKey: { ordered: 'false' } }],
      ['perKey', { perKey: true }],
      ['perKey.concurrency', { perKey: { concurrency: 257 } }],
      ['perKey.concurrency', { perKey: { concurrency: Number.POSITIVE_INFINITY } }],
      ['perKey.rate.perMs', { perKey: { rate: { max: 1, perMs: 0 } } }],
      ['fair', { perKey: { fair: 'false' } }],
    ];
    for (const [argument, limits] of impossible)
      await expect(configure(limits as JobLimits), JSON.stringify(limits)).rejects.toMatchObject(invalid(argument));
    expect(await ask((queue) => queue.getLimits())).toEqual({ concurrency: 2 });
  });

  it('mends damaged settings, under which no job starts', async () => {
    const { run, serve, add, ask, configure, errors, started } = await withLimits({ concurrency: 2 });
    await serve();
    await run.performElsewhere(() =>
      run.other.setData(`${EXTRAS}/settings`, '{"paused":0,"limits":{"concurrency":-1}}'),
    );
    await add('a');
    const remedy = { name: 'RecipeStateError', message: expect.stringContaining('call configure()') };
    await expect(ask((queue) => queue.resume())).rejects.toMatchObject(remedy);
    expect([started(), errors, await ask((queue) => queue.isPaused())]).toMatchObject([[], [remedy], true]);
    await configure({});
    expect(started()).toEqual(['a']);
  });
});
