/** Both versions share a job queue of layout 2: its limits, stored schedules, cancels, and the options of single jobs. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { describeSince, isSince } from '../releases.ts';
import { PATH, withoutTimes } from './left-jobs.js';
import { inBothOrders, untilAborted, versions, writesWhatItWrote } from './versions.ts';

const HOUR_MS = 3_600_000;
const LIMITS = {
  concurrency: 5,
  rate: { max: 500, perMs: 1_000 },
  perKey: { concurrency: 2, rate: { max: 200, perMs: 1_000 }, fair: true },
};
const SCHEDULES = {
  'leap/ü': { cron: '0 8 29 2 *', timeZone: 'Europe/Berlin' },
  rarely: { everyMs: 1_000_000 * HOUR_MS },
};
const LEFT = {
  done: { state: 'done', result: 'second' },
  seated: { state: 'delayed', attempts: 1, key: 'a/b', error: { code: 'PLANNED' } },
  snoozing: { state: 'delayed', attempts: 0 },
  claimed: { state: 'running', progress: { half: 'claimed' } },
  cancelling: { state: 'running', progress: { half: 'cancelling' } },
  cancelled: { state: 'failed', error: { name: 'JobCancelledError' } },
  limited: { state: 'waiting' },
};

const jobsIn = async (queue) =>
  Object.fromEntries(await Promise.all(Object.keys(LEFT).map(async (id) => [id, await queue.getJob(id)])));

function open({ JobQueue, client }) {
  const queue = new JobQueue(client, PATH, { partitions: 1 });
  // The failures are meant, and the tests check the jobs' errors.
  queue.on('error', () => undefined);
  return queue;
}

/** Leaves a paused queue with `LIMITS`, `SCHEDULES` and the jobs of `LEFT`. The worker of the running ones is dead. */
async function leaveJobs(version, server) {
  const queue = open(version);
  await queue.configure(LIMITS);
  for (const [name, timing] of Object.entries(SCHEDULES))
    await queue.setSchedule(name, timing, `for ${name}`, { priority: 3, attempts: 4 });

  const dying = await version.connect(server.connectString);
  const perform = ({ id, data, progress, snooze }) => {
    if (id === 'done') return data;
    if (id === 'snoozing') throw snooze(HOUR_MS);
    if (id === 'seated') throw Object.assign(new Error('for now'), { stack: id, code: 'PLANNED' });
    return new Promise(() => progress({ half: id }));
  };
  open({ ...version, client: dying }).work(perform, { concurrency: 4 });
  for (const data of ['first', 'second']) await (await queue.add(data, { id: 'done', ifKnown: 'join' })).result();
  const ofSeated = { key: 'a/b', attempts: 5, retryPauseMs: [HOUR_MS, 1], jitter: 0.1 };
  for (const id of ['seated', 'snoozing', 'claimed', 'cancelling']) {
    await queue.add(id, { id, ...(id === 'seated' && ofSeated) });
    await expect.poll(() => queue.getJob(id)).toMatchObject(LEFT[id]);
  }
  await dying.close();

  await queue.add('cancelled', { id: 'cancelled' });
  await queue.add('limited', { id: 'limited', attempts: 1, timeLimitMs: 20 });
  for (const id of ['cancelling', 'cancelled']) await queue.cancel(id);
  await queue.pause();
  expect(await jobsIn(queue)).toMatchObject(LEFT);
  return queue;
}

describeSince('dd7f5f9', 'a job queue of layout 2', () => {
  writesWhatItWrote(leaveJobs, withoutTimes);

  inBothOrders('all that is stored is read alike, and obeyed', async (one, other, server) => {
    const left = await leaveJobs(one, server);
    await using queue = open(other);
    const [was, is] = one.JobQueue === versions.released.JobQueue ? [left, queue] : [queue, left];
    expect(await jobsIn(is)).toMatchObject(await jobsIn(was));
    expect(await is.getSchedules()).toMatchObject(await was.getSchedules());
    expect([await queue.getLimits(), await queue.isPaused()]).toMatchObject([LIMITS, true]);
    expect(await queue.retryAll('failed'), 'a cancelled job is left out').toBe(0);

    const ran = [];
    queue.work(async ({ id, data, signal }) => {
      ran.push(id);
      if (id === 'seated') throw new Error('again');
      if (id === 'limited') await untilAborted(signal);
      signal.throwIfAborted();
      return data;
    });
    await queue.resume();
    const schedules = await queue.getSchedules();
    expect(schedules).toMatchObject(Object.entries(SCHEDULES).map(([name, timing]) => ({ name, timing })));
    for (const id of ['seated', 'snoozing', schedules[0].jobId]) expect(await queue.promote(id), id).toBe(true);
    await expect.poll(() => left.counts()).toEqual({ waiting: 0, delayed: 2, running: 0, failed: 4, done: 4 });
    expect(await jobsIn(left)).toMatchObject({
      seated: { state: 'failed', attempts: 5 },
      snoozing: { state: 'done', attempts: 1 },
      claimed: { state: 'done', crashes: 1 },
      cancelling: LEFT.cancelled,
      limited: { state: 'failed', attempts: 1 },
    });
    expect(ran.filter((id) => id.startsWith('cancel'))).toEqual([]);

    expect(await left.result(schedules[0].jobId)).toBe('for leap/ü');
    const [next] = await left.getSchedules();
    expect(next.tick.toISOString()).toBe(`${schedules[0].tick.getUTCFullYear() + 4}-02-29T07:00:00.000Z`);
    expect(await left.getJob(next.jobId)).toMatchObject({ state: 'delayed', priority: 3 });
  });

  for (const [title, limits, key] of [
    ['the queue', { concurrency: 3 }, undefined],
    ['a key', { perKey: { concurrency: 3 } }, 'line'],
  ]) {
    inBothOrders(`workers of both share the concurrency of ${title}`, async (one, other) => {
      const queues = [one, other].map(open);
      const [ran, running] = [[], new Set()];
      let most = 0;
      const perform = async ({ data }) => {
        ran.push(data);
        most = Math.max(most, running.add(data).size);
        // Neither worker reaches the limit alone.
        await expect.poll(() => most).toBeGreaterThanOrEqual(3);
        await sleep(10);
        running.delete(data);
      };
      for (const queue of queues) queue.work(perform, { concurrency: 2 });
      // Both are present while the layout changes.
      await expect.poll(() => queues[0].getWorkers()).toHaveLength(2);
      await queues[0].configure(limits);
      const numbers = Array.from({ length: 15 }, (_, number) => number);
      const jobs = await queues[1].addBulk(numbers.map((data) => ({ data, key })));
      await Promise.all(jobs.map((job) => job.result()));
      await Promise.all(queues.map((queue) => queue.close()));
      expect([most, ran.toSorted((a, b) => a - b)]).toEqual([3, numbers]);
    });
  }

  inBothOrders("a start counts against its key's rate", async (one, other) => {
    await using first = open(one);
    await using second = open(other);
    await first.configure({ perKey: { rate: { max: 1, perMs: HOUR_MS } } });
    const stop = first.work(() => undefined);
    await (await first.add(1, { key: 'used' })).result();
    await stop();
    const ran = [];
    await second.add(2, { id: 'early', key: 'used' });
    second.work(({ key }) => void ran.push(key));
    await (await second.add(3, { key: 'fresh' })).result();
    await expect.poll(() => one.client.getChildren(`${PATH}/delayed/0`)).toHaveLength(1);
    // A correction: 0.2.0 called a job `delayed` that only its key's limit holds back.
    expect(await first.getJob('early')).toMatchObject({ state: isSince('adaec5b') ? 'waiting' : 'delayed' });
    expect(ran).toEqual(['fresh']);
  });

  inBothOrders("a start counts against the queue's rate", async (one, other) => {
    await open(one).configure({ rate: { max: 1, perMs: 800 } });
    const before = Date.now();
    const starts = [];
    for (const version of [one, other]) {
      await using queue = open(version);
      queue.work(() => void starts.push(Date.now()));
      await (await queue.add('job')).result();
    }
    // The manual allows a slack of half an interval.
    expect(starts[1] - before).toBeGreaterThanOrEqual(400);
  });

  inBothOrders('a running job is followed, and its signal fires at a cancel', async (one, other) => {
    await using worker = open(one);
    await using queue = open(other);
    await queue.add('held', { id: 'held' });
    const reasons = [];
    worker.work(async ({ progress, signal }) => {
      progress(50);
      await untilAborted(signal);
      reasons.push(signal.reason.name);
    });
    for await (const { progress } of queue.watchJob('held')) if (progress === 50) break;
    expect(await queue.cancel('held')).toBe(true);
    await expect(queue.result('held')).rejects.toMatchObject({ failure: { name: 'JobCancelledError' } });
    expect(reasons).toEqual(['JobCancelledError']);
  });

  inBothOrders('a stored schedule that both set has one job at a time, until it is removed', async (one, other) => {
    const ticks = [];
    for (const version of [one, other]) {
      await using queue = open(version);
      await queue.setSchedule('often', { everyMs: 50 }, 'tick');
      const stop = queue.work(({ schedule }) => void ticks.push(schedule.tick.getTime()), { concurrency: 2 });
      await expect.poll(() => ticks.length).toBeGreaterThan(ticks.length + 2);
      await stop();
    }
    expect(ticks).toEqual([...new Set(ticks)].sort());
    expect(await open(one).removeSchedule('often')).toBe(true);
    expect(await open(other).counts()).toEqual({ waiting: 0, delayed: 0, running: 0, failed: 0, done: ticks.length });
  });
});
