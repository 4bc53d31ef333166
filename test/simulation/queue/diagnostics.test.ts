/** What queues report: errors, spans, traces, depth and age. */

import { describe, expect, it, vi } from 'vitest';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { bytes, type QueueDepthMessage, type QueueItemMessage, string, withTrace } from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, messagesOf, newQueue, next, numbers } from '../../support/recipes/queue.fixture.ts';

const trace = { traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01' };
const traced = withTrace(string, () => trace);

describe.each(['at-least-once', 'at-most-once'] as const)('delivery %s', (delivery) => {
  it('names queue and item in the error event, the log and the span of a callback that throws', async () => {
    const run = await connected();
    const spans = messagesOf<QueueItemMessage>('zookeeper:queue-item:end');
    const log = vi.spyOn(internalsOf(run.client), 'log');
    const { queue } = newQueue(run.client, { serializer: traced });
    const onError = vi.fn();
    queue.on('error', onError);
    await run.perform(() => queue.put('job'));
    await run.perform(() => run.client.create('/queue/queue-', { mode: 'PERSISTENT_SEQUENTIAL', data: 'nonsense' }));
    const error = new TypeError('no');
    queue.onMessage(() => Promise.reject(error), { delivery, errorMode: 'delete' });
    await run.runFor(1000);
    expect(onError.mock.calls).toEqual([
      [error, { queue: '/queue', item: '/queue/queue-0000000000' }],
      [expect.objectContaining({ code: 'DESERIALIZATION' }), { queue: '/queue', item: '/queue/queue-0000000001' }],
    ]);
    const about = { recipe: 'DistributedQueue', path: '/queue', item: 'queue-0000000000' };
    const line = 'DistributedQueue, attempt 1: item queue-0000000000 of the queue /queue failed: TypeError: no';
    expect(log.mock.calls.map(([level, entry]) => [level, entry()])).toContainEqual([
      'warn',
      { ...about, attempt: 1, line },
    ]);
    expect(spans).toEqual([{ ...about, trace, error }]);
  });

  it('ends the span of each message of a loop, settled or not', async () => {
    const run = await connected();
    const spans = messagesOf<QueueItemMessage>('zookeeper:queue-item:end');
    const { queue } = newQueue(run.client, { serializer: traced });
    await run.perform(() => Promise.all(['a', 'b'].map((value) => queue.put(value))));
    const consumer = consumerOf(queue, { delivery });
    const first = await run.perform(() => next(consumer));
    expect([first.value, first.trace, spans]).toEqual(['a', trace, []]);
    await run.perform(async () => {
      await first.ack();
      await (await next(consumer)).requeue();
      await next(consumer);
      await consumer.return?.();
    });
    expect(spans.map(({ error }) => error)).toEqual([undefined, new Error('the message was requeued'), undefined]);
  });
});

it('publishes depth and age every 5 s while its consumer hangs, until it is closed', async () => {
  const run = await connected();
  const depths = messagesOf<QueueDepthMessage>('zookeeper:queue-depth');
  const { queue } = newQueue(run.client);
  queue.onMessage(() => new Promise(() => undefined));
  await run.runFor(100);
  await run.perform(() => Promise.all(['a', 'b', 'c'].map((value) => queue.put(value))));
  await run.runFor(10_100);
  await run.perform(() => queue.close({ timeoutMs: 0 }));
  await run.runFor(10_000);
  expect(depths.map(({ depth }) => depth)).toEqual([0, 2, 2, undefined]);
  expect(depths[1]?.oldestAt).toBeInstanceOf(Date);
});

it('measures a long queue less often', async () => {
  const run = await connected();
  const depths = messagesOf<QueueDepthMessage>('zookeeper:queue-depth');
  const { queue } = newQueue(run.client);
  await run.perform(() => run.client.create('/queue'));
  await run.perform(() =>
    Promise.all(numbers(8000).map(() => run.client.create('/queue/queue-', { mode: 'PERSISTENT_SEQUENTIAL' }))),
  );
  await run.perform(() => queue.put('job'));
  await run.runFor(7000);
  expect(depths).toHaveLength(1);
  await run.runFor(2000);
  expect(depths).toHaveLength(2);
});

it('measures a queue once, although each request makes an object for it', async () => {
  const run = await connected();
  const depths = messagesOf<QueueDepthMessage>('zookeeper:queue-depth');
  for (const value of numbers(20)) await run.perform(() => newQueue(run.client).queue.put(value));
  await run.runFor(7000);
  expect(depths.map(({ depth }) => depth).slice(1)).toEqual([20]);
});

it('does not measure its depth without a subscriber', async () => {
  const run = await connected();
  const { queue } = newQueue(run.client);
  await run.perform(() => queue.put('job'));
  const requests = messagesOf('tracing:zookeeper:request:asyncEnd');
  await run.runFor(11_000);
  expect(requests).toEqual([]);
});

describe('withTrace', () => {
  it('reads the format of the inner serializer, and writes it when there is no trace', () => {
    expect(traced.deserialize(string.serialize('job'))).toBe('job');
    expect(withTrace(string, () => ({})).serialize('job')).toEqual(string.serialize('job'));
  });

  it('keeps a value that looks like its own headers', () => {
    const outer = withTrace(bytes, () => ({}));
    expect(outer.deserialize(outer.serialize(traced.serialize('job')))).toEqual(traced.serialize('job'));
  });

  it('refuses damaged headers and wrong arguments', () => {
    expect(() => traced.deserialize(traced.serialize('job').subarray(0, 20))).toThrow(/damaged/);
    expect(() => withTrace(string, trace as never)).toThrow(/headers/);
    expect(() => withTrace(undefined as never, () => trace)).toThrow(/inner/);
    expect(() => withTrace(string, () => undefined as never).serialize('job')).toThrow(/headers/);
  });
});
