/** Running consumers create swept folders again, which Java's queues do only at their start. */
import { describe, expect, it } from 'vitest';
import { OPEN_ACL, Permission } from 'zookeeper-client-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, moreClients, newQueue, next, numbers } from '../../support/recipes/queue.fixture.ts';

const SWEEP_MS = 61_000;
const FOLDERS = ['/queue', '/queue-locks'];

const czxidsOf = (run: ClientWorld) => {
  const { tree } = run.server.database;
  return FOLDERS.map((path) => tree.find(path)).map((node) => node && tree.czxid(node));
};

/** A stored queue may have containers. */
async function withContainers(seed?: number): Promise<ClientWorld> {
  const run = await connected({ seed });
  await run.performElsewhere(() => Promise.all(FOLDERS.map((path) => run.other.createContainers(path))));
  return run;
}

/** After this, the consumers have competed for some items, and the queue is empty. */
async function use(run: ClientWorld, keepPaths?: boolean): Promise<void> {
  const { queue } = newQueue(run.other, { keepPaths });
  await run.performElsewhere(() => Promise.all(numbers(15).map((value) => queue.put(value))).then(() => queue.close()));
  await run.runUntil(() => run.childrenAt('/queue').length === 0, 10_000);
}

async function expectRestored(run: ClientWorld, cause: () => Promise<void>): Promise<void> {
  const before = czxidsOf(run);
  await cause();
  expect(czxidsOf(run).map((czxid, at) => czxid > before[at])).toEqual([true, true]);
}

describe.each(['LATEST', 'ZOOKEEPER_3_5'] as const)('with the compatibility %s', (servers) => {
  async function startConsumers(run: ClientWorld, count: number, keepPaths?: boolean) {
    const queues = (await moreClients(run, count, servers)).map((client) => newQueue(client, { keepPaths }));
    await run.perform(() => queues.map(({ queue }) => queue.onMessage(() => undefined)));
    return async () => {
      await run.perform(() => Promise.all(queues.map(({ queue }) => queue.close())));
      expect(queues.flatMap(({ errors }) => errors)).toEqual([]);
    };
  }

  it.each([1, 3])('%i consumers make both containers persistent after their last sweep', async (count) => {
    const run = await withContainers();
    const close = await startConsumers(run, count);
    await use(run);
    await expectRestored(run, () => run.runFor(SWEEP_MS));
    const restored = czxidsOf(run);
    await use(run);
    await close();
    await run.runFor(SWEEP_MS);
    expect(czxidsOf(run)).toEqual(restored);
  });

  it.each([1, 3])('%i consumers restore a temporary queue after each sweep, and leave nothing', async (count) => {
    const run = await connected();
    const close = await startConsumers(run, count, false);
    for (let sweep = 0; sweep < 2; sweep++) {
      await use(run, false);
      await expectRestored(run, () => run.runFor(SWEEP_MS));
    }
    await close();
    await run.runFor(SWEEP_MS);
    expect(czxidsOf(run)).toEqual([undefined, undefined]);
  });

  it('a recursive delete ends beside a fleet, which then restores the folders', async () => {
    const run = await withContainers();
    const close = await startConsumers(run, 10);
    await use(run);
    await expectRestored(run, async () => {
      for (const path of FOLDERS) await run.performElsewhere(() => run.other.delete(path, { children: true }));
      await run.runFor(600);
    });
    await close();
  });
});

it('a consumer waits half a second before it creates a folder once more', async () => {
  const run = await withContainers();
  await run.perform(() => void newQueue(run.client).queue.onMessage(() => undefined));
  await use(run);
  const returnsWithin = async (ms: number) => {
    await run.performElsewhere(() => run.other.delete('/queue-locks', { quietly: true }));
    await run.runFor(ms);
    return czxidsOf(run)[1] !== undefined;
  };
  expect([await returnsWithin(100), await returnsWithin(200), await returnsWithin(300)]).toEqual([true, false, true]);
});

it('a consumer restores what was swept while it had no session', async () => {
  const run = await withContainers();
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

it('a consumer restores what was deleted in a short outage', async () => {
  const run = await connected();
  await run.perform(() => void newQueue(run.client).queue.onMessage(() => undefined));
  await use(run);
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
  await run.perform(() => run.client.createContainers('/queue'));
  const { queue } = newQueue(run.client);
  await run.perform(() => queue.put('a long job').then(() => next(consumerOf(queue, { delivery: 'at-most-once' }))));
  const [before] = czxidsOf(run);
  await run.runFor(SWEEP_MS);
  const [after, locks] = czxidsOf(run);
  expect([after > before, locks]).toEqual([true, undefined]);
});

const NO_CREATE = OPEN_ACL.map(({ id }) => ({ id, perms: Permission.ALL & ~Permission.CREATE }));

it('competing consumers that may not create the folders go on when somebody else does', async () => {
  const run = await withContainers(4);
  const got: string[] = [];
  const queues = (await moreClients(run, 3)).map((client) => newQueue(client));
  await run.perform(() => queues.map(({ queue }) => queue.onMessage((value) => got.push(value))));
  await use(run);
  await use(run);
  await run.performElsewhere(() => run.other.setACL('/', NO_CREATE));
  await run.runFor(SWEEP_MS);
  expect(czxidsOf(run)).toEqual([undefined, undefined]);
  await run.performElsewhere(() => run.other.setACL('/', OPEN_ACL));
  await use(run);
  expect([got.length, queues.flatMap(({ errors }) => errors)]).toEqual([45, []]);
});

it('a consumer that may not create the queue at its start reports that once, and waits for it', async () => {
  const run = await connected();
  await run.performElsewhere(() => run.other.setACL('/', NO_CREATE));
  const { queue, errors } = newQueue(run.client);
  const got: string[] = [];
  await run.perform(() => void queue.onMessage((value) => got.push(value)));
  await run.runFor(SWEEP_MS);
  await run.performElsewhere(() => run.other.setACL('/', OPEN_ACL));
  await use(run);
  expect([got.length, errors]).toMatchObject([15, [{ code: 'NO_AUTH' }]]);
});
