/** `runNow`, `pause` and `resume`, and the options of a schedule's jobs. */
// @module-tag long
import { describe, expect, it } from 'vitest';
import { controlSchedule, JobQueue, type ScheduledJob, schedule } from 'zookeeper-recipes-ts';
import { at, FORMS, newService, PATH, RECORD, START, STATE, slowWork, startWith } from './schedule-service.fixture.ts';

const fail = () => Promise.reject(new Error('no disk'));
const untilInterrupted = ({ signal }: { signal: AbortSignal }) =>
  new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));

/** A service with a process that only controls the schedule. */
async function controlled(start: Parameters<typeof newService>[0]) {
  const service = await newService(start);
  const { run } = service;
  const call = async (name: 'runNow' | 'pause' | 'resume') => {
    await run.performElsewhere(() => controlSchedule(run.other, PATH)[name]());
    await run.runFor(100);
  };
  return { ...service, call };
}

it.each(['runNow', 'pause', 'resume'] as const)(
  '%s rejects where no schedule is, and creates nothing',
  async (name) => {
    const { run, call } = await controlled(FORMS['a period']);
    await expect(call(name)).rejects.toMatchObject({
      code: 'NO_NODE',
      message: expect.stringContaining('no schedule'),
    });
    expect(run.childrenAt('/')).toEqual(['zookeeper']);
  },
);

describe('pause', () => {
  it.each([
    ['skip', ['b 50']],
    ['once', ['b 40', 'b 50']],
    ['all', ['b 10', 'b 20', 'b 30', 'b 40', 'b 50']],
  ] as const)('outlasts the instances, and catchUp %s then runs %j', async (catchUp, expected) => {
    const { run, runs, join, read, call } = await controlled(startWith({ everyMs: 10_000, catchUp }));
    const stop = await join('a');
    await call('pause');
    await run.runFor(42_000);
    await run.perform(stop);
    await join('b');
    expect([runs, await read()]).toMatchObject([[], { isPaused: true, nextRun: undefined }]);
    await call('resume');
    await run.runFor(9_000);
    expect([runs, (await read())?.isPaused]).toEqual([expected, false]);
  });

  it('works before the first leader has stored anything', async () => {
    const { run, runs } = await controlled(FORMS['a period']);
    await run.perform(() => schedule(run.client, PATH, { everyMs: 1_000 }, () => runs.push('ran')).pause());
    await run.runFor(3_000);
    expect(runs).toEqual([]);
  });

  it('lets a run finish, and stops retries without losing their count', async () => {
    const { run, runs, join, read, call } = await controlled(startWith({ cron: '10 0 * * * *', attempts: 2 }));
    const slow = slowWork();
    await join('a', async () => slow.work()?.then(fail) ?? fail());
    await run.runFor(11_000);
    await call('pause');
    await run.perform(slow.finish);
    await run.runFor(20_000);
    expect([runs.length, (await read())?.runs]).toMatchObject([1, [{ outcome: 'failed' }]]);
    await call('resume');
    await run.runFor(20_000);
    expect(runs).toHaveLength(2);
  });

  it('lets no tick begin once it is stored, however close the tick is', async () => {
    const counts = new Set<number>();
    for (let ms = 0; ms < 30; ms++) {
      const { run, runs, errors, join, read } = await controlled(startWith({ everyMs: 1_000, maxCrashes: 1 }));
      let begunAt = 0n;
      await join('a', async () => {
        begunAt = (await run.client.getData(`${PATH}-schedule-state`)).stat.mzxid;
      });
      await run.runFor(START + 998 - run.client.clock.wallTime() + ms);
      await run.performElsewhere(() => controlSchedule(run.other, PATH).pause());
      await run.runFor(1_500);
      const paused = await run.performElsewhere(() => run.other.getData(`${PATH}-schedule-state/paused`));
      expect(begunAt, `after ${ms} ms`).toBeLessThan(paused.stat.czxid);
      expect([errors, (await read())?.running]).toEqual([[], undefined]);
      counts.add(runs.length);
    }
    expect(counts).toEqual(new Set([0, 1]));
  });

  it('lets a tick count as missed, however close it was to its start', async () => {
    const counts = new Set<number>();
    for (let ms = 0; ms < 30; ms += 2) {
      const { run, runs, join, call, stepClock } = await controlled(
        startWith({ cron: '1 0 0 * * *', catchUp: 'skip' }),
      );
      await join('a');
      await run.runFor(START + 998 - run.client.clock.wallTime() + ms);
      await call('pause');
      counts.add(runs.splice(0).length);
      stepClock(3_600_000);
      await call('resume');
      expect(runs, `after ${ms} ms`).toEqual([]);
    }
    expect(counts).toEqual(new Set([0, 1]));
  });
});

describe('runNow', () => {
  it.each(Object.entries(FORMS))('adds a run each time, and moves no tick: %s', async (_, start) => {
    const { run, runs, join, read, call } = await controlled(start);
    await join('a');
    await run.runFor(12_000);
    runs.length = 0;
    await call('runNow');
    await call('runNow');
    const manual = { outcome: 'done', isManual: true };
    const status = await read();
    expect(status?.runs.slice(0, 2)).toMatchObject([manual, manual]);
    expect(status).toMatchObject({ lastRun: { tick: at(10), by: 'a' }, nextRun: at(20) });
    expect(run.textAt(RECORD)).toBe(at(10).toISOString());
    await run.runFor(9_000);
    expect(runs).toEqual([expect.stringMatching(/^a 12\./), expect.stringMatching(/^a 12\./), 'a 20']);
  });

  it.each([
    ['the request', []],
    ['a pause', ['pause']],
    ['a pause and a change of leader', ['pause', 'stop']],
  ])('adds a run, however close to a tick %s comes', async (_, before) => {
    const orders = new Set<number | undefined>();
    for (let ms = 0; ms < 30; ms++) {
      const { run, join, read, call } = await controlled(startWith({ everyMs: 1_000, catchUp: 'all' }));
      const stop = await join('a');
      await run.runFor(START + 990 - run.client.clock.wallTime() + ms);
      if (before.includes('stop')) {
        await run.perform(() => controlSchedule(run.client, PATH).pause().then(stop));
        await join('b');
      } else if (before.includes('pause')) await call('pause');
      await call('runNow');
      await call('resume');
      const done = (await read())?.runs.map(({ isManual, tick }) => (isManual ? 'extra' : tick.getTime() - START));
      expect(done?.toSorted(), `after ${ms} ms`).toEqual([1_000, 'extra']);
      orders.add(done?.indexOf('extra'));
    }
    expect(orders).toEqual(new Set([0, 1]));
  });

  it('waits for a tick that the last leader has stored and not begun', async () => {
    const { run, runs, join, call } = await controlled(startWith({ everyMs: 1_000, catchUp: 'skip' }));
    const stop = await join('a');
    while (!run.textAt(STATE)?.includes('runBy')) await run.runFor(0.1);
    await run.perform(stop);
    await call('runNow');
    await join('b');
    expect(runs).toEqual(['b 1', expect.stringMatching(/^b 1\./)]);
  });

  it('gives an interrupted tick its retry, which a new instance would otherwise skip', async () => {
    const { run, runs, join, call } = await controlled(startWith({ everyMs: 10_000, catchUp: 'skip' }));
    const stop = await join('a', untilInterrupted);
    await run.runFor(11_000);
    await run.perform(stop);
    await call('runNow');
    await join('b');
    await run.runFor(1_000);
    expect(runs).toEqual(['a 10', 'b 10']);
  });

  it('waits for the running work, and requests that wait together cause one run', async () => {
    const { run, runs, join, read, call } = await controlled(startWith({ cron: '@yearly' }));
    const slow = slowWork();
    await join('a', slow.work);
    for (let count = 0; count < 4; count++) await call('runNow');
    expect([runs.length, (await read())?.running]).toEqual([1, expect.anything()]);
    await run.perform(slow.finish);
    await run.runFor(1_000);
    expect(runs).toHaveLength(2);
  });

  it('waits for an instance, also in a pause, and the next one takes over an interrupted run', async () => {
    const { run, runs, join, call } = await controlled(FORMS['a period']);
    await run.perform(await join('a'));
    await call('pause');
    await call('runNow');
    const stop = await join('a', untilInterrupted);
    await run.perform(stop);
    await join('b');
    await run.runFor(30_000);
    expect(runs).toEqual([runs[0], runs[0]?.replace('a', 'b')]);
  });

  it('retries a failed tick at once, in place of an extra run', async () => {
    const { run, runs, join, read, call } = await controlled(startWith({ everyMs: 10_000, retryPauseMs: 60_000 }));
    await join('a', () => (runs.length === 1 ? fail() : undefined));
    await run.runFor(11_000);
    await call('runNow');
    await run.runFor(5_000);
    expect([runs, (await read())?.lastRun?.tick]).toEqual([['a 10', 'a 10'], at(10)]);
  });

  it("is retried until the next tick, even with catchUp 'all'", async () => {
    const { run, runs, join, call } = await controlled(FORMS['cron, all']);
    await join('a', (_leadership, tick) => (tick < at(10) ? fail() : undefined));
    await call('runNow');
    await run.runFor(20_000);
    expect(runs).toEqual([...Array(4).fill(runs[0]), 'a 10', 'a 20']);
  });

  it('does not revive a period that was given up', async () => {
    const { run, runs, join, call } = await controlled(FORMS.oncePerPeriod);
    await join('a', () => (runs.length === 1 ? Promise.reject({ name: 'UnrecoverableError' }) : undefined));
    await call('runNow');
    await run.runFor(5_000);
    expect(runs).toEqual(['a 0', expect.stringMatching(/^a 0\./)]);
  });
});

describe("a schedule's jobs", () => {
  async function withQueue(options: Partial<ScheduledJob<string>>) {
    const service = await newService((client, _work, id) => {
      const queue = new JobQueue<string>(client, '/queue', { partitions: 1 });
      return schedule(client, PATH, { everyMs: 10_000, id }, { queue, data: 'digest', ...options });
    });
    const { run } = service;
    const queue = await run.performElsewhere(() => new JobQueue<string>(run.other, '/queue', { partitions: 1 }));
    const jobs = (state: 'waiting' | 'delayed' | 'done') => run.performElsewhere(() => queue.getJobs(state));
    return { ...service, queue, jobs };
  }
  const idAt = (second: number) => `/job@${at(second).toISOString()}`;

  it('get the options of add', async () => {
    const id = (tick: Date) => `digest-${tick.getUTCSeconds()}`;
    const { run, join, jobs } = await withQueue({ id, key: 'one', priority: 7, delayMs: 5_000 });
    await join('a');
    await run.runFor(11_000);
    expect(await jobs('delayed')).toMatchObject([{ id: 'digest-10', key: 'one', priority: 7 }]);
  });

  it('replace each other under one id', async () => {
    const { run, join, jobs } = await withQueue({
      id: 'one',
      ifKnown: 'replace',
      data: (tick) => `${tick.getUTCSeconds()}`,
    });
    await join('a');
    await run.runFor(31_000);
    expect(await jobs('waiting')).toMatchObject([{ id: 'one', data: '30' }]);
  });

  it('are skipped while the last one is unfinished, for any time and under any leader', async () => {
    const { run, join, read, queue, jobs, pass } = await withQueue({ skipIfUnfinished: true });
    const stop = await join('a');
    await join('b');
    await run.runFor(25_000);
    await run.perform(stop);
    await pass(250_000);
    expect(await jobs('waiting')).toMatchObject([{ id: idAt(10) }]);
    const slow = slowWork();
    await run.performElsewhere(() => queue.work(slow.work));
    await run.runFor(10_000);
    expect((await read())?.runs[0]).toMatchObject({ tick: at(280), outcome: 'skipped' });
    await run.performElsewhere(slow.finish);
    await run.runFor(10_000);
    expect(await jobs('done')).toMatchObject([{ id: idAt(290) }, { id: idAt(10) }]);
  });

  it('are skipped behind a job whose tick failed after adding it', async () => {
    const added: string[] = [];
    const queue = {
      add: (_data: string, { id }: { id: string }) => added.push(id) && fail(),
      getJob: async (id: string) => (added.includes(id) ? { state: 'waiting' } : undefined),
    };
    const { run, join } = await withQueue({ queue, skipIfUnfinished: true });
    await join('a');
    await run.runFor(35_000);
    expect([...new Set(added)]).toEqual([idAt(10)]);
  });
});
