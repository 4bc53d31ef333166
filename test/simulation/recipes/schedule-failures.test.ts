/** A tick that throws, hangs or crashes. */
// @module-tag long

import { describe, expect, it, vi } from 'vitest';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { type Ownership, oncePerPeriod, type ScheduleOptions, UnrecoverableError } from 'zookeeper-recipes-ts';
import {
  at,
  FORMS,
  newService,
  PATH,
  START,
  STATE,
  slowWork,
  startWith,
  type Work,
} from './schedule-service.fixture.ts';

/** Its first tick is at second 10, and the next an hour later. */
const HOURLY = { cron: '10 0 * * * *' };
const fail = () => Promise.reject(new Error('no disk'));
const forEver = () => new Promise(() => undefined);
const untilAborted = ({ signal }: Ownership) =>
  new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
const ticksIn = (runs: readonly string[]) => runs.map((run) => Number(run.slice(2)));

describe('a tick that throws', () => {
  it.each([1, 2])(
    'pauses twice as long each time with %i instances, and each error is reported once',
    async (count) => {
      const { run, errors, join } = await newService(startWith(HOURLY));
      const thrown: Error[] = [];
      const seconds: number[] = [];
      const work = () => {
        seconds.push(Math.round((run.client.clock.wallTime() - START) / 1_000));
        thrown.push(new Error('no disk'));
        throw thrown.at(-1);
      };
      for (const id of (['a', 'b'] as const).slice(0, count)) await join(id, work);
      await run.runFor(80_000);
      expect(seconds).toEqual([10, 11, 13, 17, 25, 41, 73]);
      expect(errors.map((error) => thrown.indexOf(error as Error))).toEqual([0, 1, 2, 3, 4, 5, 6]);
    },
  );

  it('is named in the report, with its attempt', async () => {
    const { run, join } = await newService(startWith(HOURLY));
    const reportError = vi.spyOn(internalsOf(run.client), 'reportError');
    await join('a', fail);
    await run.runFor(12_000);
    const line = 'the tick 2026-01-01T00:00:10.000Z of the schedule /job failed in attempt 2';
    expect(reportError.mock.calls[1]).toMatchObject([{ message: 'no disk' }, { line, recipe: 'schedule', path: PATH }]);
  });

  it('keeps its count and its pause when the instance restarts', async () => {
    const { run, runs, join, read } = await newService(startWith({ ...HOURLY, attempts: 2, retryPauseMs: 20_000 }));
    const stop = await join('a', fail);
    await run.runFor(11_000);
    await run.perform(stop);
    await join('b', fail);
    await run.runFor(17_000);
    expect([runs, (await read())?.retry?.attempt]).toEqual([['a 10'], 2]);
    await run.runFor(100_000);
    expect(runs).toEqual(['a 10', 'b 10']);
    expect(await read()).toMatchObject({
      lastRun: undefined,
      retry: undefined,
      nextRun: at(3_610),
      lastError: { by: 'b' },
    });
  });

  it('is retried ever more rarely also with a pause of 0', async () => {
    const { run, runs, join } = await newService(startWith({ ...HOURLY, retryPauseMs: 0 }));
    await join('a', fail);
    await run.runFor(70_000);
    expect(runs.length).toBeLessThan(20);
  });

  it.each(['skip', 'once'] as const)('does not delay the next tick by its pause, with catchUp %s', async (catchUp) => {
    const { run, runs, join } = await newService(startWith({ everyMs: 10_000, catchUp, retryPauseMs: 60_000 }));
    await join('a', fail);
    await run.runFor(30_100);
    expect(runs).toEqual(['a 10', 'a 20', 'a 30']);
  });

  it("is retried minutes late with catchUp 'skip'", async () => {
    const { run, runs, join } = await newService(startWith({ ...HOURLY, catchUp: 'skip', retryPauseMs: 100_000 }));
    await join('a', fail);
    await run.runFor(111_000);
    expect(runs).toEqual(['a 10', 'a 10']);
  });

  it("holds up later ticks with catchUp 'all', until it succeeds", async () => {
    const { run, runs, join } = await newService(FORMS['cron, all']);
    await join('a', () => (runs.length <= 5 ? fail() : undefined));
    await run.runFor(45_000);
    expect(ticksIn(runs)).toEqual([10, 10, 10, 10, 10, 10, 20, 30, 40]);
  });

  it('does not wait out a pause that a wrong clock has left in the future', async () => {
    const { run, runs, join, stepClock } = await newService(startWith({ cron: '@yearly' }));
    const handle = await join('a', fail);
    stepClock(86_400_000);
    await run.perform(() => handle.runNow());
    await run.runFor(500);
    stepClock(-86_400_000);
    await run.runFor(1_000);
    expect(runs).toHaveLength(2);
  });

  it.each(Object.entries(FORMS))('is given up at a subclass of UnrecoverableError: %s', async (form, start) => {
    class Declined extends UnrecoverableError {
      override readonly name = 'Declined';
    }
    const { run, runs, join, read } = await newService(start);
    const work: Work = (_leadership, tick) => (tick < at(20) ? Promise.reject(new Declined('no')) : undefined);
    await join('a', work);
    await join('b', work);
    await run.runFor(19_000);
    expect(await read()).toMatchObject({ lastRun: undefined, lastError: { name: 'Declined' }, nextRun: at(20) });
    await run.runFor(2_000);
    expect(ticksIn(runs)).toEqual(form === 'oncePerPeriod' ? [0, 10, 20] : [10, 20]);
    expect(await read()).toMatchObject({ lastRun: { tick: at(20) }, lastError: undefined });
  });

  it('gets the attempts of oncePerPeriod in each period', async () => {
    const options = { attempts: 2, retryPauseMs: 10 };
    const { run, runs, join } = await newService((client, work) => oncePerPeriod(client, PATH, 10_000, work, options));
    await join('a', fail);
    await run.runFor(15_000);
    expect(ticksIn(runs)).toEqual([0, 0, 10, 10]);
  });

  it('leaves a small znode, however long its errors are', async () => {
    const { run, join, read } = await newService(startWith({ everyMs: 1_000 }));
    let isBroken = true;
    await join('a', () => (isBroken ? Promise.reject(new Error('\0'.repeat(100_000))) : undefined));
    await run.runFor(30_500);
    isBroken = false;
    await run.runFor(1_000);
    expect((await read())?.runs.slice(0, 2)).toMatchObject([{ outcome: 'done' }, { outcome: 'failed' }]);
    expect(run.textAt(STATE)?.length).toBeLessThan(4_500);
    await run.runFor(30_000);
    expect((await read())?.runs).toHaveLength(20);
  });
});

describe('a tick whose instance dies', () => {
  /** Each run ends with its session, after a second. */
  async function crashing(start: Parameters<typeof newService>[0]) {
    const service = await newService(start);
    const { run, join } = service;
    for (const [id, client] of [
      ['a', run.client],
      ['b', run.other],
    ] as const) {
      await join(id, (leadership) => {
        client.clock.after(1_000, () => client.zookeeper.abandon());
        return untilAborted(leadership);
      });
    }
    return service;
  }

  it.each<[ScheduleOptions, number]>([
    [{}, 3],
    [{ catchUp: 'skip' }, 3],
    [{ maxCrashes: 1 }, 1],
    [{ catchUp: 'all', maxCrashes: 2, attempts: 1 }, 2],
  ])('with %j is given up after %i crashes, and that is reported once', async (options, crashes) => {
    const { run, runs, errors, read } = await crashing(startWith({ ...HOURLY, ...options }));
    await run.runFor(100_000);
    expect(ticksIn(runs)).toEqual(Array(crashes).fill(10));
    const error = { name: 'TooManyCrashesError' };
    expect(errors).toMatchObject([error]);
    const crashed = Array(crashes).fill({ outcome: 'crashed', attempt: 1, durationMs: undefined });
    expect(await read()).toMatchObject({ lastError: error, nextRun: at(3_610), runs: crashed });
  });

  it.each<[string, Parameters<typeof newService>[0]]>([
    ["catchUp 'all'", startWith({ ...HOURLY, catchUp: 'all' })],
    ['oncePerPeriod', (client, work, id) => oncePerPeriod(client, PATH, 3_600_000, work, { id })],
  ])('is retried ever more rarely with %s, and reported from the third crash on', async (_, start) => {
    const { runs, errors, read, pass } = await crashing(start);
    // The pauses are 10, 20, 40, 80 and 160 s.
    await pass(300_000);
    expect([runs.length, errors.length]).toEqual([7, 5]);
    expect((await read())?.retry).toBeDefined();
  });

  it('is reported if each tick crashes once, and the next replaces it', async () => {
    const { run, runs, errors } = await crashing(startWith({ everyMs: 1_000 }));
    await run.runUntil(() => errors.length > 0, 60_000);
    expect(new Set(ticksIn(runs)).size).toBe(runs.length);
    expect(errors).toMatchObject([{ message: expect.stringContaining('died or lost its session') }]);
  });
});

describe('an interrupted tick', () => {
  const STRICT = { ...HOURLY, attempts: 1, maxCrashes: 1 };

  it.each<[string, Work, number]>([
    ["the signal's reason", untilAborted, 0],
    ['an error of its own', (leadership) => untilAborted(leadership).catch(fail), 4],
  ])('that throws %s counts nothing at a stop', async (_, work, reported) => {
    const { run, runs, errors, join, read } = await newService(startWith(STRICT));
    for (let count = 1; count <= 4; count++) {
      const stop = await join('a', work);
      await run.runUntil(() => runs.length === count, 11_000);
      await run.perform(stop);
    }
    await join('b');
    const outcomes = (await read())?.runs.map(({ outcome, attempt }) => `${outcome} ${attempt}`);
    expect([outcomes, errors.length]).toEqual([['done 1', ...Array(4).fill('interrupted 1')], reported]);
  });

  it.each([false, true])('counts nothing in an outage that its session survives; stopped: %s', async (isStopped) => {
    const { run, runs, errors, join, read } = await newService(startWith(STRICT));
    const stop = await join('a', untilAborted);
    await join('b');
    await run.runFor(11_000);
    run.world.network.block('c1', 's1');
    await run.runUntil(() => !run.client.connected, 4_000);
    if (isStopped) await run.perform(() => stop({ timeoutMs: 100 }));
    await run.runFor(100);
    run.world.network.unblock('c1', 's1');
    await run.runFor(3_000);
    expect([runs, errors]).toEqual([['a 10', 'b 10'], []]);
    expect((await read())?.runs).toMatchObject([{ outcome: 'done' }, { outcome: 'interrupted' }]);
  });

  it('counts no crash, at whichever moment of its start the instance is stopped', async () => {
    const stoppedEarly = new Set<boolean>();
    for (let ms = 0; ms < 30; ms++) {
      const { run, runs, errors, join, read } = await newService(startWith({ everyMs: 1_000, maxCrashes: 1 }));
      const stop = await join('a', untilAborted);
      await join('b');
      await run.runFor(START + 999 - run.client.clock.wallTime() + ms);
      await run.perform(stop);
      await run.runFor(200);
      expect([errors, (await read())?.lastRun?.by], `after ${ms} ms`).toEqual([[], 'b']);
      stoppedEarly.add(runs.length === 1);
    }
    expect(stoppedEarly.size).toBe(2);
  });
});

describe('a tick that hangs', () => {
  it.each<[string, Work]>([
    ['obeys', untilAborted],
    ['ignores', forEver],
  ])('fails at timeoutMs if it %s its signal, and later ticks run', async (_, work) => {
    const { run, runs, errors, join, read } = await newService(
      startWith({ everyMs: 10_000, timeoutMs: 2_000, attempts: 2 }),
    );
    const signals: AbortSignal[] = [];
    await join('a', (leadership, tick) =>
      tick < at(20) ? signals.push(leadership.signal) && work(leadership, tick) : undefined,
    );
    await run.runFor(21_000);
    expect([runs, signals.map(({ aborted }) => aborted)]).toEqual([
      ['a 10', 'a 10', 'a 20'],
      [true, true],
    ]);
    expect(errors).toMatchObject(Array(2).fill({ code: 'OPERATION_TIMEOUT' }));
    const timedOut = { outcome: 'failed', durationMs: 2_000, error: expect.stringContaining('timeoutMs of 2000') };
    expect((await read())?.runs).toMatchObject([{ outcome: 'done' }, timedOut, timedOut]);
  });

  it('gets a moment to clean up after timeoutMs, and has failed even if it then returns', async () => {
    const { run, runs, join, read } = await newService(startWith({ ...HOURLY, timeoutMs: 2_000, retryPauseMs: 0 }));
    const slow = slowWork();
    await join('a', slow.work);
    await join('b');
    await run.runFor(12_500);
    expect(runs).toEqual(['a 10']);
    await run.perform(slow.finish);
    await run.runFor(100);
    expect((await read())?.runs).toMatchObject([{ outcome: 'done', by: 'b' }, { outcome: 'failed' }]);
  });

  it('is reported ever more rarely, until it ends', async () => {
    const { run, errors, join, read, pass } = await newService(FORMS['a period']);
    const slow = slowWork();
    await join('a', slow.work);
    await pass(300_000);
    const late = (seconds: number) => ({ message: expect.stringContaining(`/job has been running for ${seconds} s`) });
    expect(errors).toMatchObject([30, 60, 120, 240].map(late));
    expect(await read()).toMatchObject({ lastError: late(240), running: { tick: at(10) } });
    await run.perform(slow.finish);
    await run.runFor(100);
    expect((await read())?.lastError).toBeUndefined();
  });

  it('is reported once the next tick is a minute late', async () => {
    const { run, errors, join, pass } = await newService(startWith({ everyMs: 100_000 }));
    await join('a', forEver);
    await pass(259_000);
    expect(errors).toEqual([]);
    await run.runFor(2_000);
    expect(errors).toMatchObject([{ code: 'RECIPE_STATE' }]);
  });

  it('is reported once if every run is as slow', async () => {
    const { run, runs, errors, join } = await newService(startWith({ everyMs: 1_000 }));
    await join('a', () => new Promise<void>((resolve) => run.client.clock.after(3_500, resolve)));
    await run.runFor(60_000);
    expect([runs.length, errors.length]).toEqual([17, 1]);
  });
});
