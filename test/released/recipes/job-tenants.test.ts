/**
 * A queue that 0.2.0 has filled takes tenants, bursts, updates and `where`, and its workers misread none of them. From 0.3.0
 * on, both versions obey them.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { describeOnly, describeSince } from '../releases.ts';
import { PATH, withoutTimes } from './left-jobs.js';
import { inBothOrders, versions, writesWhatItWrote } from './versions.ts';

const HOUR_MS = 3_600_000;
const BURST = { max: 1, perMs: HOUR_MS, burst: 10 };
const LATER_LIMITS = [{ perKey: { ordered: false } }, { rate: BURST }, { perKey: { rate: BURST } }];

/** Corrected: a key's seats also name the rate that has counted its burst. Without that, a lower rate handed out a new one. */
const withoutCountedRate = (line) =>
  withoutTimes(line).replace(`"freeAt":<time>,"rate":{"max":1,"perMs":${HOUR_MS},"burst":3},`, '"freeAt":<time>,');

async function openBoth() {
  const server = await TestingServer.start();
  onTestFinished(() => server.close());
  const errors = [];
  const open = async ({ connect, JobQueue }) => {
    const client = await connect(server.connectString);
    const queue = new JobQueue(client, PATH, { partitions: 1 });
    onTestFinished(() => queue.close().then(() => client.close()));
    queue.on('error', ({ message }) => errors.push(message));
    return queue;
  };
  return { old: await open(versions.released), queue: await open(versions.current), errors };
}

/** Two pausing jobs have the seats of a key, and the next one is parked. */
async function stopTenant(old) {
  await old.configure({ perKey: { concurrency: 2 } });
  const ids = ['pausing 1', 'pausing 2', 'parked', 'reminder', 'last'];
  await old.addBulk(ids.map((id) => ({ id, data: id, key: 'k', delayMs: id === 'reminder' ? HOUR_MS : 0 })));
  const stop = old.work(() => Promise.reject(new Error('planned')), { retryPauseMs: HOUR_MS });
  await expect.poll(() => old.counts()).toMatchObject({ delayed: 3, running: 0 });
  await stop();
}

describeSince('dd7f5f9', 'a job queue of a release', () => {
  it('frees its stopped tenant, and that version still adds, reads and removes', async () => {
    const { old, queue } = await openBoth();
    await stopTenant(old);
    await queue.configure({ rate: BURST, perKey: { concurrency: 2, ordered: false, rate: BURST } });
    queue.work(({ key }) => key);
    await old.add('later', { id: 'later', key: 'k', delayMs: HOUR_MS });
    await old.add('new', { id: 'new', key: 'k' });
    for (const id of ['parked', 'last', 'new']) expect(await old.result(id)).toBe('k');
    expect(await old.getJob('later')).toMatchObject({ state: 'delayed', key: 'k' });
    expect([await old.remove('later'), await old.promote('reminder'), await old.result('reminder')]).toEqual([
      true,
      true,
      'k',
    ]);
    expect(await queue.getJobs('delayed', { where: ({ data }) => data.endsWith('2') })).toMatchObject([
      { id: 'pausing 2' },
    ]);
  });

  it.each([
    ['delayed', ['last', 'parked']],
    ['waiting', ['pausing 1', 'pausing 2', 'reminder']],
  ])('loses only its %s jobs to removeAll', async (state, left) => {
    const { old, queue } = await openBoth();
    await stopTenant(old);
    await queue.removeAll(state);
    const jobs = [...(await old.getJobs('waiting')), ...(await old.getJobs('delayed'))];
    expect(jobs.map(({ id }) => id).sort()).toEqual(left);
  });

  it('gives its worker the data of an update', async () => {
    const { old, queue } = await openBoth();
    const added = await old.add('first');
    for await (const job of queue.consume()) {
      old.work(({ data }) => data.length);
      await expect.poll(() => queue.getWorkers()).toHaveLength(2);
      await job.update('x'.repeat(900_000));
      break;
    }
    expect(await added.result()).toBe(900_000);
  });
});

describeOnly('dd7f5f9', 'a job queue beside a version without tenants', () => {
  it.each(LATER_LIMITS)('refuses %j beside its worker, which starts no job if it comes later', async (limits) => {
    const { old, queue, errors } = await openBoth();
    const stop = old.work(() => 'old');
    await (await old.add(1)).result();
    await expect(queue.configure(limits)).rejects.toThrow(/earlier curator-ts .* would not obey \S*(burst|ordered)/);
    await stop();
    await queue.configure(limits);
    const job = await old.add(2);
    old.work(() => 'old');
    await expect.poll(() => String(errors)).toContain('no job starts');
    expect(await queue.getJob(job.id)).toMatchObject({ state: 'waiting' });
    await queue.configure({});
    expect(await job.result()).toBe('old');
  });
});

describeOnly('adaec5b', 'a job queue beside a version that gives a lowered rate a new burst', () => {
  it.each(['before', 'after'])('makes no newer worker wait for the burst of one that joined %s', async (when) => {
    const { old, queue } = await openBoth();
    const limit = (max) => queue.configure({ rate: { max, perMs: 60_000, burst: 12 } });
    await limit(70);
    await queue.addBulk(Array.from({ length: 40 }, (_, data) => ({ data })));
    const starts = { old: 0, current: 0 };
    let stop = old.work(() => starts.old++);
    await expect.poll(() => starts.old).toBeGreaterThanOrEqual(12);
    if (when === 'after') await stop();
    await limit(60);
    if (when === 'after') stop = old.work(() => starts.old++);
    await expect.poll(() => starts.old).toBeGreaterThanOrEqual(24);
    await stop();
    queue.work(() => starts.current++);
    await expect.poll(() => starts.current, { timeout: 6_000 }).toBeGreaterThan(0);
  });
});

function open({ JobQueue, client }) {
  const queue = new JobQueue(client, PATH, { partitions: 1 });
  // The failure is meant.
  queue.on('error', () => undefined);
  return queue;
}

/** The tickets of jobs that are not due lie beside those that a key's limit holds back. */
const untilDelayed = ({ client }, count) =>
  expect.poll(() => client.getChildren(`${PATH}/delayed/0`)).toHaveLength(count);

const TENANTS = { perKey: { ordered: false, rate: { max: 1, perMs: HOUR_MS, burst: 3 } } };

/** The tenant `k` has a retry and a reminder that are not due, and has used two starts of its burst. */
async function leaveTenant(version) {
  const queue = open(version);
  await queue.configure(TENANTS);
  const planned = Object.assign(new Error('planned'), { stack: '' });
  const stop = queue.work(({ id }) => (id === 'retry' ? Promise.reject(planned) : id), { retryPauseMs: HOUR_MS });
  await queue.add('retry', { id: 'retry', key: 'k' });
  await expect.poll(() => queue.getJob('retry')).toMatchObject({ state: 'delayed', attempts: 1 });
  await queue.add('reminder', { id: 'reminder', key: 'k', delayMs: HOUR_MS });
  await (await queue.add('passing', { id: 'passing', key: 'k' })).result();
  await stop();
  return queue;
}

describeSince('adaec5b', 'tenants and bursts', () => {
  writesWhatItWrote(async (version) => {
    const queue = await leaveTenant(version);
    const stop = queue.work(({ id }) => id);
    await (await queue.add('third', { id: 'third', key: 'k' })).result();
    await queue.add('parked', { id: 'parked', key: 'k' });
    await untilDelayed(version, 3);
    await stop();
    await queue.pause();
  }, withoutCountedRate);

  inBothOrders("a tenant's jobs pass those that are not due, until its burst is used up", async (one, other) => {
    const left = await leaveTenant(one);
    await using queue = open(other);
    expect(await queue.getLimits()).toMatchObject(TENANTS);
    const ran = [];
    queue.work(({ id }) => void ran.push(id));
    await (await queue.add('third', { id: 'third', key: 'k' })).result();
    await queue.add('parked', { id: 'parked', key: 'k' });
    await untilDelayed(other, 3);
    await (await left.add('stranger', { id: 'stranger', key: 'other' })).result();
    expect(ran).toEqual(['third', 'stranger']);
    for (const each of [left, queue]) {
      const jobs = await Promise.all(['retry', 'reminder', 'parked'].map((id) => each.getJob(id)));
      expect(jobs.map(({ state }) => state)).toEqual(['delayed', 'delayed', 'waiting']);
    }

    await left.configure({ perKey: { ordered: false } });
    for (const id of ['retry', 'reminder']) expect(await queue.promote(id), id).toBe(true);
    await expect.poll(() => left.counts()).toEqual({ waiting: 0, delayed: 0, running: 0, failed: 0, done: 6 });
  });

  inBothOrders("the starts of both count against the queue's burst", async (one, other) => {
    await open(one).configure({ rate: { max: 1, perMs: HOUR_MS, burst: 4 } });
    const ran = [];
    for (const version of [one, other]) {
      await using queue = open(version);
      queue.work(({ data }) => void ran.push(data));
      for (const data of [1, 2]) await (await queue.add(data)).result();
    }
    await using first = open(one);
    await using second = open(other);
    for (const queue of [first, second]) queue.work(({ data }) => void ran.push(data));
    const job = await first.add(3);
    await sleep(500);
    expect(ran).toEqual([1, 2, 1, 2]);
    await second.configure({});
    await job.result();
  });

  inBothOrders('a job that loops have left is finished with its updated data', async (one, other) => {
    await using first = open(one);
    await using second = open(other);
    const added = await first.add('first');
    for await (const job of first.consume()) {
      await job.update('second');
      break;
    }
    second.work(({ data }) => data);
    expect(await added.result()).toBe('second');
  });
});

/** Uses up the burst of the queue and of the key `k`, and then lowers both rates. */
async function lowerRates(version) {
  const limitsOf = (max) => {
    const rate = { max, perMs: HOUR_MS, burst: 2 };
    return { rate, perKey: { rate } };
  };
  const queue = open(version);
  await queue.configure(limitsOf(2));
  const stop = queue.work(({ id }) => id);
  for (const id of ['first', 'second']) await (await queue.add(id, { id, key: 'k' })).result();
  await stop();
  await queue.configure(limitsOf(1));
}

describeSince('7aa7512f', 'a lowered rate', () => {
  writesWhatItWrote(lowerRates, withoutTimes);

  inBothOrders('it hands out no new burst', async (one, other) => {
    await lowerRates(one);
    await using queue = open(other);
    queue.work(({ id }) => id);
    const job = await queue.add('third');
    await sleep(500);
    expect(await queue.getJob(job.id)).toMatchObject({ state: 'waiting' });
    await queue.configure({});
    await job.result();
  });
});
