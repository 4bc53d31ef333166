/** Running consumers create the queue's folders again, which Java's queues do only at their start. */
import { describe, expect, it, vi } from 'vitest';
import { OPEN_ACL, Permission, type ZookeeperCompatibility } from 'zookeeper-client-ts';
import { DistributedDelayQueue, string } from 'zookeeper-recipes-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, moreClients, newQueue, next, numbers } from '../../support/recipes/queue.fixture.ts';

const SWEEP_MS = 61_000;
const FOLDERS = ['/queue', '/queue-locks'];

const czxidsOf = (run: ClientWorld) => {
  const { tree } = run.server.database;
  return FOLDERS.map((path) => tree.find(path)).map((node) => node && tree.czxid(node));
};

/** After this, the consumers have competed for some items, and the queue is empty. */
async function use(run: ClientWorld, items = 15): Promise<void> {
  const { queue } = newQueue(run.other);
  await run.performElsewhere(() =>
    Promise.all(numbers(items).map((value) => queue.put(value))).then(() => queue.close()),
  );
  await run.runUntil(() => run.childrenAt('/queue').length === 0, 10_000);
}

async function expectRestored(run: ClientWorld, cause: () => Promise<void>): Promise<void> {
  const before = czxidsOf(run);
  await cause();
  expect(czxidsOf(run).map((czxid, at) => czxid > before[at])).toEqual([true, true]);
}

/** Its consumers have all competed, and have seen a sweep since. `takeOne` returns who has taken one more item. */
async function restedFleet(run: ClientWorld, count: number, servers?: ZookeeperCompatibility) {
  const clients = await moreClients(run, count, servers);
  let taker = -1;
  await run.perform(() => clients.map((client, at) => newQueue(client).queue.onMessage(() => (taker = at))));
  await use(run);
  await run.runFor(SWEEP_MS);
  return { clients, takeOne: () => use(run, 1).then(() => taker) };
}

describe.each(['LATEST', 'ZOOKEEPER_3_5'] as const)('with the compatibility %s', (servers) => {
  it.each([1, 3])("%i consumers restore both folders after each sweep, and leave only the queue's", async (count) => {
    const run = await connected();
    const queues = (await moreClients(run, count, servers)).map((client) => newQueue(client));
    await run.perform(() => queues.map(({ queue }) => queue.onMessage(() => undefined)));
    for (let sweep = 0; sweep < 2; sweep++) {
      await use(run);
      await expectRestored(run, () => run.runFor(SWEEP_MS));
    }
    const [restored] = czxidsOf(run);
    await run.perform(() => Promise.all(queues.map(({ queue }) => queue.close())));
    await run.runFor(SWEEP_MS);
    expect([czxidsOf(run), queues.flatMap(({ errors }) => errors)]).toEqual([[restored, undefined], []]);
  });

  it('the others step in if the consumer that took the last item has ended', async () => {
    const run = await connected();
    const { clients, takeOne } = await restedFleet(run, 3, servers);
    const taker = await takeOne();
    await run.perform(() => clients[taker].close());
    await expectRestored(run, () => run.runFor(SWEEP_MS));
  });
});

it('a sweep costs a fleet only the two requests of the consumer that took the last item', async () => {
  const run = await connected({ seed: 4 });
  const { clients, takeOne } = await restedFleet(run, 10);
  const taker = await takeOne();
  const spies = clients.map((client) => [vi.spyOn(client, 'createContainers'), vi.spyOn(client, 'checkExists')]);
  await expectRestored(run, () => run.runFor(SWEEP_MS));
  const calls = spies.map((ofClient) => ofClient.map(({ mock }) => mock.calls.length));
  expect(calls).toEqual(clients.map((_, at) => [at === taker ? 2 : 0, 0]));
});

it('a fleet pauses longer each time a folder vanishes without an item, so that a recursive delete ends', async () => {
  const run = await connected();
  await restedFleet(run, 10);
  const exists = () => czxidsOf(run)[1] !== undefined;
  const returnsBetween = async (fromMs: number, toMs: number) => {
    await run.performElsewhere(() => run.other.delete('/queue-locks'));
    await run.runFor(fromMs);
    const wasEarly = fromMs > 0 && exists();
    await run.runFor(toMs - fromMs);
    return !wasEarly && exists();
  };
  await use(run);
  const returns = [
    await returnsBetween(0, 100),
    await returnsBetween(3_900, 8_100),
    await returnsBetween(63_000, 129_000),
  ];
  expect(returns).toEqual([true, true, true]);
});

it('an item that waits for its time does not keep the pause short', async () => {
  const run = await connected();
  const clients = await moreClients(run, 3);
  const queues = clients.map((client) => new DistributedDelayQueue(client, '/queue', { serializer: string }));
  await run.perform(() => queues.map((queue) => queue.onMessage(() => undefined)));
  await run.perform(() => Promise.all(numbers(15).map((value) => queues[0].put(value, 0))));
  await run.perform(() => queues[0].put('later', new Date('2100-01-01')));
  await run.runFor(2_000);
  const returns = async () => {
    await run.performElsewhere(() => run.other.delete('/queue-locks'));
    await run.runFor(1_000);
    return czxidsOf(run)[1] !== undefined;
  };
  expect([await returns(), await returns()]).toEqual([true, false]);
});

it('after an item, the others step in as soon as before', async () => {
  const run = await connected();
  const { clients, takeOne } = await restedFleet(run, 3);
  const taker = await takeOne();
  await run.perform(() => clients[taker].close());
  await run.performElsewhere(() => run.other.delete('/queue-locks'));
  await run.runFor(600);
  expect(czxidsOf(run)[1]).toBeDefined();
});

it('a consumer watches no folder before its first item, nor if it ends within a second of that', async () => {
  const run = await connected();
  const checkExists = vi.spyOn(run.client, 'checkExists');
  const { queue } = newQueue(run.client);
  const consumer = await run.perform(() => queue.onMessage(() => undefined));
  await run.runFor(SWEEP_MS);
  await use(run);
  await run.perform(() => consumer.close());
  await run.runFor(SWEEP_MS);
  expect([checkExists.mock.calls, czxidsOf(run)]).toEqual([[], [undefined, undefined]]);
});

it('a consumer restores what was swept while it had no session', async () => {
  const run = await connected();
  await run.perform(() => void newQueue(run.client).queue.onMessage(() => undefined));
  await use(run);
  await run.runFor(1_500);
  await expectRestored(run, async () => {
    run.wire.refuses = true;
    run.wire.breakAll();
    await run.runFor(SWEEP_MS);
    expect(czxidsOf(run)).toEqual([undefined, undefined]);
    run.wire.refuses = false;
    await run.runFor(5_000);
  });
});

it('a consumer steps in soon after an outage, which may have hidden an item and a sweep', async () => {
  const run = await connected();
  await run.perform(() => void newQueue(run.client).queue.onMessage(() => undefined));
  await use(run);
  await run.runFor(SWEEP_MS);
  run.wire.refuses = true;
  run.wire.breakAll();
  await run.performElsewhere(() => run.other.delete('/queue-locks'));
  run.wire.refuses = false;
  await run.runUntil(() => run.client.connected, 5_000);
  await run.runFor(2_000);
  expect(czxidsOf(run)[1]).toBeDefined();
});

it('a consumer without locks restores the queue while its program works, and makes no folder for locks', async () => {
  const run = await connected();
  const { queue } = newQueue(run.client);
  await run.perform(() => queue.put('a long job').then(() => next(consumerOf(queue, { delivery: 'at-most-once' }))));
  const [before] = czxidsOf(run);
  await run.runFor(SWEEP_MS);
  const [after, locks] = czxidsOf(run);
  expect([after > before, locks]).toEqual([true, undefined]);
});

it('competing consumers that may not create the folders go on when somebody else does', async () => {
  const run = await connected({ seed: 4 });
  const got: string[] = [];
  const queues = (await moreClients(run, 3)).map((client) => newQueue(client));
  await run.perform(() => queues.map(({ queue }) => queue.onMessage((value) => got.push(value))));
  await use(run);
  await use(run);
  const closed = OPEN_ACL.map(({ id }) => ({ id, perms: Permission.ALL & ~Permission.CREATE }));
  await run.performElsewhere(() => run.other.setACL('/', closed));
  await run.runFor(SWEEP_MS);
  expect(czxidsOf(run)).toEqual([undefined, undefined]);
  await run.performElsewhere(() => run.other.setACL('/', OPEN_ACL));
  await use(run);
  expect([got.length, queues.flatMap(({ errors }) => errors)]).toEqual([45, []]);
});
