/** The rows of `table.js` for schedules. */
import { open, untilCounts } from './jobs.js';
import { aWhile, die, forEver, HOUR_MS, planned, toPlain, until } from './tools.js';

const YEARLY = { cron: '0 0 1 1 *', timeZone: 'Europe/Berlin', catchUp: 'all', id: 'writer' };
const HEIR = { ...YEARLY, id: 'heir' };
const newYear = (year) => new Date(`${year - 1}-12-31T23:00Z`);

/** The ticks from 2024 to 2027 are then owed. */
const setLastRun = ({ client, path }) =>
  client.create(`${path}-last-run`, { data: '2023-06-01T00:00:00.000Z', parents: true });

/** Runs what is owed. @returns those ticks, when the last one is that of 2027 */
async function catchUp({ schedule, readSchedule, client, path, expect }) {
  const ticks = [];
  const stop = schedule(client, path, HEIR, (_, tick) => void ticks.push(tick));
  await expect.poll(() => readSchedule(client, path)).toMatchObject({ lastRun: { tick: newYear(2027), by: 'heir' } });
  await stop();
  return ticks;
}

/** The tick of 2024 is done. That of 2025 has failed once, and its leader has died in the second attempt. */
async function dieInTick(tools) {
  const { schedule, readSchedule, path } = tools;
  await setLastRun(tools);
  const runs = [() => undefined, () => Promise.reject(planned(new Error('not now'))), forEver];
  const client = await tools.connect();
  schedule(client, path, YEARLY, () => runs.shift()());
  await until(() => runs, { length: 0 });
  await until(async () => ({ isRunning: !!(await readSchedule(client, path)).running }), { isRunning: true });
  await die(client);
  return await readSchedule(tools.client, path);
}

export const SCHEDULES = {
  'a period that has run': {
    since: 2,
    async write({ oncePerPeriod, client, path }) {
      const stop = oncePerPeriod(client, path, HOUR_MS, () => undefined);
      await until(() => client.checkExists(`${path}-last-run`), { dataLength: 24 });
      await stop();
    },
    async soon({ oncePerPeriod, readSchedule, client, path, expect }) {
      expect(await readSchedule(client, path)).toMatchObject({ lastRun: { tick: new Date('2027-01-01T12:00Z') } });
      const ticks = [];
      oncePerPeriod(client, path, HOUR_MS, (_, tick) => void ticks.push(tick), { id: 'heir' });
      await expect.poll(() => readSchedule(client, path)).toMatchObject({ leader: 'heir' });
      await aWhile();
      expect(ticks).toEqual([]);
    },
    async later({ oncePerPeriod, client, path, expect }) {
      const tick = await new Promise((ran) => oncePerPeriod(client, path, HOUR_MS, (_, due) => ran(due)));
      expect(tick).toEqual(new Date('2027-01-01T14:00Z'));
    },
  },

  'a schedule whose leader has died in a tick': {
    since: 3,
    write: dieInTick,
    async soon(tools) {
      const { readSchedule, client, path, expect, seen } = tools;
      const status = await readSchedule(client, path);
      expect(status).toMatchObject({
        cron: YEARLY.cron,
        timeZone: YEARLY.timeZone,
        catchUp: 'all',
        lastRun: { tick: newYear(2024), by: 'writer' },
        nextRun: newYear(2025),
        lastError: { message: expect.stringContaining('not now'), by: 'writer' },
      });
      expect(toPlain(status)).toMatchObject(seen);
      expect(await catchUp(tools)).toEqual([2025, 2026, 2027].map(newYear));
    },
  },

  'the counted attempts and last runs of a schedule': {
    since: 4,
    write: dieInTick,
    async soon({ schedule, readSchedule, client, path, expect }) {
      schedule(client, path, { ...HEIR, attempts: 2 }, (_, tick) => {
        if (+tick === +newYear(2025)) throw planned(new Error('nor now'));
      });
      const toText = ({ tick, outcome, by }) => `${tick.getUTCFullYear() + 1} ${outcome}: ${by}`;
      await expect
        .poll(async () => (await readSchedule(client, path)).runs.map(toText).reverse())
        .toEqual([
          ...['2024 done: writer', '2025 failed: writer', '2025 crashed: writer'],
          ...['2025 failed: heir', '2026 done: heir', '2027 done: heir'],
        ]);
    },
  },

  'a paused schedule that has given up a tick, and is asked to run': {
    since: 4,
    async write(tools) {
      const { schedule, readSchedule, client, path } = tools;
      await setLastRun(tools);
      const handle = schedule(client, path, YEARLY, async () => {
        await handle.pause();
        throw planned(new tools.UnrecoverableError('for good'));
      });
      await until(async () => (await readSchedule(client, path)).runs, { length: 1 });
      await handle.close();
      await handle.runNow();
    },
    async soon(tools) {
      const { schedule, readSchedule, client, path, expect } = tools;
      const handle = schedule(client, path, HEIR, () => undefined);
      const runs = [
        { outcome: 'done', isManual: true },
        { outcome: 'failed', tick: newYear(2024), error: expect.stringContaining('for good') },
      ];
      await expect.poll(() => readSchedule(client, path)).toMatchObject({ isPaused: true, runs });
      await handle.close();
      await handle.resume();
      expect(await catchUp(tools)).toEqual([2025, 2026, 2027].map(newYear));
    },
  },

  'the jobs of ticks that are not recorded as done': {
    since: 3,
    async write(tools) {
      const { schedule, client, path } = tools;
      await setLastRun(tools);
      const queue = open({ ...tools, path: `${path}-jobs` });
      // The leader dies between its second job and the record of that tick.
      const add = async (...job) => (await queue.add(...job)) && ((await queue.counts()).waiting < 2 || forEver());
      const dying = await tools.connect();
      schedule(dying, path, YEARLY, { queue: { add }, data: 'of the writer' });
      await until(() => client.checkExists(`${path}-jobs/jobs`), { numChildren: 2 });
      await die(dying);
    },
    async soon(tools) {
      const { schedule, readSchedule, client, path, expect } = tools;
      const queue = open({ ...tools, path: `${path}-jobs` });
      schedule(client, path, HEIR, { queue, data: 'of the heir' });
      await expect.poll(() => readSchedule(client, path)).toMatchObject({ lastRun: { tick: newYear(2027) } });
      await untilCounts(tools, queue, { waiting: 4 });
      const jobs = await queue.getJobs('waiting');
      expect(jobs.map(({ data }) => data)).toEqual(['of the writer', 'of the writer', 'of the heir', 'of the heir']);
    },
  },
};
