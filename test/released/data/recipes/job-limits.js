/** The rows of `table.js` for the limits of job queues, and for what they have counted. */
import { setTimeout as sleep } from 'node:timers/promises';
import { jobsIn, open, untilCounts, work } from './jobs.js';
import { aWhile, HOUR_MS, planned, until, upTo } from './tools.js';

const HOURLY = { max: 1, perMs: HOUR_MS };

/** The ticket of a job that its key's limit holds back lies among those that are not due. */
const untilDelayed = ({ client, path }, numChildren) =>
  until(() => client.checkExists(`${path}/delayed/0`), { numChildren });

async function runJobs(queue, ids, key) {
  const stop = queue.work(({ id }) => id);
  for (const id of ids) await (await queue.add(id, { id, key })).result();
  await stop();
}

/** No worker reaches the limit of three alone. */
const withConcurrency = (limits, key) => ({
  since: 4,
  async write(tools) {
    const queue = open(tools);
    await queue.configure(limits);
    await queue.addBulk(upTo(12).map((data) => ({ data, key })));
  },
  async soon(tools) {
    const [ran, running] = [[], new Set()];
    let most = 0;
    const perform = async ({ data }) => {
      ran.push(data);
      most = Math.max(most, running.add(data).size);
      await until(() => ({ isReached: most >= 3 }), { isReached: true });
      await sleep(20);
      running.delete(data);
    };
    for (const _ of upTo(3)) open(tools).work(perform, { concurrency: 2 });
    await untilCounts(tools, open(tools), { done: 12 });
    tools.expect([most, ran.sort((a, b) => a - b)]).toEqual([3, upTo(12)]);
  },
});

/**
 * `used` jobs have run under `limits`, which `changed` has then replaced, and three more wait.
 * @param starts how many of these may start soon. Two hours later, at least one more may.
 */
const withUsedRate = ({ since, limits, changed = limits, key, used, starts }) => ({
  since,
  async write(tools) {
    const queue = open(tools);
    await queue.configure(limits);
    await runJobs(queue, upTo(used).map(String), key);
    if (changed !== limits) await queue.configure(changed);
    for (const id of ['a', 'b', 'c']) await queue.add(id, { id, key });
  },
  async soon(tools) {
    const { expect } = tools;
    const queue = open(tools);
    expect(await queue.getLimits()).toMatchObject(changed);
    const ran = work(queue);
    await expect.poll(() => queue.getWorkers()).toHaveLength(1);
    await expect.poll(() => ran.length).toBe(starts);
    await aWhile();
    expect(ran).toHaveLength(starts);
    await queue.configure({});
    await untilCounts(tools, queue, { done: used + 3 });
    expect(ran.toSorted()).toEqual(['a', 'b', 'c']);
  },
  async later(tools) {
    const ran = work(open(tools));
    await tools.expect.poll(() => ran.length).toBeGreaterThan(starts);
  },
});

const burstOf = (burst, max = 1) => ({ max, perMs: HOUR_MS, burst });

const STOPPED = ['pausing 1', 'pausing 2', 'parked', 'reminder', 'last'];

/** Two pausing jobs have the seats of a key, so the next one is parked. */
const withStoppedKey = (soon) => ({
  since: 4,
  async write(tools) {
    const queue = open(tools);
    await queue.configure({ perKey: { concurrency: 2 } });
    await queue.addBulk(STOPPED.map((id) => ({ id, data: id, key: 'k', delayMs: id === 'reminder' ? HOUR_MS : 0 })));
    const stop = queue.work(() => Promise.reject(planned(new Error('for now'))), { retryPauseMs: HOUR_MS });
    await until(() => queue.counts(), { delayed: 3, running: 0 });
    await stop();
  },
  soon: (tools) => soon(tools, open(tools)),
});

const afterRemoving = (state, left) =>
  withStoppedKey(async ({ expect }, queue) => {
    await queue.removeAll(state);
    expect(Object.keys(await jobsIn(queue, STOPPED))).toEqual(left);
  });

const TENANTS = { perKey: { ordered: false, rate: burstOf(3) } };

export const JOB_LIMITS = {
  "a queue's concurrency": withConcurrency({ concurrency: 3 }),
  "a key's concurrency": withConcurrency({ perKey: { concurrency: 3 } }, 'k'),

  "a queue's used rate": withUsedRate({ since: 4, limits: { rate: HOURLY }, used: 1, starts: 0 }),
  "a key's used rate": withUsedRate({ since: 4, limits: { perKey: { rate: HOURLY } }, key: 'k', used: 1, starts: 0 }),
  "a queue's half-used burst": withUsedRate({ since: 5, limits: { rate: burstOf(4) }, used: 2, starts: 2 }),
  "a queue's lowered rate": withUsedRate({
    ...{ since: 6, used: 2, starts: 0 },
    limits: { rate: burstOf(2, 2) },
    changed: { rate: burstOf(2) },
  }),
  "a key's lowered rate": withUsedRate({
    ...{ since: 6, key: 'k', used: 2, starts: 0 },
    limits: { perKey: { rate: burstOf(2, 2) } },
    changed: { perKey: { rate: burstOf(2) } },
  }),

  "a job that its key's rate has parked": {
    since: 4,
    async write(tools) {
      const queue = open(tools);
      await queue.configure({ perKey: { rate: HOURLY } });
      const stop = queue.work(({ id }) => id);
      await (await queue.add('first', { key: 'k' })).result();
      for (const id of ['parked', 'behind']) await queue.add(id, { id, key: 'k' });
      await untilDelayed(tools, 1);
      await stop();
    },
    async soon(tools) {
      const queue = open(tools);
      const ran = work(queue);
      await (await queue.add('stranger', { id: 'stranger', key: 'other' })).result();
      tools.expect(ran).toEqual(['stranger']);
      tools.expect(await queue.getJob('parked')).toMatchObject({ state: 'waiting', key: 'k' });
      await queue.configure({});
      await untilCounts(tools, queue, { done: 4 });
      tools.expect(ran).toEqual(['stranger', 'parked', 'behind']);
    },
    async later(tools) {
      const queue = open(tools);
      const ran = work(queue);
      await untilCounts(tools, queue, { done: 2, delayed: 1 });
      tools.expect(ran).toEqual(['parked']);
    },
  },

  'a stopped key, which becomes a tenant': {
    ...withStoppedKey(async (tools, queue) => {
      const ran = work(queue);
      await (await queue.add('stranger', { id: 'stranger', key: 'other' })).result();
      tools.expect(ran).toEqual(['stranger']);
      await queue.configure({ perKey: { concurrency: 2, ordered: false } });
      await untilCounts(tools, queue, { done: 3, delayed: 3 });
      tools.expect(ran.toSorted()).toEqual(['last', 'parked', 'stranger']);
    }),
    async later(tools) {
      const queue = open(tools);
      const ran = work(queue);
      await untilCounts(tools, queue, { done: 5 });
      tools.expect(ran.toSorted()).toEqual(STOPPED.toSorted());
    },
  },
  'a stopped key, whose delayed jobs are removed': afterRemoving('delayed', ['parked', 'last']),
  'a stopped key, whose waiting jobs are removed': afterRemoving('waiting', ['pausing 1', 'pausing 2', 'reminder']),

  'a paused tenant with jobs that are not due, and a used burst': {
    since: 5,
    async write(tools) {
      const queue = open(tools);
      await queue.configure(TENANTS);
      const add = (id, options) => queue.add(id, { id, key: 'k', ...options });
      const perform = ({ id }) => (id === 'retry' ? Promise.reject(planned(new Error('for now'))) : id);
      const stop = queue.work(perform, { retryPauseMs: HOUR_MS });
      await add('retry');
      await until(() => queue.getJob('retry'), { state: 'delayed', attempts: 1 });
      await add('reminder', { delayMs: HOUR_MS });
      for (const id of ['second', 'third']) await (await add(id)).result();
      await add('parked');
      await untilDelayed(tools, 3);
      await stop();
      await queue.pause();
      return await jobsIn(queue, ['retry', 'reminder', 'parked']);
    },
    async soon(tools) {
      const { expect, seen } = tools;
      const queue = open(tools);
      expect([await queue.getLimits(), await queue.isPaused()]).toMatchObject([TENANTS, true]);
      await queue.resume();
      const ran = work(queue);
      await (await queue.add('stranger', { id: 'stranger', key: 'other' })).result();
      const jobs = await jobsIn(queue, ['retry', 'reminder', 'parked']);
      expect(Object.values(jobs).map(({ state }) => state)).toEqual(['delayed', 'delayed', 'waiting']);
      expect(jobs).toMatchObject(seen);

      await queue.configure({ perKey: { ordered: false } });
      await untilCounts(tools, queue, { done: 4, delayed: 2 });
      for (const id of ['retry', 'reminder']) expect(await queue.promote(id), id).toBe(true);
      await untilCounts(tools, queue, { done: 6 });
      expect(ran.toSorted()).toEqual(['parked', 'reminder', 'retry', 'stranger']);
    },
  },
};
