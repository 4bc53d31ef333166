/** The defaults and limits of queues, and how they end, on a server in simulated time. */
import { describe, expect, it } from 'vitest';
import { RetryNTimes } from 'zookeeper-client-ts';
import {
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedPriorityQueue,
  DistributedQueue,
  SimpleDistributedQueue,
  string,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, drain, left, newQueue, next, numbers } from '../../support/recipes/queue.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

const serializer = string;

describe('delivery at-most-once', () => {
  const delivery = 'at-most-once';

  it('loses nothing when the queue is closed during a long outage', async () => {
    const run = await connected({ retry: new RetryNTimes(0, 0) });
    const { queue, errors } = newQueue(run.client);
    await run.perform(() => Promise.all([queue.putMulti(['a', 'b']), queue.put('c'), queue.put('d')]));
    await run.perform(() => next(consumerOf(queue, { delivery, prefetch: 3 })));
    await run.runFor(100);
    run.wire.refuses = true;
    run.wire.breakAll();
    await run.runFor(10);
    await run.perform(() => queue.close());
    expect(left(run).items).toBe(2);
    await run.runFor(20_000);
    run.wire.refuses = false;
    expect(await run.performElsewhere(() => drain(consumerOf(newQueue(run.other).queue), 3))).toEqual(['c', 'd', 'b']);
    await run.runFor(100);
    expect([errors, run.childrenAt('/queue-producers')]).toEqual([[], []]);
  });

  it('does not hand out what it has read ahead when a new item has the same name', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    await run.perform(() => Promise.all([queue.put('a'), queue.put('b')]));
    const consumer = consumerOf(queue, { delivery, prefetch: 4 });
    await run.perform(() => next(consumer));
    await run.performElsewhere(() => run.other.delete('/queue', { children: true }));
    await run.perform(() => Promise.all([queue.put('c'), queue.put('d')]));
    expect((await run.perform(() => drain(consumer, 2))).sort()).toEqual(['c', 'd']);
  });

  it('frees a unique id when it hands the item out', async () => {
    const run = await connected();
    const queue = new DistributedIdQueue(run.client, '/queue', { serializer, uniqueIds: true });
    await run.perform(() => queue.put('a', 'id'));
    await run.perform(() => next(consumerOf(queue, { delivery })));
    await run.perform(() => queue.put('b', 'id'));
    expect(left(run).items).toBe(1);
  });
});

describe.each(['at-least-once', 'at-most-once'] as const)('delivery %s', (delivery) => {
  it('puts a message back into a full queue', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client, { maxItems: 1 });
    const puts = ['a', 'b'].map((value) => queue.put(value));
    const consumer = consumerOf(queue, { delivery });
    const { requeue } = await run.perform(() => next(consumer));
    await run.runFor(100);
    expect(left(run).items).toBe(1);
    await run.perform(requeue);
    expect((await run.perform(() => drain(consumer, 2))).sort()).toEqual(['a', 'b']);
    await Promise.all(puts);
  });

  it.each([100, 300])('lets callbacks await close() at 200 ms, and the program at %d ms', async (programMs) => {
    const run = await connected();
    const { queue, errors } = newQueue(run.client);
    await run.perform(() => Promise.all(['good', 'bad'].map((value) => queue.put(value))));
    const work = () => new Promise<void>((resolve) => run.client.clock.after(200, resolve));
    const consume = async (value: string) => {
      await work();
      await queue.close();
      await work();
      if (value === 'bad') throw new Error(value);
    };
    for (const _ of numbers(2)) queue.onMessage(consume, { delivery });
    await run.runFor(programMs);
    await run.perform(() => queue.close());
    expect([left(run), errors]).toEqual([{ items: 1, locks: 0, errors: 0 }, [new Error('bad')]]);
  });
});

describe('with a silent server', () => {
  async function silenceable() {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    const silence = (after = 0) =>
      faults.push({ direction: 'reply', message: run.wire.messages.reply + after + 1, kind: 'slow' });
    const msOf = async (call: () => Promise<unknown>) => {
      const before = run.world.nowMs;
      await run.perform(call);
      return run.world.nowMs - before;
    };
    return { run, silence, msOf };
  }

  it('close ends within a second of its limit, and leaves no lock in the end', async () => {
    const { run, silence, msOf } = await silenceable();
    const { queue } = newQueue(run.client);
    await run.perform(() => queue.put('job'));
    queue.onMessage(() => new Promise(() => undefined));
    await run.runFor(100);
    silence();
    expect(await msOf(() => queue.close({ timeoutMs: 100 }))).toBeLessThan(1100);
    await run.runFor(10_000);
    expect(left(run)).toMatchObject({ items: 1, locks: 0 });
  });

  it('a signal ends put, flushPuts and a loop at once', async () => {
    const { run, silence, msOf } = await silenceable();
    const { queue } = newQueue(run.client);
    silence();
    const stopping = new AbortController();
    const { signal } = stopping;
    run.client.clock.after(100, () => stopping.abort(new Error('enough')));
    const calls = [queue.put('job', { signal }), queue.flushPuts({ signal }), consumerOf(queue, { signal }).next()];
    expect(await msOf(() => Promise.all(calls.map((call) => expect(call).rejects.toThrow('enough'))))).toBeLessThan(
      110,
    );
  });

  it.each([0, 1, 2, 3])(
    'take and poll end within a second of their limit, and lose nothing, after %d replies',
    async (replies) => {
      const { run, silence, msOf } = await silenceable();
      const queue = new SimpleDistributedQueue(run.client, '/queue');
      await run.perform(() => queue.offer(Buffer.from('job')));
      silence(replies);
      const calls = () =>
        Promise.all([
          expect(queue.take({ timeoutMs: 100 })).rejects.toMatchObject({ code: 'ACQUIRE_TIMEOUT' }),
          // The deletion starts after the list and the read.
          expect(queue.poll({ timeoutMs: 100 }).catch(({ code }) => code)).resolves.toBe(
            replies < 2 ? undefined : 'CONNECTION_LOSS',
          ),
        ]);
      expect(await msOf(calls)).toBeLessThan(1100);
      await run.runFor(2000);
      run.wire.heal();
      await run.runFor(10_000);
      expect(await run.perform(async () => [String(await queue.poll()), await queue.poll()])).toEqual([
        'job',
        undefined,
      ]);
    },
  );
});

describe('by default', () => {
  it.each([
    ['a failed message has no limit of attempts', {}, [1, 2, 4, 8, 16, 32]],
    ['a failed attempt is followed by a pause of 1 s', { maxAttempts: 3 }, [1, 2]],
  ])('%s', async (_, options, pauses) => {
    const run = await connected();
    const { queue } = newQueue(run.client, { errorPath: '/errors' });
    await run.perform(() => queue.put('job'));
    const calls: number[] = [];
    queue.onMessage(() => {
      calls.push(run.world.nowMs);
      throw new Error('no');
    }, options);
    await run.runUntil(() => calls.length > pauses.length, 115_000);
    expect(calls.slice(1).map((at, index) => Math.round((at - (calls[index] ?? 0)) / 100) / 10)).toEqual(pauses);
  });

  it('a consumer of a short queue looks for urgent items after 16 others', async () => {
    const run = await connected();
    const queue = new DistributedPriorityQueue(run.client, '/queue', { serializer });
    await run.perform(() => Promise.all(numbers(20).map((value) => queue.put(value, 1))));
    const consumer = consumerOf(queue);
    await run.perform(() => drain(consumer, 1));
    await run.perform(() => queue.put('urgent', 0));
    expect((await run.perform(() => drain(consumer, 20))).indexOf('urgent')).toBe(15);
  });

  it('a consumer waits for the pause of an attempt that has failed elsewhere, and keeps its name', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client, { errorPath: '/errors' });
    await run.perform(() => queue.put('job'));
    const limited = consumerOf(queue, { maxAttempts: 2, retryPauseMs: 5000 });
    const before = run.world.nowMs;
    await run.perform(async () => (await next(limited)).requeue().then(() => limited.return?.()));
    await run.perform(async () => (await next(consumerOf(queue))).requeue());
    expect(run.world.nowMs - before).toBeGreaterThanOrEqual(5000);
    expect(run.childrenAt('/queue')).toEqual(['queue-0000000000']);
  });
});

it('the backlog includes items that are not due yet', async () => {
  const run = await connected();
  const queue = new DistributedDelayQueue(run.client, '/queue', { serializer });
  await run.perform(() => queue.put('later', run.client.clock.wallTime() + 60_000));
  expect(await run.perform(() => queue.backlog())).toMatchObject({ waiting: 1 });
});

it('put and take wait for a connection only as long as the calls of the client', async () => {
  const run = await connected({ retry: new RetryNTimes(0, 0) });
  run.wire.refuses = true;
  run.wire.breakAll();
  await run.runFor(10);
  for (const call of [
    () => newQueue(run.client).queue.put('job'),
    () => new SimpleDistributedQueue(run.client, '/raw').take(),
  ])
    await expect(run.perform<unknown>(call)).rejects.toMatchObject({ code: 'CONNECTION_LOSS' });
});

it.each([
  ['folder', false],
  ['znode', true],
])("a consumer names the remedies if a hard quota has no room for its lock's %s", async (_, hasFolder) => {
  const run = await connected();
  const queueWith = (options = {}) => new DistributedQueue(run.client, '/app/queue', { serializer, ...options });
  const queue = queueWith();
  const errors: Error[] = [];
  queue.on('error', (error) => errors.push(error));
  await run.perform(async () => {
    await queue.put('message');
    if (hasFolder) await run.client.create('/app/queue-locks');
    const data = 'count=-1,bytes=-1=;countHardLimit=3';
    await run.client.create('/zookeeper/quota/app/zookeeper_limits', { parents: true, data });
    await run.client.create('/zookeeper/quota/app/zookeeper_stats', { data: 'count=0,bytes=0' });
    queue.onMessage(() => undefined);
  });
  await run.runFor(1000);
  expect(errors[0]).toMatchObject({ code: 'QUOTA_EXCEEDED', message: expect.stringMatching(/raise.*lockPath/) });
  await run.perform(() => queue.close());
  expect(await run.perform(() => drain(consumerOf(queueWith({ lockPath: '/locks' })), 1))).toEqual(['message']);
});
