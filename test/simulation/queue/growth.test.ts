/** What queues cost with many consumers, producers and items, on a server in simulated time. */
// @module-tag long
import { describe, expect, it } from 'vitest';
import type { RequestMessage } from 'zookeeper-client-ts';
import {
  DistributedAtomicLong,
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedPriorityQueue,
  SimpleDistributedQueue,
  string,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import {
  consumerOf,
  drain,
  left,
  messagesOf,
  moreClients,
  newQueue,
  next,
  numbers,
} from '../../support/recipes/queue.fixture.ts';

const serializer = string;
const countRequests = () => messagesOf<RequestMessage>('tracing:zookeeper:request:asyncEnd');
const listsAmong = (requests: RequestMessage[]) =>
  requests.filter(({ operation }) => operation.startsWith('getChildren')).length;
const sorted = (values: string[]) => values.toSorted((a, b) => Number(a) - Number(b));

describe('ten consumers', () => {
  it.each([
    ['one client', 'at-least-once', 4.2],
    ['ten clients', 'at-least-once', 5.5],
    ['ten clients', 'at-most-once', 3.5],
  ] as const)(
    'in %s share the work in order, %s, with less than %d requests per item',
    async (where, delivery, max) => {
      const run = await connected();
      const all = numbers(200);
      const { queue } = newQueue(run.client);
      await run.perform(() => Promise.all(all.map((value) => queue.put(value))));
      const clients = where === 'one client' ? numbers(10).map(() => run.other) : await moreClients(run, 10);
      const requests = countRequests();
      const got = clients.map((client) => {
        const own: string[] = [];
        newQueue(client).queue.onMessage(
          (value) => {
            own.push(value);
            return new Promise<void>((resolve) => client.clock.after(200, resolve));
          },
          { delivery },
        );
        return own;
      });
      // Without any overhead the work takes 4 s.
      await run.runFor(6000);
      expect(sorted(got.flat())).toEqual(all);
      expect(got).toEqual(got.map(sorted));
      expect(requests.length / all.length).toBeLessThan(max);
    },
  );

  // A write takes about 4 ms here. One worker finishes 25 jobs per second.
  it.each([
    ['at-least-once', 170],
    ['at-most-once', 130],
  ] as const)('with jobs of 20 to 50 ms all work, %s, and finish over %d per second', async (delivery, rate) => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    await run.perform(() => Promise.all(numbers(400).map((value) => queue.put(value))));
    const workers = (await moreClients(run, 10)).map((client) => {
      const worker = { jobs: 0 };
      const work = async (value: string) => {
        await new Promise<void>((resolve) => client.clock.after(20 + ((Number(value) * 13) % 31), resolve));
        worker.jobs++;
      };
      newQueue(client).queue.onMessage(work, { delivery });
      return worker;
    });
    await run.runFor(1500);
    const shares = workers.map(({ jobs }) => jobs);
    expect(shares.reduce((sum, jobs) => sum + jobs) / 1.5).toBeGreaterThan(rate);
    expect(Math.min(...shares)).toBeGreaterThanOrEqual(8);
  });

  it('that are idle do not all try each new item, and the last of them needs a second at most', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    const got: string[] = [];
    const stops = (await moreClients(run, 10)).map((client) =>
      newQueue(client).queue.onMessage((value) => void got.push(value)),
    );
    const put = async (value: string) => {
      await run.perform(() => queue.put(value));
      await run.runUntil(() => got.at(-1) === value && left(run).items === 0, 1100);
      expect(got.at(-1)).toBe(value);
    };
    for (const value of numbers(20)) await put(value);
    const requests = countRequests();
    for (const value of numbers(30)) await put(value);
    // As with one consumer: the put, up to two lists, and four requests for the item.
    expect(requests.length / 30).toBeLessThan(7);
    for (const [index, stop] of stops.entries()) {
      await put(`with ${index} stopped`);
      await run.perform(stop);
    }
  });

  it('of a simple queue need less than 3.5 requests per item', async () => {
    const run = await connected();
    const producer = new SimpleDistributedQueue(run.client, '/queue');
    await run.perform(() => Promise.all(numbers(200).map((value) => producer.offer(Buffer.from(value)))));
    const queues = (await moreClients(run, 10)).map((client) => new SimpleDistributedQueue(client, '/queue'));
    const requests = countRequests();
    const got = await run.perform(() => Promise.all(queues.flatMap((queue) => numbers(20).map(() => queue.poll()))));
    expect(sorted(got.map(String))).toEqual(numbers(200));
    expect(requests.length / 200).toBeLessThan(3.5);
  });
});

it.each(['LATEST', 'ZOOKEEPER_3_5'] as const)(
  'competing consumers go on when their empty paths are deleted, and leave no watch: %s',
  async (servers) => {
    const run = await connected();
    const { queue } = newQueue(run.client, { maxItems: 4 });
    const clients = await moreClients(run, 3, servers);
    const requests = countRequests();
    const consumers = clients.map((client) => newQueue(client));
    const got: string[] = [];
    for (const { queue } of consumers) queue.onMessage((value) => void got.push(value));
    for (let round = 0; round < 3; round++) {
      await run.perform(() => Promise.all(numbers(8).map((value) => queue.put(value))));
      await run.runFor(2000);
      expect(sorted(got.splice(0))).toEqual(numbers(8));
      for (const path of ['/queue', '/queue-locks', '/queue-unreadable', '/queue-producers'])
        await run.perform(() => run.client.delete(path, { children: true, quietly: true }));
    }
    expect(requests.some(({ operation }) => operation === 'addWatch')).toBe(servers === 'LATEST');
    await run.perform(() => Promise.all(consumers.map(({ queue }) => queue.close())));
    expect(consumers.flatMap(({ errors }) => errors)).toEqual([]);
    for (const client of clients)
      for (const path of ['/queue', '/queue-locks'])
        await expect(run.perform(() => client.removeWatches(path))).rejects.toMatchObject({ code: 'NO_WATCHER' });
  },
);

describe('a long queue', () => {
  it('is consumed, counted and deleted although its list is longer than a frame', async () => {
    const run = await connected();
    const queue = new DistributedIdQueue(run.client, '/queue', { serializer });
    await run.perform(() => Promise.all(numbers(110).map((value) => queue.put(value, value.padEnd(10_000, 'x')))));
    await expect(run.perform(() => run.client.getChildren('/queue'))).rejects.toMatchObject({
      code: 'FRAME_TOO_LARGE',
    });
    expect(await run.perform(() => queue.backlog())).toMatchObject({ waiting: 110 });
    expect(await run.perform(() => drain(consumerOf(queue), 1))).toEqual(['0']);
    await run.perform(() => queue.close());
    await run.perform(() => run.client.delete('/queue', { children: true }));
    expect(left(run).items).toBe(0);
  });

  it('with due times is listed once, and once more after an outage', async () => {
    const run = await connected();
    const producer = new DistributedDelayQueue(run.other, '/queue', { serializer });
    const put = (value: string) => producer.put(value, run.other.clock.wallTime() + 3_600_000);
    await run.performElsewhere(() => Promise.all(numbers(32).map(put)));
    const requests = countRequests();
    const got: string[] = [];
    new DistributedDelayQueue(run.client, '/queue', { serializer }).onMessage((value) => void got.push(value));
    await run.runFor(100);
    for (const value of numbers(10)) await run.performElsewhere(() => put(value));
    expect(listsAmong(requests)).toBe(1);
    run.wire.breakAll();
    await run.performElsewhere(() => producer.put('missed', 0));
    await run.runFor(3000);
    expect([got, listsAmong(requests.filter(({ path }) => path === '/queue'))]).toEqual([['missed'], 2]);
  });

  it('with priorities is listed once, and an urgent item comes next', async () => {
    const run = await connected();
    const queue = new DistributedPriorityQueue(run.client, '/queue', { serializer });
    await run.perform(() => Promise.all(numbers(40).map((value) => queue.put(value, 1))));
    const requests = countRequests();
    const consumer = consumerOf(queue);
    const { ack } = await run.perform(() => next(consumer));
    await run.perform(() => queue.put('urgent', 0).then(ack));
    expect(await run.perform(() => drain(consumer, 40))).toEqual(['urgent', ...numbers(40).slice(1)]);
    expect(listsAmong(requests)).toBe(1);
  });

  it('with unique ids is not listed for each put or remove', async () => {
    const run = await connected();
    const queue = new DistributedIdQueue(run.client, '/queue', { serializer, uniqueIds: true });
    const other = new DistributedIdQueue(run.other, '/queue', { serializer });
    for (const id of numbers(35)) await run.perform(() => queue.put('job', id));
    const requests = countRequests();
    await run.performElsewhere(() => other.put('job', 'new'));
    await expect(run.perform(() => queue.put('job', 'new'))).rejects.toMatchObject({ code: 'DUPLICATE_ID' });
    expect(await run.perform(() => queue.remove('new'))).toBe(1);
    await run.perform(() => queue.put('job', 'new'));
    expect(listsAmong(requests)).toBe(0);
  });
});

it('eight producers exceed maxItems by two items each at most, keep their order, and do not list for each put', async () => {
  const run = await connected();
  const queues = (await moreClients(run, 8)).map((client) => newQueue(client, { maxItems: 40 }).queue);
  const requests = countRequests();
  const puts = queues.flatMap((queue, index) => numbers(20).map((value) => queue.put(`${index}:${value}`)));
  await run.runFor(1000);
  const got: string[] = [];
  let most = 0;
  newQueue(run.client).queue.onMessage((value) => void got.push(value));
  await run.runUntil(() => {
    most = Math.max(most, left(run).items);
    return got.length === puts.length;
  }, 30_000);
  expect(most).toBeGreaterThanOrEqual(40);
  expect(most).toBeLessThanOrEqual(40 + 7 * 2);
  for (const index of numbers(8))
    expect(got.filter((each) => each[0] === index)).toEqual(numbers(20).map((value) => `${index}:${value}`));
  expect(listsAmong(requests)).toBeLessThan(40);
});

it('a conflict over a busy atomic value costs two requests', async () => {
  const run = await connected();
  await run.perform(() => new DistributedAtomicLong(run.client, '/count').initialize(0n));
  // Until its version is 100, a change also checks that the znode was not made anew.
  await run.perform(() => Promise.all(numbers(100).map(() => run.client.setData('/count', Buffer.alloc(8)))));
  const counters = (await moreClients(run, 5)).map((client) => new DistributedAtomicLong(client, '/count'));
  await run.runFor(100);
  const requests = countRequests();
  const results = await run.perform(() => Promise.all(counters.map((counter) => counter.increment())));
  await run.runFor(100);
  const conflicts = results.reduce((sum, { stats }) => sum + stats.optimisticTries - 1, 0);
  expect(conflicts).toBeGreaterThan(0);
  expect(requests.length).toBe(3 * counters.length + 2 * conflicts);
});
