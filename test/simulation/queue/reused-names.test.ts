/** Once the server has swept an empty queue, its names come again. A resent deletion must spare the new znodes. */
import { expect, it } from 'vitest';
import { type QueueMessage, SimpleDistributedQueue } from 'zookeeper-recipes-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, left, newQueue, next } from '../../support/recipes/queue.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

/** Deletes the queue as a sweep does, and puts `new` under the first name. */
async function startAnew(run: ClientWorld) {
  const { queue } = newQueue(run.other);
  await run.performElsewhere(async () => {
    await run.other.delete('/queue', { children: true, quietly: true });
    await queue.put('new');
  });
  expect(run.childrenAt('/queue')).toEqual(['queue-0000000000']);
  return queue;
}

const settlements = {
  ack: (message: QueueMessage<string>) => message.ack(),
  reject: (message: QueueMessage<string>) => message.reject(),
};

it.each([
  ['ack', 'holds'],
  ['ack', 'has not taken'],
  ['reject', 'holds'],
  ['reject', 'has not taken'],
] as const)('the resent %s succeeds, and spares a new item that another consumer %s', async (how, other) => {
  const faults: MessageFault[] = [];
  const run = await connected({ faults });
  const { queue, errors } = newQueue(run.client, { errorPath: '/errors' });
  await run.performElsewhere(() => run.other.create('/errors'));
  await run.perform(() => queue.put('old'));
  const message = await run.perform(() => next(consumerOf(queue)));
  await run.runFor(1_500);
  faults.push({ message: run.wire.messages.reply + 1, direction: 'reply', kind: 'cut before' });
  run.wire.refuses = true;
  const [settled] = await run.perform(() => [settlements[how](message).catch((error) => error)]);
  await run.runUntil(() => left(run).items === 0, 1_000);
  const others = await startAnew(run);
  const taken = other === 'holds' ? await run.performElsewhere(() => next(consumerOf(others))) : undefined;
  run.wire.refuses = false;
  expect(await run.perform(() => settled)).toBeUndefined();
  await run.runFor(1_000);
  expect([left(run).items, left(run).errors, errors]).toEqual([1, how === 'reject' ? 1 : 0, []]);
  expect(taken?.held?.isHeld()).toBe(other === 'holds' ? true : undefined);
});

it.each([
  ['a readable', 'old'],
  ['an unreadable', undefined],
])('an at-most-once consumer delivers the new item, whichever reply it lost while it took %s one', async (_, old) => {
  let resent = 0;
  for (let lost = 1; lost <= 8; lost++) {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    await run.performElsewhere(async () => {
      await run.other.create('/errors');
      if (old !== undefined) await newQueue(run.other).queue.put(old);
      else await run.other.create('/queue/queue-', { mode: 'PERSISTENT_SEQUENTIAL', data: 'junk', parents: true });
    });
    faults.push({ message: run.wire.messages.reply + lost, direction: 'reply', kind: 'cut before' });
    run.wire.refuses = true;
    const got: string[] = [];
    const { queue } = newQueue(run.client, { errorPath: '/errors' });
    await run.perform(() => void queue.onMessage((value) => void got.push(value), { delivery: 'at-most-once' }));
    await run.runFor(500);
    if (run.client.connected || left(run).items > 0) continue;
    resent++;
    await startAnew(run);
    run.wire.refuses = false;
    await run.runFor(5_000);
    expect({ lost, last: got.at(-1), items: left(run).items }).toEqual({ lost, last: 'new', items: 0 });
  }
  expect(resent).toBeGreaterThan(0);
});

it.each(['request', 'reply'] as const)(
  'a simple queue hands out each item once, whichever %s is lost',
  async (direction) => {
    let cuts = 0;
    for (let lost = 1; lost <= 8; lost++) {
      const faults: MessageFault[] = [];
      const run = await connected({ faults });
      const others = new SimpleDistributedQueue(run.other, '/queue');
      await run.performElsewhere(() => others.offer(Buffer.from('old')));
      faults.push({ message: run.wire.messages[direction] + lost, direction, kind: 'cut before' });
      run.wire.refuses = true;
      const queue = new SimpleDistributedQueue(run.client, '/queue');
      const [taking] = await run.perform(() => [queue.take()]);
      await run.runFor(500);
      if (run.client.connected) continue;
      cuts++;
      const got = await run.performElsewhere(async () => {
        const old = await others.poll();
        await run.other.delete('/queue', { children: true });
        await others.offer(Buffer.from('new'));
        return [old];
      });
      run.wire.refuses = false;
      got.push(await run.perform(() => taking), await run.performElsewhere(() => others.poll()));
      expect({ lost, got: got.filter(Boolean).map(String).sort() }).toEqual({ lost, got: ['new', 'old'] });
    }
    expect(cuts).toBeGreaterThan(2);
  },
);

it('a lost acknowledgement is resent, also if the client closes as soon as it has a connection', async () => {
  const faults: MessageFault[] = [];
  const run = await connected({ faults });
  const { queue } = newQueue(run.client);
  await run.perform(() => queue.put('old'));
  const message = await run.perform(() => next(consumerOf(queue)));
  await run.runFor(1_500);
  faults.push({ message: run.wire.messages.request + 1, direction: 'request', kind: 'cut before' });
  await run.perform(async () => {
    message.ack().catch(() => undefined);
    await run.client.waitForState('SUSPENDED');
    await run.client.blockUntilConnected();
    await run.client.close();
  });
  expect(left(run).items).toBe(0);
});

it('an at-most-once consumer reads a failed item again after an outage', async () => {
  const options = { delivery: 'at-most-once', maxAttempts: 3, retryPauseMs: 800 } as const;
  let cuts = 0;
  for (let lost = 1; lost <= 6; lost++) {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    const { queue: others } = newQueue(run.other, { errorPath: '/errors' });
    await run.performElsewhere(async () => {
      await others.put('old');
      const consumer = consumerOf(others, options);
      await (await next(consumer)).requeue();
      await consumer.return?.();
    });
    await run.runFor(2_000);
    const names = run.childrenAt('/queue');
    faults.push({ message: run.wire.messages.request + lost, direction: 'request', kind: 'cut before' });
    run.wire.refuses = true;
    const got: string[] = [];
    const { queue } = newQueue(run.client, { errorPath: '/errors' });
    await run.perform(() => void queue.onMessage((value) => void got.push(value), options));
    await run.runFor(500);
    if (run.client.connected || left(run).items === 0) continue;
    cuts++;
    await startAnew(run);
    await run.performElsewhere(() => others.put('newer').then(() => others.put('newest')));
    expect(run.childrenAt('/queue').slice(2)).toEqual(names);
    run.wire.refuses = false;
    await run.runFor(5_000);
    expect({ lost, got: got.sort() }).toEqual({ lost, got: ['new', 'newer', 'newest'] });
  }
  expect(cuts).toBeGreaterThan(2);
});
