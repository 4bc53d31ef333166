/** Workers and producers of both versions share a job queue. `stored.test.ts` has what one leaves for the other. */
import { setTimeout as sleep } from 'node:timers/promises';
import { TestingServer } from 'curator-ts/testing';
import { describe, expect, it } from 'vitest';
import { checkFullQueue, FULL_QUEUES, setQuota } from '../../support/recipes/full-queue.fixture.ts';
import { inBothOrders, untilAborted, versions } from './versions.ts';

const PATH = '/r/jobs';
const HOUR_MS = 3_600_000;

function open({ JobQueue, client }) {
  const queue = new JobQueue(client, PATH, { partitions: 1 });
  // The failures are meant, and the tests check the jobs' errors.
  queue.on('error', () => undefined);
  return queue;
}

describe('a job queue', () => {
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

  it('after and expiresAt reject while a worker of the release serves a queue that they concern', async () => {
    const { released, current } = versions;
    await using server = await TestingServer.start();
    await using client = await current.connect(server.connectString);
    await using oldClient = await released.connect(server.connectString);
    const [old, queue] = [open({ ...released, client: oldClient }), open({ ...current, client })];
    await using other = new current.JobQueue(client, '/r/other');
    old.work(({ data }) => data);
    const input = await queue.add('input');
    await input.result();
    const refusal = { name: 'RecipeStateError', message: expect.stringContaining(`${PATH} has workers of an earlier`) };
    await expect(queue.add('job', { after: [input] })).rejects.toMatchObject(refusal);
    await expect(other.add('job', { after: [input] })).rejects.toMatchObject(refusal);
    await expect(queue.add('job', { expiresAt: new Date(Date.now() + HOUR_MS) })).rejects.toMatchObject(refusal);
    expect(await client.checkExists('/r/other/layout-3'), 'a refusal extends no queue').toBeUndefined();
    expect(await (await old.add('still served')).result()).toBe('still served');
    await old.close();
    const warm = open({ ...released, client: oldClient });
    await warm.add('before');

    const job = await other.add('job', { after: [input] });
    other.work((each) => each.inputs());
    expect(await job.result()).toEqual(['input']);
    await expect(warm.add('after')).rejects.toThrow('has layout 3');
    const late = open({ ...released, client: oldClient });
    await expect(late.consume()[Symbol.asyncIterator]().next()).rejects.toThrow('has layout 3');
    await Promise.all([late.close(), warm.close(), queue.close()]);
  });

  it('the default limits in bytes neither remove nor count the finished jobs of the release', {
    timeout: 120_000,
  }, async () => {
    const { released, current } = versions;
    const large = 'x'.repeat(900_000);
    await using server = await TestingServer.start();
    await using client = await current.connect(server.connectString);
    await using oldClient = await released.connect(server.connectString);
    const handler = ({ data }) => (data === 'good' ? large : Promise.reject(new Error('planned')));
    const runAll = async (queue, data, count) => {
      const jobs = await queue.addBulk(Array.from({ length: count }, () => ({ data })));
      await Promise.allSettled(jobs.map((job) => job.result()));
      return jobs.map(({ id }) => id);
    };
    const old = open({ ...released, client: oldClient });
    old.work(handler, { attempts: 1 });
    const oldIds = await runAll(old, 'good', 45);
    await runAll(old, large, 80);
    await old.close();

    await using queue = open({ ...current, client });
    queue.work(handler);
    await runAll(queue, 'good', 45);
    // 37 of the new results fit into 32 MiB.
    await expect.poll(() => queue.counts(), { timeout: 30_000 }).toMatchObject({ done: 45 + 37, failed: 80 });
    for (const id of oldIds) expect(await queue.result(id)).toHaveLength(large.length);

    await using limited = new current.JobQueue(client, PATH, { keepDone: { bytes: 10_000_000 } });
    await queue.close();
    limited.work(handler);
    await expect.poll(() => limited.counts(), { timeout: 30_000 }).toMatchObject({ done: 11, failed: 80 });
  });

  it.each(FULL_QUEUES.filter(({ keys, fill }) => keys === 40 && fill === 'in bulk'))(
    'a current worker drains a queue that a released producer has filled: %j',
    async (each) => {
      await using server = await TestingServer.start({ enforceQuota: true });
      await checkFullQueue(server.connectString, each, versions.released);
    },
  );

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
    // The release may report that its queue is being destroyed.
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

  inBothOrders('a worker that is already there gets the data of an update', async (one, other) => {
    await using worker = open(one);
    await using queue = open(other);
    const added = await worker.add('first');
    for await (const job of queue.consume()) {
      worker.work(({ data }) => data.length);
      await expect.poll(() => queue.getWorkers()).toHaveLength(2);
      await job.update('x'.repeat(900_000));
      break;
    }
    expect(await added.result()).toBe(900_000);
  });
});

describe('a job queue of layout 2', () => {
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
    expect({ dependent: 0, ...(await open(other).counts()) }).toEqual({
      waiting: 0,
      delayed: 0,
      dependent: 0,
      running: 0,
      failed: 0,
      done: ticks.length,
    });
  });
});
