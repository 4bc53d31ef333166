/** The pauses after a callback has thrown: who waits for them, and how often the callback is called. */
import { describe, expect, it } from 'vitest';
import { READ_ACL } from 'zookeeper-client-ts';
import {
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedPriorityQueue,
  DistributedQueue,
  type OnMessageOptions,
  string,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, left, moreClients, newQueue, next, numbers } from '../../support/recipes/queue.fixture.ts';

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
  it.each(Object.keys(KINDS))('of a %s queue do not wait behind a hundred bad ones', async (kind) => {
    for (const delivery of [undefined, 'at-most-once']) {
      const values = [...named('bad', 50), ...Array(50).fill('bad'), ...named('good', 40)];
      const { run, done } = await consuming({ kind, values, delivery });
      await run.runFor(3_000);
      expect(done().map(({ value }) => value)).toEqual(named('good', 40));
      await run.runUntil(() => left(run).items === 100, 100);
      expect(left(run)).toMatchObject({ items: 100, errors: 0 });
    }
  });

  it.each([
    ['at once', 1],
    ['later', 1],
    ['at once', 2],
    ['later', 2],
  ])('that are put %s do not starve behind the slow failures of %i consumers', async (when, count) => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    const put = (values) => run.perform(() => Promise.all(values.map((value) => queue.put(value))));
    await put(named('bad', 20 * count));
    if (when === 'at once') await put(named('good', 10));
    let done = 0;
    const timeOut = () => new Promise((_, reject) => run.client.clock.after(2_000, () => reject(new Error('timeout'))));
    for (const client of await moreClients(run, count))
      newQueue(client).queue.onMessage((value) => (value.startsWith('bad') ? timeOut() : done++), { retryPauseMs: 1 });
    await run.runFor(10_000);
    if (when === 'later') await put(named('good', 10));
    await run.runFor(50_000);
    expect(done).toBe(10);
  });

  it('cost a new consumer no write for each paused message before them', { tags: ['long'] }, async () => {
    const { run, queue } = await consuming({ kind: 'plain', values: named('bad', 200) });
    await run.runFor(40_000);
    await run.perform(() => queue.close());
    await run.performElsewhere(() => newQueue(run.other).queue.put('good'));
    const before = run.server.database.lastZxid;
    const message = await run.performElsewhere(() => next(consumerOf(newQueue(run.other).queue)));
    expect([message.value, run.server.database.lastZxid - before < 10]).toEqual(['good', true]);
  });

  it('that have failed in an outage come to a new consumer in their order, and without a gap', async () => {
    const values = named('bad', 200);
    const { run, queue } = await consuming({ kind: 'plain', values });
    await run.runFor(5_000);
    await run.perform(() => queue.close());
    await run.runFor(60_000);
    const calls = [];
    await run.performElsewhere(() => {
      newQueue(run.other).queue.onMessage((value) => {
        calls.push({ value, at: run.world.nowMs });
        if (value === 'bad 3') throw new Error('it still fails');
      });
    });
    await run.runFor(3_000);
    expect(calls.map(({ value }) => value)).toEqual(values);
    expect(Math.max(...calls.slice(1).map(({ at }, before) => at - calls[before].at))).toBeLessThan(50);
  });

  it('do not wait for a new consumer to retry all bad ones, although each fails quickly', async () => {
    const { run, queue } = await consuming({ kind: 'plain', values: named('bad', 100) });
    await run.runFor(5_000);
    await run.perform(() => queue.close());
    await run.performElsewhere(() => newQueue(run.other).queue.put('later'));
    await run.runFor(60_000);
    const fail = () => new Promise((_, reject) => run.other.clock.after(80, () => reject(new Error('bad'))));
    const done = [];
    await run.performElsewhere(() => {
      newQueue(run.other).queue.onMessage((value) => (value.startsWith('bad') ? fail() : done.push(value)));
    });
    await run.runFor(3_000);
    expect(done).toContain('later');
  });

  it('overtake bad ones that share the first priority', async () => {
    const rankOf = (at: number) => Number(at >= 3);
    const { run, done } = await consuming({
      kind: 'priority',
      values: [...named('bad', 3), ...named('good', 40)],
      rankOf,
    });
    await run.runFor(900);
    expect(done()).toHaveLength(40);
  });

  it('do not wait beside a message that has failed for minutes', async () => {
    const { run, queue, done } = await consuming({ kind: 'priority', values: ['bad'] });
    await run.runFor(120_000);
    for (let count = 1; count <= 20; count++) {
      await run.perform(() => queue.put('good', 1));
      await run.runUntil(() => done().length === count, 50);
      expect(done()).toHaveLength(count);
      await run.runFor(700);
    }
  });

  it('that are equal to a failing one do not share its pause', async () => {
    let count = 0;
    const { run, done } = await consuming({
      kind: 'plain',
      values: Array(50).fill('tick'),
      fails: () => count++ === 0,
    });
    await run.runFor(900);
    expect(done()).toHaveLength(49);
  });

  it('pass a bad one whose attempt the consumer has no right to store', async () => {
    const run = await connected();
    const { queue, errors } = newQueue(run.client);
    await run.perform(async () => {
      await Promise.all(['bad', 'a', 'b'].map((value) => queue.put(value)));
      await run.client.setACL('/queue/queue-0000000000', READ_ACL);
    });
    const calls: string[] = [];
    queue.onMessage((value) => calls.push(value) && value === 'bad' && Promise.reject(new Error('bad')));
    await run.runFor(40_000);
    expect(calls).toEqual(['bad', 'a', 'b', 'bad']);
    expect(errors).toContainEqual(expect.objectContaining({ code: 'NO_AUTH' }));
  });
});

describe.each([{}, { delivery: 'at-most-once' }] as const)('with %j', (options) => {
  it('the pause doubles from a second, without a limit of attempts', async () => {
    const { run, calls } = await consuming({ kind: 'plain', values: ['bad'], concurrency: 10, ...options });
    await run.runFor(100_000);
    await run.runFor(30_000);
    const pauses = calls.slice(1).map(({ ms }, at) => Math.floor((ms - calls[at].ms) / 1000));
    expect([pauses, left(run)]).toEqual([[1, 2, 4, 8, 16, 32, 64], { items: 1, locks: 0, errors: 0 }]);
  });

  it('the age of the backlog counts from the first put', async () => {
    const { run, queue } = await consuming({ kind: 'plain', values: named('bad', 3), ...options });
    const putAt = run.client.clock.wallTime();
    await run.runFor(70_000);
    const { waiting, oldestAt } = await run.perform(() => queue.backlog());
    expect([waiting, Math.abs(oldestAt - putAt) < 100]).toEqual([3, true]);
  });

  it('an outage of a minute costs six calls for each message, and loses none', { tags: ['long'] }, async () => {
    const fails = (_: string, ms: number) => ms < 60_000;
    const { run, calls, done } = await consuming({ kind: 'plain', values: numbers(100), fails, ...options });
    await run.runFor(60_000);
    expect(calls).toHaveLength(600);
    await run.runFor(10_000);
    expect(done()).toHaveLength(100);
  });

  it('another client waits for the same pause', async () => {
    const { run, queue } = await consuming({ kind: 'plain', values: ['bad'], ...options });
    await run.runFor(40_000);
    await run.perform(() => queue.close());
    const got: string[] = [];
    await run.performElsewhere(() => void newQueue(run.other).queue.onMessage((value) => got.push(value), options));
    await run.runFor(22_000);
    expect(got).toEqual([]);
    await run.runFor(2_000);
    expect(got).toEqual(['bad']);
  });
});

it('ten workers try a bad message as seldom as one, and each writes at most twice for a failure', async () => {
  const run = await connected();
  let calls = 0;
  const queues = (await moreClients(run, 10)).map((client) => newQueue(client).queue);
  await run.perform(async () => {
    for (const queue of queues) queue.onMessage(() => Promise.reject(new Error(`call ${++calls}`)));
    await queues[0].put('bad');
  });
  await run.runFor(100_000);
  const [callsBefore, zxidBefore] = [calls, run.server.database.lastZxid];
  await run.runFor(100_000);
  await run.runFor(100_000);
  expect([callsBefore, calls]).toEqual([7, 9]);
  expect(Number(run.server.database.lastZxid - zxidBefore)).toBeLessThanOrEqual(2 * (2 * 10 + 10));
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

it.each(['delete', 'reject'] as const)(
  'with errorMode %s, an outage of a minute costs at most ten messages',
  async (errorMode) => {
    const fails = (_: string, ms: number) => ms < 60_000;
    const { run, calls, done } = await consuming({ kind: 'plain', values: numbers(100), fails, errorMode });
    await run.runFor(60_000);
    const lost = calls.length;
    expect(lost).toBeLessThanOrEqual(10);
    await run.runFor(31_000);
    expect(done()).toHaveLength(100 - lost);
  },
);

it('the queue runs empty beside a rate limit that counts refused calls', async () => {
  const calls: number[] = [];
  const fails = (_: string, ms: number) => calls.push(ms) > 0 && calls.filter((at) => at > ms - 20_000).length > 10;
  const { run } = await consuming({ kind: 'plain', values: numbers(30), fails });
  await run.runFor(100_000);
  await run.runFor(40_000);
  expect(left(run).items).toBe(0);
});
