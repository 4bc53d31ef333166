/** The pauses after a callback has thrown, without `maxAttempts`: who waits for them, and how often the callback is called. */
import { describe, expect, it } from 'vitest';
import {
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedPriorityQueue,
  DistributedQueue,
  type OnMessageOptions,
  string,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { left, moreClients, newQueue, numbers } from '../../support/recipes/queue.fixture.ts';

const LONG_AGO = Date.UTC(2010, 0);

/** Each class, and the second argument of `put` for a rank. */
const KINDS = {
  plain: [DistributedQueue, () => undefined],
  id: [DistributedIdQueue, (rank: number) => `id${rank}`],
  priority: [DistributedPriorityQueue, (rank: number) => rank],
  delay: [DistributedDelayQueue, (rank: number) => LONG_AGO + rank],
} as const;

interface Setting extends OnMessageOptions {
  readonly kind: keyof typeof KINDS;
  readonly values: readonly string[];
  readonly fails?: (value: string, ms: number) => boolean;
  readonly rankOf?: (at: number) => number;
}

async function consuming({
  kind,
  values,
  fails = (value) => value.startsWith('bad'),
  rankOf = (at) => at,
  ...options
}: Setting) {
  const run = await connected();
  const [Queue, toRank] = KINDS[kind];
  const queue = new Queue(run.client, '/queue', { serializer: string, errorPath: '/errors' });
  queue.on('error', () => undefined);
  await run.perform(() => Promise.all(values.map((value, at) => queue.put(value, toRank(rankOf(at))))));
  const startedAt = run.world.nowMs;
  const calls: { value: string; ms: number; hasFailed: boolean }[] = [];
  await run.perform(() => {
    queue.onMessage((value) => {
      const ms = run.world.nowMs - startedAt;
      calls.push({ value, ms, hasFailed: fails(value, ms) });
      if (calls.at(-1).hasFailed) throw new Error('the callback fails');
    }, options);
  });
  return { run, queue, calls, done: () => calls.filter(({ hasFailed }) => !hasFailed) };
}

const named = (prefix: string, count: number): string[] => numbers(count).map((number) => `${prefix} ${number}`);

describe('good messages', () => {
  it.each([
    ['priority', 'one bad one', 3_000, ['bad']],
    ['delay', 'one bad one', 3_000, ['bad']],
    ['plain', 'ten bad ones', 10_000, named('bad', 10)],
    ['id', 'ten bad ones', 10_000, named('bad', 10)],
    ['plain', 'ten equal bad ones', 10_000, Array(10).fill('bad')],
  ] as const)('of a %s queue wait behind %s for less than %i ms', async (kind, _, withinMs, bad) => {
    const { run, done } = await consuming({ kind, values: [...bad, ...named('good', 40)] });
    await run.runFor(withinMs);
    expect(done().map(({ value }) => value)).toEqual(named('good', 40));
    expect(left(run)).toMatchObject({ items: bad.length, errors: 0 });
  });

  it.each([
    ['different', named('bad', 3)],
    ['equal', Array(3).fill('bad')],
  ])('overtake three %s bad ones that share the first priority', async (_, bad) => {
    const rankOf = (at: number) => Number(at >= bad.length);
    const { run, done } = await consuming({ kind: 'priority', values: [...bad, ...named('good', 40)], rankOf });
    await run.runFor(20_000);
    expect(done()).toHaveLength(40);
  });

  it('wait for a second at most beside a message that has failed for minutes', async () => {
    const { run, queue, calls, done } = await consuming({ kind: 'priority', values: ['bad'] });
    await run.runFor(120_000);
    for (let count = 1; count <= 100; count++) {
      await run.perform(() => queue.put('good', 1));
      await run.runUntil(() => done().length === count, 1_100);
      expect(done()).toHaveLength(count);
      await run.runFor(700);
    }
    const bad = calls.filter(({ hasFailed }) => hasFailed).map(({ ms }) => ms);
    const pauses = bad.slice(1).map((ms, at) => Math.floor(Math.round(ms - bad[at]) / 100) * 100);
    expect(pauses.slice(0, 11)).toEqual([100, 200, 400, 800, 1600, 3200, 6400, 12_800, 25_600, 30_000, 30_000]);
  });

  it.each(['priority', 'delay'] as const)('of a %s queue stay behind one that fails four times', async (kind) => {
    const fails = (value: string, ms: number) => value === '0' && ms < 1_400;
    // In a shorter queue, the consumer first takes the others of its list.
    const { run, calls } = await consuming({ kind, values: numbers(40), fails });
    await run.runFor(2_000);
    expect(calls.map(({ value }) => value)).toEqual(['0', '0', '0', '0', ...numbers(40)]);
  });

  it('that are equal all go on at once after many have failed together', async () => {
    const fails = (_: string, ms: number) => ms < 90;
    const { run, done } = await consuming({ kind: 'plain', values: Array(50).fill('tick'), fails, concurrency: 10 });
    await run.runFor(1_000);
    expect(done()).toHaveLength(50);
  });
});

it('a short outage causes no long pause, although idle lanes try the message again at once', async () => {
  const { run, done } = await consuming({ kind: 'plain', values: ['0'], fails: (_, ms) => ms < 90, concurrency: 10 });
  await run.runFor(300);
  expect(done()).toHaveLength(1);
});

it('equal messages of which every second fails keep flowing', async () => {
  let count = 0;
  const { run, queue, done } = await consuming({
    kind: 'plain',
    values: [],
    fails: () => count++ % 2 === 0,
    concurrency: 10,
  });
  for (let put = 1; put <= 100; put++) {
    await run.perform(() => Promise.all([queue.put('tick'), queue.put('tick')]));
    await run.runFor(200);
  }
  await run.runFor(500);
  expect(done()).toHaveLength(200);
});

it("ten workers write little more than each call's lock and requeue for one bad message", async () => {
  const run = await connected();
  let calls = 0;
  const queues = (await moreClients(run, 10)).map((client) => newQueue(client).queue);
  await run.perform(async () => {
    for (const queue of queues) queue.onMessage(() => Promise.reject(new Error(`call ${++calls}`)));
    await queues[0].put('bad');
  });
  await run.runFor(100_000);
  const [callsBefore, zxidBefore] = [calls, run.server.database.lastZxid];
  await run.runFor(90_000);
  expect(calls - callsBefore).toBeLessThanOrEqual(30);
  expect(Number(run.server.database.lastZxid - zxidBefore)).toBeLessThan(4 * (calls - callsBefore));
});

it('a backlog of good messages needs no further reads beside a message that pauses', async () => {
  const { run, queue, done } = await consuming({ kind: 'priority', values: ['bad'] });
  const requestsFor100 = async () => {
    const [before, count] = [run.wire.messages.request, done().length + 100];
    await run.perform(() => Promise.all(numbers(100).map((value) => queue.put(value, -1))));
    await run.runUntil(() => done().length === count, 5_000);
    return run.wire.messages.request - before;
  };
  const atFirst = await requestsFor100();
  await run.runFor(60_000);
  expect(await requestsFor100()).toBeLessThan(atFirst + 20);
});

it('another client takes a message at once, although the one that has failed at it pauses', async () => {
  const { run } = await consuming({ kind: 'plain', values: ['bad'] });
  await run.runFor(60_000);
  const got: string[] = [];
  const healthy = new DistributedQueue(run.other, '/queue', { serializer: string });
  await run.performElsewhere(() => void healthy.onMessage((value) => got.push(value)));
  await run.runFor(100);
  expect(got).toEqual(['bad']);
});

it.each([
  [{}, 64],
  [{ errorMode: 'delete' }, 10],
  [{ errorMode: 'reject' }, 10],
  [{ delivery: 'at-most-once' }, 10],
] as const)('with %j, a callback that fails for a minute is called at most %i times', async (options, callsMax) => {
  const fails = (_: string, ms: number) => ms < 60_000;
  const { run, calls, done } = await consuming({ kind: 'plain', values: numbers(100), fails, ...options });
  await run.runFor(60_000);
  expect(calls.length).toBeLessThanOrEqual(callsMax);
  const lost = 'errorMode' in options ? calls.length : 0;
  await run.runFor(31_000);
  expect(done()).toHaveLength(100 - lost);
});

it.each([
  [0, 20],
  [30_000, 0],
])(
  'after a wait of %i ms before each throw, %i items are left beside a rate limit that counts refused calls',
  async (waitMs, items) => {
    const run = await connected();
    const { queue } = newQueue(run.client, { keepPaths: true });
    const { clock } = run.client;
    await run.perform(() => Promise.all(numbers(30).map((value) => queue.put(value))));
    const calls: number[] = [];
    await run.perform(() => {
      queue.onMessage(async () => {
        calls.push(clock.now());
        if (calls.filter((at) => at > clock.now() - 20_000).length <= 10) return;
        await new Promise((resolve) => clock.after(waitMs, resolve));
        throw new Error('too many requests');
      });
    });
    await run.runFor(100_000);
    expect(left(run).items).toBe(items);
  },
);
