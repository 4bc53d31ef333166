/**
 * Jobs, schedules, models and `lockManager` across versions. Each writes the znodes that it wrote, finishes what the other version has
 * begun, and works beside it. Both directions count, because an upgrade may be rolled back.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, inject, it } from 'vitest';
import { z } from 'zod';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { checkFullQueue, FULL_QUEUES, setQuota } from '../../support/recipes/full-queue.fixture.ts';
import { contendForNames, tryHeldNames } from '../../support/recipes/mixed-versions.fixture.ts';
import { raceForNames } from '../../support/recipes/name-race.fixture.ts';
import { describeSince, isSince } from '../releases.ts';
import { IDS, jobsIn, leaveJobs, PATH, withoutTimes } from './left-jobs.js';
import { inBothOrders, versions, writesWhatItWrote } from './versions.ts';

const HOUR_MS = 3_600_000;
const forEver = () => new Promise(() => undefined);

function describeRecipe(name, tests) {
  if (!(name in versions.current)) throw new Error(`no recipe is called ${name}`);
  if (name in versions.released) describe(name, tests);
  else it(name, ({ skip }) => skip(`${inject('commit')} did not have it yet`));
}

describeRecipe('JobQueue', () => {
  const withoutAdditions = (line) =>
    line
      // A worker that knows layout 2 says so in its name.
      .replace('<worker>_2', '<worker>')
      // fe3923a reads a record with this field, and drops it.
      .replace(',"startedAt":<time>', '')
      // The number of its link, which fe3923a does not read.
      .replace(/(?<=blocked\/0\/.*: )0$/, '');

  if (isSince('dd7f5f9')) writesWhatItWrote(leaveJobs, withoutTimes);
  else writesWhatItWrote(leaveJobs, (line) => withoutAdditions(withoutTimes(line)), ['/r/jobs/intake-1: ']);

  // Only one partition has a certain order. With twenty, both versions must agree on the folder of each job.
  for (const partitions of [1, 20]) {
    inBothOrders(
      `jobs in every state are read alike, and finished (partitions: ${partitions})`,
      async (one, other, server) => {
        const left = await leaveJobs(one, server, partitions);
        await using queue = new other.JobQueue(other.client, PATH);
        const [was, is] = one.JobQueue === versions.released.JobQueue ? [left, queue] : [queue, left];
        expect(await jobsIn(is)).toMatchObject(await jobsIn(was));
        expect(await queue.isPaused()).toBe(true);
        await expect(queue.result('failed')).rejects.toThrow('for good');
        // A known id adds nothing.
        await queue.add('again', { id: 'done' });

        const ran = [];
        await queue.resume();
        queue.work(({ data }) => {
          ran.push(data);
          return { of: data };
        });
        await expect.poll(() => left.counts()).toMatchObject({ done: 7, delayed: 2, failed: 1 });
        const order = partitions === 1 ? ['urgent', 'ü/1', 'late'] : ['ü/1', 'ü/2'];
        expect(ran.filter((id) => order.includes(id))).toEqual(order);

        expect([
          await queue.promote('delayed'),
          await queue.promote('pausing'),
          await queue.retry('failed'),
        ]).not.toContain(false);
        for (const id of IDS) expect(await left.result(id)).toEqual({ of: id });
        expect(['done', ...ran].sort()).toEqual(IDS.toSorted());
        expect(await jobsIn(left)).toMatchObject({ claimed: { crashes: 1 }, pausing: { attempts: 2 } });
      },
    );
  }

  inBothOrders('workers of both run each job once, and the jobs of a key in their order', async (one, other) => {
    const queues = [one, other].map(({ JobQueue, client }) => new JobQueue(client, PATH, { partitions: 4 }));
    const numbers = Array.from({ length: 40 }, (_, number) => number);
    const keyOf = (number) => (number % 3 === 0 ? 'line' : undefined);
    const jobs = [];
    for (const number of numbers) jobs.push(await queues[number % 2].add(number, { key: keyOf(number) }));
    const ran = [];
    const working = new Set();
    for (const queue of queues) {
      queue.work(async ({ data }) => {
        ran.push(data);
        working.add(queue);
        // Otherwise the faster one could do them all.
        await expect.poll(() => working.size).toBe(2);
        return data;
      });
    }
    expect(await Promise.all(jobs.map((job) => job.result()))).toEqual(numbers);
    await Promise.all(queues.map((queue) => queue.close()));
    expect(ran.toSorted((a, b) => a - b)).toEqual(numbers);
    expect(ran.filter(keyOf)).toEqual(numbers.filter(keyOf));
  });

  // A producer of fe3923a sends 256 jobs at once, and the server lets them pass. A quota of 600 barely holds the records of two such bulks.
  // Later producers expect quotas, as today's do, whose own tests have every case.
  it.each(
    isSince('dd7f5f9')
      ? FULL_QUEUES.filter(({ keys, fill }) => keys === 40 && fill === 'in bulk')
      : FULL_QUEUES.map((each) => (each.limit === 'count' && each.fill === 'in bulk' ? { ...each, max: 600 } : each)),
  )('a current worker drains a queue that a released producer has filled: %j', async (each) => {
    await using server = await TestingServer.start({ enforceQuota: true });
    await checkFullQueue(server.connectString, each, versions.released);
  });

  it('if the records alone exceed a quota, a current worker reports it, and runs them all when it is raised', async () => {
    const { released, current } = versions;
    await using server = await TestingServer.start({ enforceQuota: true });
    await using client = await current.connect(server.connectString);
    await using oldClient = await released.connect(server.connectString);
    await using producer = new released.JobQueue(oldClient, PATH, { partitions: 4 });
    const numbers = Array.from({ length: 100 }, (_, number) => number);
    const keyOf = (number) => (number % 2 === 0 ? 'line' : undefined);
    await producer.addBulk(numbers.map((data) => ({ data, key: keyOf(data) })));
    await setQuota(client, PATH, { limit: 'count', max: numbers.length });

    await using worker = new current.JobQueue(client, PATH);
    const [ran, errors] = [[], []];
    worker.on('error', ({ code }) => errors.push(code));
    worker.work(({ data }) => void ran.push(data), { concurrency: 4 });
    await expect.poll(() => errors).toContain('QUOTA_EXCEEDED');
    await client.setData(`/zookeeper/quota${PATH}/zookeeper_limits`, 'count=-1,bytes=-1=;countHardLimit=1000');
    await expect.poll(() => producer.counts()).toMatchObject({ done: numbers.length });
    expect(ran.toSorted((a, b) => a - b)).toEqual(numbers);
    expect(ran.filter(keyOf)).toEqual(numbers.filter(keyOf));
  });

  it('destroy ends beside released workers and a steady released producer, which then go on', async () => {
    const { released, current } = versions;
    await using server = await TestingServer.start();
    await using client = await current.connect(server.connectString);
    await using oldClient = await released.connect(server.connectString);
    // fe3923a takes a queue that is being destroyed for something else, and says so.
    oldClient.on('error', () => undefined);
    await using producer = new released.JobQueue(oldClient, PATH);
    await using workers = new released.JobQueue(oldClient, PATH);
    await producer.addBulk(Array.from({ length: 2_000 }, (_, data) => ({ data, id: `old ${data}`, delayMs: HOUR_MS })));
    let ran = 0;
    for (const concurrency of [1, 4]) workers.work(() => ++ran, { concurrency });
    let isOver = false;
    const producing = (async () => {
      for (let data = 0; !isOver; data++, await sleep(5))
        await producer.add(data, { key: data % 2 ? 'line' : undefined }).catch(() => undefined);
    })();
    try {
      await expect.poll(() => ran).toBeGreaterThan(20);
      await new current.JobQueue(client, PATH).destroy({ timeoutMs: 60_000 });
      await expect.poll(() => ran).toBeGreaterThan(ran + 20);
    } finally {
      isOver = true;
      await producing;
    }
    await expect.poll(() => producer.counts()).toMatchObject({ waiting: 0, delayed: 0, running: 0, failed: 0 });
    expect((await client.getChildren(`${PATH}/jobs`)).filter((id) => id.startsWith('old'))).toEqual([]);
  });
});

/** Starts an instance of each version, and stops first the leader, then its heir. @returns the ticks that ran, in ms */
async function handOver(one, other, start) {
  const [before, after] = [[], []];
  const stopLeader = start(one, (_, tick) => before.push(tick.getTime()));
  await expect.poll(() => before.length).toBeGreaterThan(0);
  const stopHeir = start(other, (_, tick) => after.push(tick.getTime()));
  await expect.poll(() => other.client.getChildren('/s')).toHaveLength(2);
  await expect.poll(() => before.length).toBeGreaterThan(before.length + 1);
  expect(after).toEqual([]);
  await stopLeader();
  await expect.poll(() => after.length).toBeGreaterThan(1);
  await stopHeir();
  return [...before, ...after];
}

describeSince('7aa7512f', 'a message that loops have left at once', () => {
  const open = ({ DistributedQueue, client, string }) =>
    new DistributedQueue(client, '/r/queue', { serializer: string, lockPath: '/locks', errorPath: '/errors' });

  async function leave(version) {
    await using queue = open(version);
    for await (const _message of queue.consume({ maxAttempts: 1 })) break;
  }

  writesWhatItWrote(async (version) => {
    await open(version).put('item');
    await leave(version);
  });

  inBothOrders('both count its two free exits', async (one, other) => {
    await open(one).put('item');
    const waiting = () => one.client.getChildren('/r/queue');
    for (const version of [one, other]) await leave(version);
    expect(await waiting()).toHaveLength(1);
    await leave(one);
    await expect.poll(() => one.client.getChildren('/errors')).toHaveLength(1);
  });
});

describeRecipe('oncePerPeriod', () => {
  inBothOrders('one instance runs at a time, and no period runs twice', async (one, other) => {
    const ticks = await handOver(one, other, (v, work) =>
      v.oncePerPeriod(v.client, '/s', 100, work, { id: `${v.client.sessionId}` }),
    );
    expect(ticks).toEqual([...new Set(ticks)].sort());
    const { data } = await one.client.getData('/s-last-run');
    expect(String(data)).toBe(new Date(ticks.at(-1)).toISOString());
  });
});

describeRecipe('schedule', () => {
  const YEARLY = { cron: '0 0 1 1 *', timeZone: 'Europe/Berlin', catchUp: 'all', id: 'me' };

  /** Leaves all that a schedule stores: one missed tick is done, and the next has failed once and is running again. */
  async function leaveSchedule({ schedule, readSchedule, client }) {
    client.on('error', () => undefined);
    await client.create('/r/s-last-run', { data: '2000-06-01T00:00:00.000Z', parents: true });
    const runs = [
      () => undefined,
      () => Promise.reject(Object.assign(new Error('not now'), { stack: 'here' })),
      forEver,
    ];
    schedule(client, '/r/s', YEARLY, () => runs.shift()());
    await expect.poll(() => runs).toEqual([]);
    await expect.poll(() => readSchedule(client, '/r/s')).toMatchObject({ running: { tick: expect.any(Date) } });
  }

  /** Since fe3923a, the state has gained the counts of the open tick, the last runs, and the name and stack of the error. */
  function withoutAdditions(line) {
    const [, znode, json] = /^(.*-schedule-state: )(.*)$/s.exec(line) ?? [];
    if (json === undefined || isSince('dd7f5f9')) return line;
    const { open: _open, runs: _runs, ...state } = JSON.parse(json);
    const { name: _name, stack: _stack, ...error } = state.error;
    return znode + JSON.stringify({ ...state, error });
  }

  writesWhatItWrote(leaveSchedule, (line) =>
    withoutAdditions(line).replace(/("(?:startedAt|retryAt|at|durationMs)":"?)[^,"}]+/g, '$1<time>'),
  );

  inBothOrders('the state is read, and the tick of a dead leader runs again', async (one, other) => {
    await leaveSchedule(one);
    const tick = new Date('2001-12-31T23:00Z');
    expect(await other.readSchedule(other.client, '/r/s')).toMatchObject({
      cron: YEARLY.cron,
      timeZone: YEARLY.timeZone,
      leader: 'me',
      lastRun: { tick: new Date('2000-12-31T23:00Z'), by: 'me' },
      lastError: { message: expect.stringContaining('not now') },
      running: { tick },
    });
    await one.client.close();
    expect(await new Promise((ran) => other.schedule(other.client, '/r/s', YEARLY, (_, due) => ran(due)))).toEqual(
      tick,
    );
  });

  inBothOrders('one instance runs at a time, and each tick runs once', async (one, other) => {
    const ticks = await handOver(one, other, (v, work) =>
      v.schedule(v.client, '/s', { everyMs: 100, catchUp: 'all', id: `${v.client.sessionId}` }, work),
    );
    expect(ticks).toEqual(ticks.map((_, index) => ticks[0] + index * 100));
  });

  inBothOrders('both lead in turns while attempts fail, and each tick is done once', async (one, other) => {
    const [failed, done] = [new Set(), []];
    const stops = [one, other].map((version, index) => {
      version.client.on('error', () => undefined);
      const options = {
        everyMs: 300,
        catchUp: 'all',
        id: `instance ${index}`,
        ...(version.controlSchedule && { retryPauseMs: 10 }),
      };
      // A leader that fails leaves the tick to the other version.
      return version.schedule(version.client, '/s', options, (_, due) => {
        const tick = due.getTime();
        if (!failed.has(tick) && tick % 900 !== 0) {
          failed.add(tick);
          throw new Error('first attempt');
        }
        done.push({ tick, version });
      });
    });
    const fewest = () => Math.min(...[one, other].map((each) => done.filter(({ version }) => version === each).length));
    await expect.poll(fewest).toBeGreaterThan(3);
    await Promise.all(stops.map((stop) => stop()));
    const ticks = done.map(({ tick }) => tick);
    expect(ticks).toEqual(ticks.map((_, index) => ticks[0] + index * 300));
    for (const { readSchedule, client } of [one, other])
      expect((await readSchedule(client, '/s')).lastRun.tick.getTime()).toBe(ticks.at(-1));
  });

  it('a released leader leaves out a tick that was given up, and keeps a pause and a request for a later leader', async ({
    skip,
  }) => {
    skip(isSince('dd7f5f9'), 'this release obeys both itself');
    const { released, current } = versions;
    await using server = await TestingServer.start();
    await using client = await current.connect(server.connectString);
    await using oldClient = await released.connect(server.connectString);
    client.on('error', () => undefined);
    await client.create('/s-last-run', { data: '2000-06-01T00:00:00.000Z' });
    const giveUp = current.schedule(client, '/s', YEARLY, async (_, tick) => {
      await giveUp.pause();
      throw new current.UnrecoverableError(tick.toISOString());
    });
    const error = { lastError: { message: '2000-12-31T23:00:00.000Z' } };
    await expect.poll(() => released.readSchedule(oldClient, '/s')).toMatchObject(error);
    await giveUp.close();
    await giveUp.runNow();

    const years = [];
    const stop = released.schedule(oldClient, '/s', YEARLY, (_, tick) => years.push(tick.getUTCFullYear()));
    await expect.poll(() => years.length).toBeGreaterThan(1);
    await stop();
    expect(years.slice(0, 2)).toEqual([2001, 2002]);

    await using _later = current.schedule(client, '/s', YEARLY, () => undefined);
    const status = { isPaused: true, runs: [{ isManual: true, outcome: 'done' }] };
    await expect.poll(() => current.readSchedule(client, '/s')).toMatchObject(status);
  });

  describeSince('dd7f5f9', 'its counts and controls', () => {
    inBothOrders('a new leader goes on counting the attempts, and keeps the last runs', async (one, other) => {
      await leaveSchedule(one);
      await one.client.close();
      const { schedule, readSchedule, client } = other;
      client.on('error', () => undefined);
      await using _heir = schedule(client, '/r/s', { ...YEARLY, id: 'heir', attempts: 2 }, async (_, tick) => {
        if (tick.getUTCFullYear() === 2001) throw new Error('nor now');
        await other.controlSchedule(client, '/r/s').pause();
      });
      const runs = async () =>
        (await readSchedule(client, '/r/s')).runs.map(
          (run) => `${run.tick.getUTCFullYear()} ${run.outcome}: ${run.by}`,
        );
      await expect
        .poll(async () => (await runs()).reverse().slice(0, 5))
        .toEqual(['2000 done: me', '2001 failed: me', '2001 crashed: me', '2001 failed: heir', '2002 done: heir']);
    });

    inBothOrders('a leader obeys pause, runNow and resume', async (one, other) => {
      const options = { everyMs: 50, catchUp: 'all' };
      const ticks = [];
      const status = () => one.readSchedule(one.client, '/s');
      // The pause comes during a run. If it met the start of a tick, a leader of 0.2.0 would take that tick for the extra run.
      const control = one.schedule(one.client, '/s', options, async (_, tick) => {
        await control.pause();
        ticks.push(tick);
      });
      await expect.poll(() => ticks).not.toEqual([]);
      await control.close();
      const { length } = ticks;

      await using _leader = other.schedule(other.client, '/s', options, (_, tick) => ticks.push(tick));
      await expect.poll(status).toMatchObject({ leader: expect.any(String) });
      await control.runNow();
      await expect.poll(async () => (await status()).runs[0]).toMatchObject({ isManual: true, outcome: 'done' });
      expect(await other.readSchedule(other.client, '/s')).toMatchObject({ isPaused: true });
      expect(ticks).toHaveLength(length + 1);
      await control.resume();
      await expect.poll(() => ticks.length).toBeGreaterThan(length + 2);
    });
  });

  inBothOrders("a tick's job has the same id, so a new leader does not add it twice", async (one, other) => {
    const ids = [];
    for (const { schedule, client } of [one, other]) {
      await client.create('/s-last-run', { data: '2000-06-01T00:00:00.000Z', orSetData: true });
      const added = [];
      const stop = schedule(client, '/s', YEARLY, { queue: { add: (_, { id }) => added.push(id) }, data: 0 });
      await expect.poll(() => added.length).toBeGreaterThan(0);
      await stop();
      ids.push(added[0]);
    }
    expect(ids[1]).toBe(ids[0]);
  });
});

describeRecipe('model', () => {
  const Tenant = z.object({ seats: z.number(), since: z.coerce.date() });
  const since = new Date(1e12);
  const tenantOf = ({ model, client }) => model('/r/{name}', Tenant).at(client, { name: 'ü 1' });
  const addSeat = (tenant) => ({ ...tenant, seats: tenant.seats + 1 });

  writesWhatItWrote(async (version) => {
    await tenantOf(version).set({ seats: 1, since });
    await tenantOf(version).update(addSeat);
  });

  inBothOrders('a value is read, and no update of either is lost', async (one, other) => {
    const tenants = [one, other].map(tenantOf);
    await tenants[0].set({ seats: 0, since });
    expect(await tenants[1].get()).toEqual({ seats: 0, since });
    await Promise.all(Array.from({ length: 10 }, (_, index) => tenants[index % 2].update(addSeat)));
    expect(await tenants[0].get()).toEqual({ seats: 10, since });
  });
});

describeRecipe('migrate', () => {
  // A step that ran twice would fail, because its znode exists.
  const migrateTo = ({ migrate, client }, ...names) =>
    migrate(
      client,
      '/r',
      names.map((name) => ({ name, run: () => [client.op.create(`/${name}`)] })),
    );

  writesWhatItWrote(
    (version) => migrateTo(version, 'a', 'b'),
    (line) => line.replace(/"token":"\d+"/g, '<token>'),
  );

  inBothOrders('each step is applied once', async (one, other) => {
    await migrateTo(one, 'a');
    await migrateTo(other, 'a', 'b');
    await Promise.all([one, other].map((version) => migrateTo(version, 'a', 'b', 'c')));
    expect(await one.client.getChildren('/')).toEqual(expect.arrayContaining(['a', 'b', 'c']));
  });
});

describeRecipe('lockManager', () => {
  const NAME = 'cart/ü 100%';
  const request = ({ lockManager, client }, ...rest) => lockManager(client, '/r').request(...rest);

  writesWhatItWrote(async (version) => {
    for (const [name, mode] of [
      [NAME, 'exclusive'],
      ['..', 'shared'],
      ['', 'shared'],
    ]) {
      await new Promise((held, failed) => request(version, name, { mode }, () => new Promise(held)).catch(failed));
    }
  });

  describeSince('dd7f5f9', 'a list of names', () => {
    writesWhatItWrote(
      (version) => new Promise((held, failed) => request(version, [NAME, 'a'], () => new Promise(held)).catch(failed)),
    );

    inBothOrders('ifAvailable refuses a held name, and gets it after the release', (one, other, server) =>
      tryHeldNames(server.connectString, one, other),
    );

    it('lists and requests with ifAvailable of both versions take turns', async () => {
      await using server = await TestingServer.start({ containerCheckIntervalMs: 100 });
      await contendForNames(server.connectString, versions);
    });

    inBothOrders('it holds each name, and opposite orders cause no deadlock', async (one, other) => {
      const isFree = (names) => request(other, names, { ifAvailable: true }, (lock) => lock !== null);
      await request(one, ['a', NAME], async () => {
        for (const names of ['a', NAME, ['b', NAME]]) expect(await isFree(names), `${names}`).toBe(false);
        expect(await isFree(['c', 'd'])).toBe(true);
      });
      let count = 0;
      const addTen = async (version, names) => {
        for (let round = 0; round < 10; round++)
          await request(version, names, async () => (count = await sleep(1, count + 1)));
      };
      await Promise.all([addTen(one, ['a', NAME]), addTen(other, [NAME, 'a'])]);
      expect(count).toBe(20);
    });
  });

  it('both versions exclude each other on new names, and no request fails', async () => {
    // The server removes empty folders during the race.
    await using server = await TestingServer.start({ containerCheckIntervalMs: 100 });
    await raceForNames(server.connectString, [versions.released, versions.current]);
  });

  inBothOrders('only readers share a lock, and a waiter gets it with a higher token', async (one, other) => {
    const isFree = (mode) => request(other, NAME, { mode, ifAvailable: true }, (lock) => lock !== null);
    for (const mode of ['shared', 'exclusive']) {
      const { token, next } = await request(one, NAME, { mode }, async ({ token }) => {
        expect([await isFree('shared'), await isFree('exclusive')]).toEqual([mode === 'shared', false]);
        const next = request(other, NAME, (lock) => lock.token);
        await expect.poll(() => one.lockManager(one.client, '/r').query()).toMatchObject({ pending: [{ name: NAME }] });
        return { token, next };
      });
      expect(await next).toBeGreaterThan(token);
    }
  });
});
