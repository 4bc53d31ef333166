/** A close costs the same for each message, however many are being processed. */
import { afterEach, expect, it, vi } from 'vitest';
import { DistributedQueue, type QueueMessage, string } from 'zookeeper-recipes-ts';
import { Slots } from '../../../recipes/src/work/slots.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { numbers } from '../../support/recipes/queue.fixture.ts';

const COUNT = 100;

afterEach(() => vi.restoreAllMocks());

it.each(['queue', 'client'])('the close of a %s does not list all messages after the end of each', async (closed) => {
  const run = await connected();
  const queue = new DistributedQueue(run.client, '/queue', { serializer: string });
  await run.perform(() => Promise.all(numbers(COUNT).map((value) => queue.put(value))));
  const messages: QueueMessage<string>[] = [];
  const loop = async () => {
    for await (const message of queue.consume({ prefetch: COUNT })) messages.push(message);
  };
  void loop();
  await run.runFor(500);
  expect(messages).toHaveLength(COUNT);
  const lists = vi.spyOn(Slots.prototype, 'all');
  await run.perform(async () => {
    const closing = (closed === 'queue' ? queue : run.client).close();
    for (const message of messages) await message.ack();
    await closing;
  });
  expect(run.childrenAt('/queue')).toEqual([]);
  expect(lists.mock.calls.length).toBeGreaterThan(0);
  expect(lists.mock.calls.length).toBeLessThan(COUNT / 5);
});
