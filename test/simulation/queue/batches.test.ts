/** A batch of prefetched items shares its requests, and each of its locks stays as safe as a single one. */
// @module-tag long
import { expect, it } from 'vitest';
import { CuratorFramework, type RequestMessage, RetryNTimes } from 'zookeeper-client-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, left, messagesOf, newQueue, next, numbers } from '../../support/recipes/queue.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

type Builder = ReturnType<typeof CuratorFramework.builder>;
const countRequests = () => messagesOf<RequestMessage>('tracing:zookeeper:request:asyncEnd');
/** Real compression would run outside the simulation. */
const reverse = (_path: string, data: Uint8Array) => Buffer.from(data).reverse();
const joined = (requests: RequestMessage[]) => requests.filter(({ operation }) => operation === 'multiRead').length;

/** Puts the values and consumes them with instant jobs, on a client of its own. */
async function consumeAll(values: string[], configure: (builder: Builder) => Builder = (builder) => builder) {
  const run = await connected();
  const client = configure(CuratorFramework.builder())
    .connectString('s1:2181')
    .retryPolicy(new RetryNTimes(0, 0))
    .ensembleTracker(false)
    .ports(run.world.spawn('worker', { usesPromises: true }).clientPorts)
    .build();
  await run.perform(() => client.start().blockUntilConnected());
  const { queue, errors } = newQueue(client);
  await run.perform(() => Promise.all(values.map((value) => queue.put(value))));
  const requests = countRequests();
  const got: string[] = [];
  queue.onMessage((value) => got.push(value), { concurrency: 20 });
  await run.runUntil(() => got.length === values.length, 20_000);
  await run.perform(() => queue.close());
  expect([errors, client.state]).toEqual([[], 'CONNECTED']);
  expect(got).toEqual(values);
  return requests;
}

it.each<[string, (builder: Builder) => Builder]>([
  ['by default', (builder) => builder],
  ['in a namespace', (builder) => builder.namespace('app')],
  [
    'with compression',
    (builder) => builder.compressionProvider({ compress: reverse, decompress: reverse }).enableCompression(),
  ],
])('instant jobs need less than half a request each, %s', async (_, configure) => {
  expect((await consumeAll(numbers(600), configure)).length / 600).toBeLessThan(0.5);
});

it('a server that may be ZooKeeper 3.5 gets no multiRead', async () => {
  expect(joined(await consumeAll(numbers(200), (builder) => builder.zookeeperCompatibility('ZOOKEEPER_3_5')))).toBe(0);
});

it('large items that follow small ones are delivered, and only one reply is too large', async () => {
  const values = numbers(200).map((value, index) => (index < 140 ? value : value.padEnd(100_000, 'x')));
  const requests = await consumeAll(values);
  expect(requests.filter(({ operation, error }) => operation === 'multiRead' && error !== undefined)).toHaveLength(1);
});

/** Acknowledges instant jobs until batches share a read. The messages of the next batch are returned unsettled. */
async function holdBatch(run: ClientWorld) {
  const { queue } = newQueue(run.client);
  await run.perform(() => Promise.all(numbers(80).map((value) => queue.put(value))));
  const requests = countRequests();
  const consumer = consumerOf(queue, { prefetch: 4 });
  for (;;) {
    const messages = await run.perform(() => Promise.all(numbers(4).map(() => next(consumer))));
    if (joined(requests) > 0) return messages;
    await run.perform(() => Promise.all(messages.map(({ ack }) => ack())));
  }
}

it.each([
  ['deleted before it is watched', 0, false],
  ['replaced before it is watched', 0, true],
  ['deleted later', 100, false],
])('a lock of a batch ends when it is %s', async (_, afterMs, isReplaced) => {
  const run = await connected();
  const messages = await holdBatch(run);
  const { op } = run.other;
  const path = `${messages[2]?.held?.path}`;
  await run.runFor(afterMs);
  await run.performElsewhere(() => run.other.transaction([op.delete(path), ...(isReplaced ? [op.create(path)] : [])]));
  await run.runFor(50);
  expect(messages.map(({ held }) => held?.signal.reason?.reason)).toEqual([
    undefined,
    undefined,
    'NODE_DELETED',
    undefined,
  ]);
  await expect(run.perform(async () => messages[2]?.ack())).rejects.toMatchObject({ code: 'OWNERSHIP_LOST' });
});

it.each(['request', 'reply'] as const)('each job runs once and in order, whichever %s is lost', async (direction) => {
  for (let lost = 30; lost < 90; lost++) {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    const { queue, errors } = newQueue(run.client);
    await run.perform(() => Promise.all(numbers(100).map((value) => queue.put(value))));
    faults.push({ direction, message: run.wire.messages[direction] + lost, kind: 'cut before' });
    const got: string[] = [];
    queue.onMessage((value) => got.push(value), { concurrency: 4 });
    await run.runUntil(() => left(run).items === 0, 10_000);
    expect({ lost, got, errors, locks: left(run).locks }).toEqual({ lost, got: numbers(100), errors: [], locks: 0 });
  }
});
