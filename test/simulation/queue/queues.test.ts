/** Queues from put to acknowledgement, on a server in simulated time. */
import { describe, expect, it } from 'vitest';
import { DistributedQueue, type ErrorMode } from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, drain, left, newQueue, next } from '../../support/recipes/queue.fixture.ts';

const NOTHING = { items: 0, locks: 0, errors: 0 };

describe.each(['at-least-once', 'at-most-once'] as const)('delivery %s', (delivery) => {
  it('gives the messages in their order, and leaves nothing', async () => {
    const run = await connected();
    const { queue, errors } = newQueue(run.client);
    await run.perform(() => Promise.all(['a', 'b', 'c'].map((value) => queue.put(value))));
    const consumer = consumerOf(newQueue(run.other).queue, { delivery });
    expect(await run.performElsewhere(() => drain(consumer, 3))).toEqual(['a', 'b', 'c']);
    expect(left(run)).toEqual(NOTHING);
    await run.perform(() => queue.close());
    expect([errors, run.childrenAt('/queue-producers')]).toEqual([[], []]);
  });

  it('gives what is put while somebody waits', async () => {
    const run = await connected();
    const got: string[] = [];
    newQueue(run.other).queue.onMessage((value) => void got.push(value), { delivery });
    await run.runFor(1000);
    const { queue } = newQueue(run.client);
    for (const value of ['a', 'b']) {
      await run.perform(() => queue.put(value));
      await run.runFor(100);
    }
    expect(got).toEqual(['a', 'b']);
  });

  it('stores again what is requeued, and moves what is rejected', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client, { errorPath: '/errors' });
    const consumer = consumerOf(queue, { delivery });
    await run.perform(async () => {
      for (const value of ['a', 'b', 'c']) await queue.put(value);
      await (await next(consumer)).requeue();
      await (await next(consumer)).reject();
    });
    expect(await run.perform(() => drain(consumer, 2))).toEqual(['c', 'a']);
    expect(left(run)).toEqual({ ...NOTHING, errors: 1 });
  });

  it.each([undefined, '/errors'])('goes on behind what it can not read; error path: %s', async (errorPath) => {
    const run = await connected();
    const { queue, errors } = newQueue(run.client, { errorPath });
    await run.perform(async () => {
      await run.client.create('/queue/queue-', { mode: 'PERSISTENT_SEQUENTIAL', parents: true, data: 'nonsense' });
      await queue.put('good');
    });
    expect(await run.perform(() => drain(consumerOf(queue, { delivery }), 1))).toEqual(['good']);
    expect(errors).toEqual([expect.objectContaining({ code: 'DESERIALIZATION', path: '/queue/queue-0000000000' })]);
    expect(left(run)).toEqual({ ...NOTHING, [errorPath === undefined ? 'items' : 'errors']: 1 });
  });

  it('leaves to others what was fetched and not handed out, when the queue is closed', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    for (const value of ['a', 'b', 'c']) await run.perform(() => queue.put(value));
    const { ack } = await run.perform(() => next(consumerOf(queue, { delivery, prefetch: 3 })));
    await run.runFor(100);
    await run.perform(ack);
    await run.perform(() => queue.close());
    const others = consumerOf(newQueue(run.other).queue);
    expect((await run.performElsewhere(() => drain(others, 2))).sort()).toEqual(['b', 'c']);
    expect(left(run)).toEqual(NOTHING);
  });

  it.each<[ErrorMode, string[], Partial<typeof NOTHING>]>([
    ['requeue', ['bad', 'good', 'bad'], {}],
    ['delete', ['bad', 'good'], {}],
    ['reject', ['bad', 'good'], { errors: 1 }],
  ])('with errorMode %s, a callback that throws once leads to %j', async (errorMode, calls, more) => {
    const run = await connected();
    const { queue, errors } = newQueue(run.client, { errorPath: '/errors' });
    for (const value of ['bad', 'good']) await run.perform(() => queue.put(value));
    const called: string[] = [];
    const fail = (value: string) => {
      called.push(value);
      if (called.length === 1) throw new Error('no');
    };
    queue.onMessage(fail, { delivery, errorMode });
    await run.runFor(1100);
    expect([called, errors]).toEqual([calls, [new Error('no')]]);
    expect(left(run)).toEqual({ ...NOTHING, ...more });
  });
});

describe('a message in hand', () => {
  it('comes back to its place when its consumer gives it up, before all that the others know of', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    for (const value of ['a', 'b', 'c', 'd', 'e']) await run.perform(() => queue.put(value));
    const consumer = consumerOf(queue);
    await run.perform(() => next(consumer));
    const others = consumerOf(newQueue(run.other).queue);
    expect(await run.performElsewhere(() => drain(others, 2))).toEqual(['b', 'c']);
    await run.perform(() => consumer.return?.());
    await run.runFor(100);
    // It has `d` already.
    expect(await run.performElsewhere(() => drain(others, 3))).toEqual(['d', 'a', 'e']);
  });

  it('of a consumer that gives up at any moment stays locked for nobody', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    for (const value of ['a', 'b', 'c', 'd']) await run.perform(() => queue.put(value));
    for (let ms = 0; ms < 12; ms++) {
      for (const prefetch of [1, 4]) {
        const consumers = [ms, ms / 3].map((wait) => {
          const controller = new AbortController();
          return { wait, controller, consumer: consumerOf(queue, { prefetch, signal: controller.signal }) };
        });
        for (const { wait, controller, consumer } of consumers) {
          await run.perform(() => {
            const giveBack = ({ value }) => value?.held?.release();
            void consumer.next().then(giveBack, () => undefined);
          });
          await run.runFor(wait);
          await run.perform(() => controller.abort());
        }
        await run.runFor(1000);
        expect([ms, left(run)]).toEqual([ms, { items: 4, locks: 0, errors: 0 }]);
      }
    }
  });

  it('is delivered again when its callback heeds the end of the lock, whatever the errorMode', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client, { errorPath: '/errors' });
    await run.perform(() => queue.put('job'));
    const calls: boolean[] = [];
    queue.onMessage(
      (_value, { held }) =>
        new Promise((resolve, reject) => {
          calls.push(true);
          if (calls.length > 1) resolve();
          held?.signal.addEventListener('abort', () => reject(held.signal.reason));
        }),
      { errorMode: 'reject' },
    );
    await run.runFor(100);
    run.wire.breakAll();
    await run.runFor(10_000);
    expect([calls.length, left(run)]).toEqual([2, NOTHING]);
  });

  it('is given to a callback that throws each time less and less often', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    await run.perform(() => queue.put('bad'));
    let calls = 0;
    queue.onMessage(() => {
      calls++;
      throw new Error('no database');
    });
    await run.runFor(30_000);
    expect(calls).toBe(5);
  });

  it('is one of at most `prefetch`', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    for (const value of ['a', 'b', 'c', 'd']) await run.perform(() => queue.put(value));
    const consumer = consumerOf(queue, { prefetch: 2 });
    const messages = await run.perform(async () => [await next(consumer), await next(consumer)]);
    await run.runFor(1000);
    expect(left(run)).toMatchObject({ items: 4, locks: 2 });
    await run.perform(async () => void (await messages[0]?.ack()));
    expect((await run.perform(() => next(consumer))).value).toBe('c');
    expect(left(run)).toMatchObject({ items: 3, locks: 2 });
  });

  it('goes to another consumer when its session has expired, and can not be acknowledged any more', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    await run.perform(() => queue.put('job'));
    const { held, ack } = await run.perform(() => next(consumerOf(queue)));
    run.server.expireSession(run.client.sessionId);
    const others = consumerOf(newQueue(run.other).queue);
    const again = await run.performElsewhere(() => next(others));
    expect(again.value).toBe('job');
    expect(again.held?.token).toBeGreaterThan(held?.token ?? 0n);
    await expect(run.perform(ack)).rejects.toMatchObject({ code: expect.stringMatching('OWNERSHIP_LOST|SESSION') });
    expect(again.held?.isHeld()).toBe(true);
  });

  it('that came with others goes with the last of them; only those that are requeued come again', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    await run.perform(() => queue.putMulti(['a', 'b', 'c']));
    const consumer = consumerOf(queue);
    const [a, b, c] = await run.perform(async () => [await next(consumer), await next(consumer), await next(consumer)]);
    await run.perform(async () => void (await Promise.all([a?.ack(), b?.requeue()])));
    expect(left(run)).toMatchObject({ items: 1, locks: 1 });
    await run.perform(async () => void (await c?.ack()));
    expect(await run.perform(() => drain(consumer, 1))).toEqual(['b']);
    expect(left(run)).toEqual(NOTHING);
  });
});

describe('a queue with a bound', () => {
  it('lets puts wait until there is room, and a signal end the wait', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client, { maxItems: 2 });
    const stored: string[] = [];
    const puts = ['a', 'b', 'c'].map((value) => queue.put(value).then(() => stored.push(value)));
    const enough = new AbortController();
    const refused = expect(queue.put('d', { signal: enough.signal })).rejects.toThrow('enough');
    await run.runFor(2000);
    expect(stored).toEqual(['a', 'b']);
    enough.abort(new Error('enough'));
    await refused;
    expect(await run.performElsewhere(() => drain(consumerOf(newQueue(run.other).queue), 3))).toEqual(['a', 'b', 'c']);
    await run.perform(() => Promise.all(puts));
  });
});

describe('a consumer by callback', () => {
  it('that the servers have refused is closed at once', async () => {
    const run = await connected();
    await run.perform(() =>
      run.client.create('/queue', { acl: [{ perms: 0, id: { scheme: 'world', id: 'anyone' } }] }),
    );
    const { queue, errors } = newQueue(run.client);
    queue.onMessage(() => undefined);
    await run.runFor(100);
    expect(errors).toEqual([expect.objectContaining({ code: 'NO_AUTH' })]);
    const before = run.world.nowMs;
    await run.perform(() => queue.close());
    expect(run.world.nowMs - before).toBeLessThan(100);
  });
});

it('what nobody can read takes no room in a queue with a limit, and comes when somebody can', async () => {
  const run = await connected();
  const old = new DistributedQueue(run.other, '/queue');
  await run.performElsewhere(async () => {
    for (const name of ['one', 'two']) await old.put(Buffer.from(name));
  });
  const { queue } = newQueue(run.client, {
    maxItems: 2,
    serializer: {
      serialize: (text) => Buffer.from(`new ${text}`),
      deserialize(data) {
        if (!String(data).startsWith('new ')) throw new TypeError('an old format');
        return String(data).slice(4);
      },
    },
  });
  const got: string[] = [];
  queue.onMessage((text) => void got.push(text));
  await run.runFor(1000);
  await run.perform(() => Promise.all([queue.put('a'), queue.put('b'), queue.put('c')]));
  await run.runFor(1000);
  expect([got, left(run).items, run.childrenAt('/queue-unreadable')]).toEqual([['a', 'b', 'c'], 2, expect.any(Array)]);
  expect(run.childrenAt('/queue-unreadable')).toEqual(run.childrenAt('/queue'));

  const reader = consumerOf(old);
  const readable = await run.performElsewhere(() => drain(reader, 2));
  await run.performElsewhere(() => reader.return?.());
  expect(readable.map(String)).toEqual(['one', 'two']);
  await run.perform(() => Promise.all(['d', 'e', 'f'].map((text) => queue.put(text))));
  await run.runFor(1000);
  expect([got.length, run.childrenAt('/queue-unreadable')]).toEqual([6, []]);
  await run.perform(() => queue.close());
});

describe('closing a queue', () => {
  it('ends when a callback is over, also without a connection', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    await run.perform(() => queue.put('job'));
    let isOver = false;
    queue.onMessage(
      () =>
        new Promise<void>((resolve) => {
          run.client.clock.after(500, () => {
            isOver = true;
            resolve();
          });
        }),
    );
    await run.runFor(100);
    run.wire.refuses = true;
    run.wire.breakAll();
    await run.runFor(10);
    await run.perform(() => queue.close());
    expect(isOver).toBe(true);
    run.wire.refuses = false;
  });

  it.each([
    ['for that', (queue) => queue.close()],
    ['for room in the queue', (queue) => queue.put('more').catch(() => undefined)],
  ])('ends although a callback waits %s', async (_, wait) => {
    const run = await connected();
    const { queue } = newQueue(run.client, { maxItems: 1 });
    await run.perform(() => queue.put('job'));
    queue.onMessage(() => wait(queue));
    await run.runFor(100);
    await run.perform(() => queue.close());
    expect(left(run)).toEqual(NOTHING);
  });
});
