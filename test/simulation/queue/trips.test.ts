/** What a put and a delivery can do without: lists, serial reads, and a new bound client. */
import { describe, expect, it, vi } from 'vitest';
import { OPEN_ACL, Permission, type RequestMessage } from 'zookeeper-client-ts';
import { DistributedDelayQueue, SimpleDistributedQueue, string } from 'zookeeper-recipes-ts';
import { encodeItems } from '../../../recipes/src/queue/item/item-format.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { messagesOf, moreClients, newQueue, numbers } from '../../support/recipes/queue.fixture.ts';

/** @returns the consumer's requests for each item, with the values that it got */
async function trickle(count: number, options = {}) {
  const run = await connected(options);
  const [{ queue, errors }, { queue: producer }] = [newQueue(run.client), newQueue(run.other)];
  const got: string[] = [];
  await run.perform(() => void queue.onMessage((value) => got.push(value)));
  const requests = messagesOf<RequestMessage>('tracing:zookeeper:request:asyncEnd');
  const each: string[][] = [];
  for (const value of numbers(count)) {
    await run.performElsewhere(() => producer.put(value));
    await run.runFor(100);
    const own = requests.splice(0).filter(({ sessionId }) => sessionId === run.client.sessionId);
    each.push(own.map(({ operation }) => operation));
  }
  await run.perform(() => queue.close());
  expect([got, errors]).toEqual([numbers(count), []]);
  return each;
}

/** No persistent watch reports this item. */
async function putHidden(run, prefix: string) {
  const acl = OPEN_ACL.map(({ id }) => ({ id, perms: Permission.ALL & ~Permission.READ }));
  const options = { mode: 'PERSISTENT_SEQUENTIAL', data: encodeItems([Buffer.from('hidden')]), acl } as const;
  const path = await run.performElsewhere(() => run.other.create(prefix, options));
  await run.performElsewhere(() => run.other.setACL(path, OPEN_ACL));
}

it('an item costs its lock with two reads, and its acknowledgement', async () => {
  expect((await trickle(20)).slice(5)).toEqual(Array(15).fill(['multi', 'getData', 'getData', 'multi']));
});

describe.each([
  ['a lone consumer', 1],
  ['competing consumers', 3],
])('%s, with an item that was not readable at its put', (_, count) => {
  it.each([
    ['at once', 0],
    ['after a quiet minute', 60_000],
  ])('%s: it is delivered, and then nothing is sent', async (_, quietMs) => {
    const run = await connected();
    const { queue: producer } = newQueue(run.other);
    const clients = await moreClients(run, count);
    const got: string[] = [];
    for (const client of clients) newQueue(client).queue.onMessage((value) => got.push(value));
    await run.runFor(100);
    for (const value of numbers(8)) {
      await run.performElsewhere(() => producer.put(value));
      await run.runFor(100);
    }
    await run.runFor(quietMs);
    await putHidden(run, `${producer.path}/queue-`);
    await run.runFor(11_000);
    expect(got).toEqual([...numbers(8), 'hidden']);
    await run.runFor(11_000);
    const requests = messagesOf<RequestMessage>('tracing:zookeeper:request:asyncEnd');
    await run.runFor(30_000);
    expect(requests.filter(({ sessionId }) => sessionId !== run.other.sessionId)).toEqual([]);
  });
});

it('the consumer of a long delay queue gets an item that was not readable at its put', async () => {
  const run = await connected();
  const queue = new DistributedDelayQueue(run.client, '/later', { serializer: string });
  const tomorrow = new Date(run.client.clock.wallTime() + 86_400_000);
  await run.perform(() => Promise.all(numbers(40).map((value) => queue.put(value, tomorrow))));
  const got: string[] = [];
  await run.perform(() => void queue.onMessage((value) => got.push(value)));
  await run.runFor(60_000);
  await putHidden(run, '/later/queue-|00000001|');
  await run.runFor(11_000);
  expect(got).toEqual(['hidden']);
});

it('each poll of an empty simple queue answers at once', async () => {
  const run = await connected();
  const queue = new SimpleDistributedQueue(run.client, '/simple');
  const startedAt = run.world.nowMs;
  for (let count = 0; count < 10; count++) expect(await run.perform(() => queue.poll())).toBeUndefined();
  expect(run.world.nowMs - startedAt).toBeLessThan(500);
});

it('a queue that is used once sets no persistent watch', async () => {
  expect((await trickle(1)).flat()).not.toContain('addWatch');
});

it('ZooKeeper 3.5 is still listed', async () => {
  expect((await trickle(20, { zookeeperCompatibility: 'ZOOKEEPER_3_5' })).at(-1)).toContain('getChildren2');
});

it('a client that has competitors still locks and reads an item in one trip', async () => {
  /** The simulated time that so many clients need for a backlog. */
  async function drainMs(count: number) {
    const run = await connected();
    const { queue } = newQueue(run.client);
    await run.perform(() => Promise.all(numbers(600).map((value) => queue.put(value))));
    const times: number[] = [];
    for (const client of await moreClients(run, count))
      newQueue(client).queue.onMessage(() => void times.push(run.world.nowMs));
    await run.runUntil(() => times.length === 600, 60_000);
    return times[599] - times[200];
  }
  expect((await drainMs(4)) / (await drainMs(1))).toBeLessThan(1.15);
});

it('the puts of a session bind one client, which is given up with their mark', async () => {
  const run = await connected();
  const { queue } = newQueue(run.client);
  const withSession = vi.spyOn(run.client, 'withSession');
  const ends = () => withSession.mock.settledResults.map(({ type }) => type);
  for (const value of numbers(5)) await run.perform(() => queue.put(value));
  expect(ends()).toEqual(['incomplete']);
  await run.runFor(70_000);
  expect(ends()).toEqual(['fulfilled']);
  await run.perform(() => queue.put('later'));
  await run.perform(() => queue.close());
  expect(ends()).toEqual(['fulfilled', 'fulfilled']);
});
