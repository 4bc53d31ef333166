/** An acknowledgement that is resent after a lost connection, beside a sweep of the queue or a close of the client. */
import { expect, it } from 'vitest';
import type { QueueMessage } from 'zookeeper-recipes-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, left, newQueue, next } from '../../support/recipes/queue.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

const SWEEP_MS = 60_000;

/** Deletes the queue as a sweep does, and puts `new` under the first name. */
async function startAnew(run: ClientWorld) {
  const { queue } = newQueue(run.other);
  await run.performElsewhere(async () => {
    await run.other.delete('/queue', { children: true, quietly: true });
    await queue.put('new');
  });
  expect(run.childrenAt('/queue')).toEqual(['queue-0000000000']);
}

const settlements = {
  ack: (message: QueueMessage<string>) => message.ack(),
  reject: (message: QueueMessage<string>) => message.reject(),
};

it.each(['ack', 'reject'] as const)('the resent %s succeeds beside a new item of the same name', async (how) => {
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
  await startAnew(run);
  run.wire.refuses = false;
  expect(await run.perform(() => settled)).toBeUndefined();
  await run.runFor(1_000);
  expect([left(run).items, left(run).errors, errors]).toEqual([1, how === 'reject' ? 1 : 0, []]);
});

it('with keepPaths, a resent acknowledgement spares the next item, which another consumer holds', async () => {
  const faults: MessageFault[] = [];
  const run = await connected({ faults });
  const [{ queue }, { queue: others }] = [run.client, run.other].map((each) => newQueue(each, { keepPaths: true }));
  await run.perform(() => queue.put('old'));
  const message = await run.perform(() => next(consumerOf(queue)));
  // The outage spans the server's first sweep.
  await run.runFor(SWEEP_MS - 500);
  faults.push({ message: run.wire.messages.reply + 1, direction: 'reply', kind: 'cut before' });
  run.wire.refuses = true;
  const [settled] = await run.perform(() => [message.ack()]);
  await run.runUntil(() => left(run).items === 0, 1_000);
  await run.runFor(1_000);
  await run.performElsewhere(() => others.put('new'));
  await run.performElsewhere(() => next(consumerOf(others)));
  run.wire.refuses = false;
  await run.perform(() => settled);
  expect(left(run)).toMatchObject({ items: 1, locks: 1 });
});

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
