/** Ids that Curator's names can't tell apart, and the failures that `flushPuts` has to report. */
import { describe, expect, it } from 'vitest';
import type { CuratorFramework } from 'zookeeper-client-ts';
import {
  type ConsumeOptions,
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedPriorityQueue,
  string,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, newQueue, next } from '../../support/recipes/queue.fixture.ts';

const serializer = string;
const codeOf = (put: Promise<unknown>) => put.then(() => 'stored').catch(({ code }) => code);

describe('ids with the same name', () => {
  const IDS = ['a/b', 'a|b', 'a_b'];
  const open = (client: CuratorFramework, path = '/queue') =>
    new DistributedIdQueue(client, path, { serializer, uniqueIds: true, errorPath: `${path}-errors` });

  it('are unique each by itself, in one batch and among producers', async () => {
    const run = await connected();
    const [queue, other] = [open(run.client), open(run.other)];
    const putAll = (to: typeof queue, ids: string[]) => Promise.all(ids.map((id) => codeOf(to.put('job', id))));
    expect(await run.perform(() => putAll(queue, ['a/b', 'a|b', 'a/b']))).toEqual(['stored', 'stored', 'DUPLICATE_ID']);
    expect(await run.performElsewhere(() => putAll(other, IDS))).toEqual(['DUPLICATE_ID', 'DUPLICATE_ID', 'stored']);
    expect(run.childrenAt('/queue').map((name) => name.slice(0, -10))).toEqual(IDS.map(() => 'queue-|a_b|'));
    for (const id of IDS) expect(await run.perform(() => queue.remove(id))).toBe(1);
  });

  const ways = [
    ['requeue', {}],
    ['requeue', { maxAttempts: 2, maxCrashes: 2 }],
    ['requeue', { delivery: 'at-most-once' }],
    ['requeue', { delivery: 'at-most-once', maxAttempts: 2 }],
    ['reject', {}],
    ['reject', { delivery: 'at-most-once' }],
  ] satisfies [string, ConsumeOptions][];
  it.each(ways)('stay apart after a %s with %o', async (verdict, options) => {
    const run = await connected();
    const queue = open(run.client);
    await run.perform(() => queue.put('job', 'a/b'));
    const consumer = consumerOf(queue, options);
    const { requeue, reject } = await run.perform(() => next(consumer));
    await run.perform(verdict === 'requeue' ? requeue : reject);
    await run.perform(() => consumer.return?.());
    const holder = verdict === 'requeue' ? queue : open(run.client, '/queue-errors');
    expect(await run.perform(async () => [await holder.remove('a_b'), await holder.remove('a/b')])).toEqual([0, 1]);
  });

  it('all match an item of Curator, which holds no id', async () => {
    const run = await connected();
    const data = Buffer.from('0001000102', 'hex');
    await run.perform(() => run.client.create('/queue/queue-|a_b|0000000000', { data, parents: true }));
    const queue = open(run.client);
    for (const id of IDS) expect(await run.perform(() => codeOf(queue.put('job', id)))).toBe('DUPLICATE_ID');
    expect(await run.perform(() => queue.remove('a|b'))).toBe(1);
  });
});

describe('flushPuts', () => {
  type Failing = (client: CuratorFramework) => [{ flushPuts(): Promise<void> }, Promise<unknown>];
  const using =
    <Queue extends { flushPuts(): Promise<void> }>(
      open: (client: CuratorFramework) => Queue,
      put: (queue: Queue) => Promise<unknown>,
    ): Failing =>
    (client) => {
      const queue = open(client);
      return [queue, put(queue)];
    };
  const plain = (client: CuratorFramework) => newQueue(client, { maxItems: 1 }).queue;
  const ids = (client: CuratorFramework) => new DistributedIdQueue(client, '/queue', { serializer, uniqueIds: true });
  const delays = (client: CuratorFramework) => new DistributedDelayQueue(client, '/queue', { serializer });
  const priorities = (client: CuratorFramework) => new DistributedPriorityQueue(client, '/queue', { serializer });

  it.each(
    Object.entries({
      'a value that is too large': using(plain, (queue) => queue.put('x'.repeat(2_000_000))),
      'a value that the serializer refuses': using(plain, (queue) => queue.put(Symbol() as never)),
      'a time-out': using(plain, (queue) => queue.put('a').then(() => queue.put('b', { timeoutMs: 50 }))),
      'an abort': using(plain, (queue) => queue.put('a', { signal: AbortSignal.abort() })),
      'a duplicate': using(ids, (queue) => queue.put('a', 'id').then(() => queue.put('b', 'id'))),
      'a wrong id': using(ids, (queue) => queue.put('a', '')),
      'a wrong priority': using(priorities, (queue) => queue.put('a', 0.5)),
      'a wrong time': using(delays, (queue) => queue.put('a', -1)),
      'a wrong time of schedule': using(delays, (queue) => queue.schedule('a', -1)),
    }),
  )('reports %s that is long past, and only once', async (_, fail) => {
    const run = await connected();
    await run.perform(async () => {
      const [queue, put] = fail(run.client);
      const error = await put.catch((error: unknown) => error);
      await new Promise<void>((resolve) => run.client.clock.after(100, resolve));
      await expect(queue.flushPuts()).rejects.toBe(error);
      await queue.flushPuts();
    });
  });

  it('leaves the failure of a later put to the next flush', async () => {
    const run = await connected();
    const queue = ids(run.client);
    await run.perform(() => queue.put('a', 'id'));
    const outcomes = await run.perform(async () => {
      const calls = [queue.put('b', 'id'), queue.flushPuts(), queue.put('c', '')];
      return [...(await Promise.all(calls.map(codeOf))), await codeOf(queue.flushPuts())];
    });
    expect(outcomes).toEqual(['DUPLICATE_ID', 'DUPLICATE_ID', 'INVALID_ARGUMENT', 'INVALID_ARGUMENT']);
  });
});
