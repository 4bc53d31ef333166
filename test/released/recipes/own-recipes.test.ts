/**
 * Schedules, models, migrations and `lockManager` of both versions work on the same znodes. Both directions count, because an
 * upgrade may be rolled back.
 */
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { TestingServer } from 'curator-ts/testing';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { contendForNames, tryHeldNames } from '../../support/recipes/mixed-versions.fixture.ts';
import { raceForNames } from '../../support/recipes/name-race.fixture.ts';
import { inBothOrders, versions, writesWhatItWrote } from './versions.ts';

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

describe('oncePerPeriod', () => {
  inBothOrders('one instance runs at a time, and no period runs twice', async (one, other) => {
    const ticks = await handOver(one, other, (v, work) =>
      v.oncePerPeriod(v.client, '/s', 100, work, { id: `${v.client.sessionId}` }),
    );
    expect(ticks).toEqual([...new Set(ticks)].sort());
    const { data } = await one.client.getData('/s-last-run');
    expect(String(data)).toBe(new Date(ticks.at(-1)).toISOString());
  });
});

describe('schedule', () => {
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
        retryPauseMs: 10,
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

  inBothOrders('a leader obeys pause, runNow and resume', async (one, other) => {
    const options = { everyMs: 50, catchUp: 'all' };
    const ticks = [];
    const status = () => one.readSchedule(one.client, '/s');
    // The pause comes during a run, so that it can't meet the start of a tick.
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

describe('model', () => {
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

describe('migrate', () => {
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

describe('lockManager', () => {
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

  describe('a list of names', () => {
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

  it("today's query names a holder and a waiter of the release", async () => {
    await using server = await TestingServer.start();
    await using old = await versions.released.connect(server.connectString);
    await using client = await versions.current.connect(server.connectString);
    const locks = versions.released.lockManager(old, '/r');
    const info = { name: NAME, data: `${hostname()}:${process.pid}`, joinedAt: expect.any(Date) };
    const { next } = await locks.request(NAME, async () => {
      const next = locks.request(NAME, () => undefined);
      await expect
        .poll(() => versions.current.lockManager(client, '/r').query())
        .toMatchObject({ held: [info], pending: [info] });
      return { next };
    });
    await next;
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
