/** An acknowledgement that is resent after a lost connection, beside a sweep of the queue or a close of the client. */
import { describe, expect, it } from 'vitest';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, left, newQueue, next, numbers } from '../../support/recipes/queue.fixture.ts';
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

function loseNextReply(run: ClientWorld, faults: MessageFault[]) {
  faults.push({ message: run.wire.messages.reply + 1, direction: 'reply', kind: 'cut before' });
  run.wire.refuses = true;
}

describe.each(['holds', 'has not taken'])('a new item of the same name, which another consumer %s,', (other) => {
  it.each([
    ['ack', 1],
    ['reject', 1],
    ['requeue', 1],
    ['ack', 3],
  ] as const)('outlasts a resent %s of %i messages, which succeeds', async (how, count) => {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    const { queue, errors } = newQueue(run.client, { errorPath: '/errors' });
    await run.performElsewhere(() => run.other.create('/errors'));
    await run.perform(() => Promise.all(numbers(count).map((value) => queue.put(value))));
    const aborting = new AbortController();
    const consumer = consumerOf(queue, { prefetch: count, signal: aborting.signal });
    const messages = await run.perform(() => Promise.all(numbers(count).map(() => next(consumer))));
    aborting.abort();
    await run.runFor(1_500);
    loseNextReply(run, faults);
    const [settled] = await run.perform(() => [Promise.allSettled(messages.map((message) => message[how]()))]);
    await run.runUntil(() => left(run).locks === 0, 1_000);
    const others = await startAnew(run);
    if (other === 'holds') await run.performElsewhere(() => next(consumerOf(others)));
    const stored = run.textAt('/queue/queue-0000000000');
    run.wire.refuses = false;
    expect(await run.perform(() => settled)).toEqual(Array(count).fill({ status: 'fulfilled' }));
    await run.runFor(1_000);
    expect([left(run), run.textAt('/queue/queue-0000000000'), errors]).toEqual([
      { items: 1, locks: Number(other === 'holds'), errors: Number(how === 'reject') },
      stored,
      [],
    ]);
  });
});

it.each(['request', 'reply'] as const)(
  'an at-most-once consumer delivers a new item of the same name, whichever %s is lost',
  async (direction) => {
    let anew = 0;
    for (let lost = 1; lost <= 6; lost++) {
      const faults: MessageFault[] = [];
      const run = await connected({ faults });
      await run.performElsewhere(() => newQueue(run.other).queue.put('old'));
      faults.push({ direction, message: run.wire.messages[direction] + lost, kind: 'cut before' });
      run.wire.refuses = true;
      const got: string[] = [];
      newQueue(run.client).queue.onMessage((value) => void got.push(value), { delivery: 'at-most-once' });
      await run.runFor(200);
      if (got.length > 0) continue;
      anew++;
      await startAnew(run);
      run.wire.refuses = false;
      await run.runFor(5_000);
      expect({ lost, got }).toEqual({ lost, got: ['new'] });
    }
    expect(anew).toBeGreaterThanOrEqual(3);
  },
);

/** The client holds the queue's only message, and is idle. */
async function holdingOne() {
  const faults: MessageFault[] = [];
  const run = await connected({ faults });
  const { queue } = newQueue(run.client);
  await run.perform(() => queue.put('old'));
  const message = await run.perform(() => next(consumerOf(queue)));
  await run.runFor(1_500);
  return { run, faults, queue, message };
}

it.each(['SUSPENDED', 'RECONNECTED'] as const)(
  'a lost acknowledgement is resent, also if the client closes as soon as it is %s',
  async (state) => {
    const { run, faults, message } = await holdingOne();
    faults.push({ message: run.wire.messages.request + 1, direction: 'request', kind: 'cut before' });
    await run.perform(async () => {
      message.ack().catch(() => undefined);
      await run.client.waitForState('SUSPENDED');
      if (state === 'RECONNECTED') await run.client.blockUntilConnected();
      await run.client.close();
    });
    expect(left(run).items).toBe(0);
  },
);

it.each(['in the outage', 'just before it'] as const)(
  'a close lets an acknowledgement land with the write that came first, if both were made %s',
  async (when) => {
    const { run, faults, queue, message } = await holdingOne();
    run.wire.refuses = true;
    if (when === 'in the outage') {
      run.wire.breakAll();
      await run.runUntil(() => run.client.state === 'SUSPENDED', 100);
    } else faults.push({ message: run.wire.messages.request + 1, direction: 'request', kind: 'one way' });
    await run.perform(() => void Promise.allSettled([run.client.create('/result'), message.ack()]));
    await run.runFor(50);
    run.wire.breakAll();
    await run.runFor(500);
    await run.perform(() => queue.close());
    run.wire.refuses = false;
    await run.perform(() => run.client.close());
    expect([left(run).items, run.textAt('/result')]).toEqual([0, '']);
  },
);
