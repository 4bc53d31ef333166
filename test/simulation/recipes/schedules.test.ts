/** `schedule`, `oncePerPeriod` and `readSchedule`, on a server whose clock starts at 2026-01-01T00:00Z. */
// @module-tag long
import { describe, expect, it } from 'vitest';
import { type CuratorFramework, OPEN_ACL, Permission } from 'zookeeper-client-ts';
import { controlSchedule, JobQueue, LeaderSelector, type ScheduleOptions, schedule } from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';
import {
  at,
  FORMS,
  newService,
  PATH,
  RECORD,
  START,
  STATE,
  slowWork,
  startWith,
  type Work,
} from './schedule-service.fixture.ts';

const YEAR_MS = 365 * 86_400_000;

it.each([
  ['skip', ['a 10', 'a 50']],
  ['once', ['a 10', 'a 40', 'a 50']],
  ['all', ['a 10', 'a 20', 'a 30', 'a 40', 'a 50']],
] as const)('after a time without instances, catchUp %s runs %j', async (catchUp, expected) => {
  const { run, runs, join } = await newService(startWith({ everyMs: 10_000, catchUp }));
  const stop = await join('a');
  await run.runFor(15_000);
  await run.perform(stop);
  await run.runFor(30_000);
  await join('a');
  await run.runFor(10_000);
  expect(runs).toEqual(expected);
});

it.each([
  ['skipped', '2026-03-29T00:59:50Z', ['2026-03-29T01:00:00.000Z']],
  ['repeated', '2026-10-25T00:29:50Z', ['2026-10-25T00:30:00.000Z']],
])('a time of day that is %s runs once, also if the leader changes in that night', async (_, from, expected) => {
  const { run, join, stepClock } = await newService(startWith({ cron: '30 2 * * *', timeZone: 'Europe/Berlin' }));
  const ticks: string[] = [];
  const work: Work = (_leadership, tick) => ticks.push(tick.toISOString());
  stepClock(Date.parse(from) - START);
  const stop = await join('a', work);
  await run.runFor(20_000);
  await run.perform(stop);
  stepClock(3_600_000 - 30_000);
  await join('b', work);
  await run.runFor(70_000);
  expect(ticks).toEqual(expected);
});

describe.each(Object.entries(FORMS))('%s', (_, start) => {
  /** `a` is at work, and `b` waits behind it. */
  async function atWork() {
    const service = await newService(start);
    const slow = slowWork();
    const stop = await service.join('a', slow.work);
    await service.run.runUntil(slow.hasBegun, 11_000);
    return { ...service, stop, finish: () => service.run.perform(slow.finish) };
  }

  const setAcl = (client: CuratorFramework, perms: number) =>
    client.setACL(
      RECORD,
      OPEN_ACL.map((acl) => ({ ...acl, perms })),
    );

  type Service = Awaited<ReturnType<typeof atWork>>;
  it.each<[string, (service: Service) => Promise<unknown>]>([
    [
      'an outage',
      async ({ run, finish }) => {
        run.world.network.block('c1', 's1');
        await run.runUntil(() => !run.client.connected, 4_000);
        await finish();
        await run.runFor(100);
        run.world.network.unblock('c1', 's1');
      },
    ],
    ['a shutdown', ({ run, stop, finish }) => run.perform(() => void stop()).then(finish)],
    ['a deleted record', ({ run, finish }) => run.performElsewhere(() => run.other.delete(RECORD)).then(finish)],
    ['a deleted state', ({ run, finish }) => run.performElsewhere(() => run.other.delete(STATE)).then(finish)],
    [
      'a permission that is missing for a while',
      async ({ run, finish, errors }) => {
        await run.performElsewhere(() => setAcl(run.other, Permission.ALL & ~Permission.WRITE));
        await finish();
        await run.runFor(2_500);
        expect(errors.splice(0)).toContainEqual(expect.objectContaining({ code: 'NO_AUTH' }));
        await run.performElsewhere(() => setAcl(run.other, Permission.ALL));
      },
    ],
  ])('work that returns is recorded, and not repeated, despite %s', async (_, disturb) => {
    const service = await atWork();
    const { run, runs, errors, join, read } = service;
    const { sessionId } = run.client;
    await join('b');
    await disturb(service);
    await run.runFor(4_000);
    expect(run.client.sessionId).toBe(sessionId);
    expect([runs.length, errors]).toEqual([1, []]);
    expect((await read())?.lastRun?.by).toBe('a');
  });

  it("work that returns after somebody has deleted the leader's znode is recorded when its instance leads again", async () => {
    const { run, runs, finish, read } = await atWork();
    await run.performElsewhere(() => run.other.delete(`${PATH}/${run.childrenAt(PATH)[0]}`));
    await finish();
    await run.runFor(2_000);
    expect(runs).toHaveLength(1);
    expect((await read())?.lastRun?.by).toBe('a');
  });

  it.each([
    ['', false],
    [' in a pause', true],
  ])('an extra run%s does not repeat work that has returned without a record', async (_, isPaused) => {
    const { run, runs, finish, read } = await atWork();
    const control = controlSchedule(run.other, PATH);
    if (isPaused) await run.performElsewhere(() => control.pause());
    await run.runFor(100);
    await run.performElsewhere(() => control.runNow());
    await run.performElsewhere(() => run.other.delete(`${PATH}/${run.childrenAt(PATH)[0]}`));
    await finish();
    await run.runFor(2_000);
    expect((await read())?.lastRun?.by).toBe('a');
    await run.performElsewhere(() => control.resume());
    await run.runFor(1_000);
    expect(runs).toEqual([expect.stringMatching(/^a \d+$/), expect.stringMatching(/^a \d+\./)]);
  });

  it('reports a record that a wrong clock left in the future, and goes on when it is deleted', async () => {
    const { run, runs, errors, join, read, stepClock } = await newService(start);
    stepClock(YEAR_MS);
    await join('a');
    await run.runFor(15_000);
    stepClock(-YEAR_MS);
    runs.length = 0;
    await run.runFor(100_000);
    const message = expect.stringMatching(/runs nothing until 2027-01-01.* says 2026-01-01.* delete \/job-last-run$/);
    expect([runs, errors]).toMatchObject([[], [{ code: 'RECIPE_STATE', message }]]);
    expect((await read())?.lastError).toMatchObject({ message, by: 'a' });

    await run.performElsewhere(() => run.other.delete(RECORD));
    await run.runFor(70_000);
    // The record was deleted after 115 s. No earlier tick is replayed.
    expect([runs.at(-1), runs.filter((each) => Number(each.slice(2)) < 115)]).toEqual(['a 180', []]);
    expect((await read())?.lastError).toBeUndefined();
  });

  it('repeats nothing and reports nothing when the clock steps back a little', async () => {
    const { run, runs, errors, join, stepClock } = await newService(start);
    const stop = await join('a');
    await run.runFor(10_000);
    await run.perform(stop);
    stepClock(-1_500);
    await join('b');
    await run.runFor(15_000);
    expect([runs.slice(-2), errors]).toEqual([['a 10', 'b 20'], []]);
  });

  it.each([
    ['a later version', '{"schedule":2}', /upgrade/],
    ['another program', '[1]', /delete it/],
  ])('leaves a state of %s alone, and says what to do', async (_, data, remedy) => {
    const { run, runs, errors, join, read } = await newService(start);
    await run.perform(() => run.client.create(STATE, { data }));
    await join('a');
    await run.runFor(11_000);
    const error = { code: 'DESERIALIZATION', message: expect.stringMatching(remedy) };
    expect([runs, run.textAt(STATE), errors[0]]).toMatchObject([[], data, error]);
    await expect(read()).rejects.toMatchObject(error);
  });
});

it('a schedule that began while the clock was ahead goes on by itself', async () => {
  const { run, runs, errors, join, stepClock } = await newService(startWith({ everyMs: 10_000, catchUp: 'all' }));
  stepClock(YEAR_MS);
  await join('a');
  stepClock(-YEAR_MS);
  await run.runFor(25_000);
  expect([runs.at(-1), errors]).toEqual(['a 20', []]);
});

it('the pause after a failure starts small again once a tick has succeeded', async () => {
  const { run, runs, join } = await newService(startWith({ everyMs: 2_000 }));
  let calls = 0;
  await join('a', () => (calls++ % 2 === 0 ? Promise.reject(new Error('first attempt')) : undefined));
  await run.runFor(21_000);
  expect(runs).toEqual(Array.from({ length: 20 }, (_, index) => `a ${2 + index - (index % 2)}`));
});

it('takes turns with an earlier version of oncePerPeriod, which knows only the record', async () => {
  const { run, runs, join, read } = await newService(FORMS.oncePerPeriod);
  const stop = await join('a');
  await run.perform(stop);
  const takeLeadership = async (client: CuratorFramework) => {
    expect(Date.parse(String((await client.getData(RECORD)).data))).toBe(START);
    await client.setData(RECORD, at(10).toISOString());
  };
  await run.runFor(10_000);
  await run.performElsewhere(() => new LeaderSelector(run.other, PATH, { takeLeadership }).start());
  await run.runFor(100);
  const status = await read();
  expect([status?.lastRun, status?.nextRun]).toEqual([{ tick: at(10) }, at(20)]);
  await join('a');
  await run.runFor(10_000);
  expect(runs).toEqual(['a 0', 'a 20']);
});

it('adds a job under the same id when a leader fails after adding it', async () => {
  const added: [string, string][] = [];
  const queue = {
    add: async (data: string, { id }: { id: string }) => {
      if (added.push([id, data]) === 1) throw new Error('the reply was lost');
    },
  };
  const job = { queue, data: async (tick: Date) => `second ${tick.getUTCSeconds()}` };
  const { run, join } = await newService((client) => schedule(client, PATH, { everyMs: 10_000 }, job));
  await join('a');
  await join('b');
  await run.runFor(21_000);
  const first = ['/job@2026-01-01T00:00:10.000Z', 'second 10'];
  expect(added).toEqual([first, first, ['/job@2026-01-01T00:00:20.000Z', 'second 20']]);
});

it('adds each job to a JobQueue once, whichever message of its leader is cut', async () => {
  let struckCount = 0;
  for (let message = 1; message <= 14; message++) {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    const done: string[] = [];
    const start = (client: CuratorFramework) => {
      const queue = new JobQueue<string>(client, '/queue', { partitions: 1 });
      schedule(client, PATH, { everyMs: 10_000 }, { queue, data: 'digest' });
      return queue;
    };
    await run.perform(() => start(run.client));
    await run.runFor(100);
    await run.performElsewhere(() => start(run.other).work(({ id }) => done.push(id)));
    await run.runFor(19_500);
    faults.push({ direction: 'request', message: run.wire.messages.request + message, kind: 'cut after' });
    await run.runFor(9_000);
    expect(done, `message ${message}`).toEqual([10, 20].map((second) => `/job@${at(second).toISOString()}`));
    struckCount += run.wire.struck.length;
  }
  expect(struckCount).toBe(14);
});

it.each(['failed', 'cancelled'])('a leader that repeats a tick does not add its %s job again', async (fate) => {
  const run = await connected();
  const queue = new JobQueue<string>(run.client, '/queue', { partitions: 1 });
  queue.on('error', () => undefined);
  run.client.on('error', () => undefined);
  const outcomes: string[] = [];
  const add = async (data: string, options: { readonly id: string }) => {
    const job = await queue.add(data, { ...options, attempts: 1 });
    if (outcomes.push(job.outcome) > 1) return;
    await (fate === 'failed' ? job.result() : queue.cancel(job.id).then(() => job.result()));
  };
  if (fate === 'failed') await run.perform(() => queue.work(() => Promise.reject(new Error('planned'))));
  await run.perform(() => schedule(run.client, PATH, { everyMs: 10_000 }, { queue: { add }, data: 'digest' }));
  await run.runFor(15_000);
  expect(outcomes).toEqual(['added', 'ignored']);
});

describe('a schedule that was down over its tick at 20 s, and returns at 25 s', () => {
  async function returnWith(options: ScheduleOptions) {
    let timing: ScheduleOptions = { cron: '20 * * * * *' };
    const service = await newService((...args) => startWith(timing)(...args));
    await service.run.perform(await service.join('a'));
    await service.run.runFor(25_000);
    timing = options;
    return service;
  }

  it.each<[ScheduleOptions, string[]]>([
    [{ cron: '15 * * * * *' }, ['a 20', 'a 75']],
    [{ cron: '15 * * * * *', catchUp: 'all' }, ['a 20', 'a 75']],
    [{ cron: '15 * * * * *', catchUp: 'skip' }, ['a 75']],
    [{ cron: '22 * * * * *' }, ['a 22', 'a 82']],
    [{ cron: '30 * * * * *' }, ['a 30']],
    [{ cron: '@daily', timeZone: 'Asia/Tokyo' }, ['a 20']],
    [{ everyMs: 3_600_000 }, ['a 20']],
  ])('with %j runs %j', async (options, expected) => {
    const { run, runs, join } = await returnWith(options);
    await join('a');
    await run.runFor(60_000);
    expect(runs).toEqual(expected);
  });

  it('with another timing keeps that tick through a pause, a failure and another leader', async () => {
    const { run, runs, join, read } = await returnWith({ cron: '@daily' });
    const control = controlSchedule(run.client, PATH);
    await run.perform(() => control.pause());
    const stop = await join('a', () => Promise.reject(new Error('planned')));
    await run.perform(() => control.resume());
    await run.runFor(200);
    await run.perform(stop);
    expect((await read())?.nextRun).toEqual(at(20));
    await join('b');
    await run.runFor(10_000);
    expect([runs, (await read())?.nextRun]).toEqual([['a 20', 'b 20'], at(86_400)]);
  });
});

describe('readSchedule', () => {
  it('follows a schedule through waiting, running, failing, finishing and stopping', async () => {
    const { run, join, read } = await newService(startWith({ cron: '*/10 * * * * *' }));
    expect(await read()).toBeUndefined();
    const slow = slowWork();
    let isBroken = true;
    const stop = await join('a', () => (isBroken ? Promise.reject(new Error('no disk')) : slow.work()));
    const settings = { cron: '*/10 * * * * *', timeZone: 'UTC', catchUp: 'once', isPaused: false };
    expect(await read()).toEqual({ ...settings, leader: 'a', nextRun: at(10), runs: [] });

    await run.runFor(10_500);
    const stack = expect.stringContaining('schedules.test.ts');
    const lastError = { name: 'Error', message: 'no disk', stack, by: 'a', at: expect.any(Date) };
    expect(await read()).toMatchObject({ lastError, running: undefined, nextRun: at(10), retry: { attempt: 2 } });
    isBroken = false;
    await run.runUntil(slow.hasBegun, 2_000);
    const running = { tick: at(10), startedAt: expect.any(Date) };
    const failed = {
      ...running,
      attempt: 1,
      outcome: 'failed',
      durationMs: 0,
      by: 'a',
      error: 'no disk',
      isManual: false,
    };
    expect(await read()).toEqual({ ...settings, leader: 'a', lastError, running, nextRun: at(20), runs: [failed] });

    await run.runFor(3_000);
    await run.perform(slow.finish);
    await run.perform(stop);
    const lastRun = { ...running, by: 'a', durationMs: expect.closeTo(3_000, -2) };
    const runs = [{ ...lastRun, attempt: 2, outcome: 'done', isManual: false }, failed];
    expect(await read()).toEqual({ ...settings, lastRun, nextRun: at(20), runs });
  });

  it('shows no run after its leader has crashed, and writes nothing', async () => {
    const { run, join, read } = await newService(FORMS['a period']);
    await join('a', slowWork().work);
    await run.runFor(11_000);
    run.world.network.block('c1', 's1');
    await run.runFor(6_000);
    const { lastZxid } = run.server.database;
    expect(await read()).toEqual({ everyMs: 10_000, catchUp: 'once', nextRun: at(10), isPaused: false, runs: [] });
    expect(run.server.database.lastZxid).toBe(lastZxid);
  });

  it('reads the record of an earlier version', async () => {
    const { run, read } = await newService(FORMS.oncePerPeriod);
    await run.perform(() => run.client.create(RECORD, { data: at(0).toISOString() }));
    expect(await read()).toEqual({ lastRun: { tick: at(0) }, isPaused: false, runs: [] });
  });
});
