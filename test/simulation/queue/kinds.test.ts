/** Queues with an order of their own, and the simple queue, on a server in simulated time. */
import { describe, expect, it } from 'vitest';
import {
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedPriorityQueue,
  SimpleDistributedQueue,
  string,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, drain, left, next } from '../../support/recipes/queue.fixture.ts';

const serializer = string;
const NOTHING = { items: 0, locks: 0, errors: 0 };

describe('a queue with priorities', () => {
  it('gives low numbers first, equal ones in the order of their puts, and keeps the priority of what is requeued', async () => {
    const run = await connected();
    const queue = new DistributedPriorityQueue(run.client, '/queue', { serializer });
    const priorities = { d: 2, a: -5, c: 0, e: 2, b: -1 };
    for (const [value, priority] of Object.entries(priorities)) await run.perform(() => queue.put(value, priority));
    const consumer = consumerOf(queue);
    await run.perform(async () => {
      await (await next(consumer)).requeue();
      await consumer.return?.();
    });
    await run.runFor(1_100);
    expect(await run.perform(() => drain(consumerOf(queue), 5))).toEqual(['a', 'b', 'c', 'd', 'e']);
    expect(left(run)).toEqual(NOTHING);
  });

  it('looks for more urgent ones after as many items as it is told', async () => {
    const run = await connected();
    const queue = new DistributedPriorityQueue(run.client, '/queue', { serializer, minItemsBeforeRefresh: 2 });
    for (const value of ['b', 'c', 'd', 'e']) await run.perform(() => queue.put(value, 1));
    const consumer = consumerOf(queue);
    const first = await run.perform(() => next(consumer));
    await run.perform(() => queue.put('urgent', 0));
    await run.perform(() => first.ack());
    expect(await run.perform(() => drain(consumer, 4))).toEqual(['c', 'urgent', 'd', 'e']);
  });
});

describe('a queue with due times', () => {
  it('gives nothing before it is due, and what is due first comes first', async () => {
    const run = await connected();
    const queue = new DistributedDelayQueue(run.client, '/queue', { serializer });
    const now = run.client.clock.wallTime();
    await run.perform(() => queue.put('late', now + 20_000));
    await run.perform(() => queue.put('soon', new Date(now + 5000)));
    const got: [string, number][] = [];
    queue.onMessage((value) => void got.push([value, run.client.clock.wallTime() - now]));
    await run.runFor(4000);
    // Put behind others, and due before them.
    await run.perform(() => queue.put('at once', 0));
    await run.runFor(20_000);
    expect(got.map(([value]) => value)).toEqual(['at once', 'soon', 'late']);
    const [[, atOnce], [, soon], [, late]] = got as [[string, number], [string, number], [string, number]];
    expect(atOnce).toBeLessThan(5000);
    for (const [at, due] of [
      [soon, 5000],
      [late, 20_000],
    ] as const) {
      expect(at).toBeGreaterThanOrEqual(due);
      expect(at).toBeLessThan(due + 100);
    }
  });

  it('gives what is put in between its turn within about a second, however many others are due', async () => {
    const run = await connected();
    const queue = new DistributedDelayQueue(run.client, '/queue', { serializer });
    const now = run.client.clock.wallTime();
    // All are known from the beginning, and due sooner than they can be consumed.
    for (let i = 0; i < 50; i++) await run.perform(() => queue.put(`job ${i}`, now + i));
    const got: string[] = [];
    queue.onMessage(async (value) => {
      got.push(value);
      await new Promise<void>((resolve) => void run.client.clock.after(200, resolve));
    });
    await run.runFor(500);
    await run.perform(() => queue.put('overdue', 0));
    await run.runFor(1500);
    expect(got).toContain('overdue');
    expect(got.filter((value) => value !== 'overdue')).toEqual(got.slice(1).map((_, i) => `job ${i}`));
  });
});

describe('a queue with ids', () => {
  it('takes out the items of an id that nobody has in hand, and counts them', async () => {
    const run = await connected();
    const queue = new DistributedIdQueue(run.client, '/queue', { serializer });
    for (const [value, id] of [
      ['a', 'x/1'],
      ['b', 'y'],
      ['c', 'x/1'],
      ['d', 'x'],
    ] as const) {
      await run.perform(() => queue.put(value, id));
    }
    const consumer = consumerOf(new DistributedIdQueue(run.other, '/queue', { serializer }));
    const { value, ack } = await run.performElsewhere(() => next(consumer));
    expect(value).toBe('a');
    expect(await run.perform(() => queue.remove('x/1'))).toBe(1);
    expect(await run.perform(() => queue.remove('x/1'))).toBe(0);
    await run.performElsewhere(ack);
    expect(await run.performElsewhere(() => drain(consumer, 2))).toEqual(['b', 'd']);
    expect(left(run)).toEqual(NOTHING);
  });
});

describe('a simple queue', () => {
  const texts = (data: readonly (Buffer | undefined)[]) => data.map((each) => each?.toString());

  it('gives the first item, or nothing, and shows it without taking it', async () => {
    const run = await connected();
    const queue = new SimpleDistributedQueue(run.client, '/simple');
    for (const value of ['a', 'b']) await run.perform(() => queue.offer(Buffer.from(value)));
    const taken = await run.perform(async () => [await queue.peek(), await queue.poll(), await queue.poll()]);
    expect(texts(taken)).toEqual(['a', 'a', 'b']);
    expect(await run.perform(async () => [await queue.peek(), await queue.poll()])).toEqual([undefined, undefined]);
  });

  it('lets takers wait, each for an item of its own, and gives up when the time is up', async () => {
    const run = await connected();
    const queue = new SimpleDistributedQueue(run.client, '/simple');
    const taken: (string | undefined)[] = [];
    const note = (data: Buffer | undefined) => void taken.push(data?.toString());
    void queue.take().then(note);
    void queue.poll({ timeoutMs: 5000 }).then(note);
    void queue.poll({ timeoutMs: 1000 }).then(note);
    await run.runFor(900);
    expect(taken).toEqual([]);
    await run.runFor(200);
    expect(taken).toEqual([undefined]);
    const others = new SimpleDistributedQueue(run.other, '/simple');
    for (const value of ['a', 'b']) await run.performElsewhere(() => others.offer(Buffer.from(value)));
    await run.runFor(1000);
    expect(taken.slice(1).sort()).toEqual(['a', 'b']);
    expect(run.childrenAt('/simple')).toEqual([]);
  });

  it('refuses those who wait when it is closed', async () => {
    const run = await connected();
    const queue = new SimpleDistributedQueue(run.client, '/simple');
    const refused = expect(queue.take()).rejects.toMatchObject({ code: 'RECIPE_STATE' });
    await run.runFor(100);
    await run.perform(() => queue.close());
    await refused;
    await expect(run.perform(() => queue.offer(Buffer.alloc(1)))).rejects.toMatchObject({ code: 'RECIPE_STATE' });
  });
});
