/** A message that kills its consumers lets the others pass. With `maxCrashes` it reaches the error path, and no other one does. */
import { expect, it } from 'vitest';
import { EventType, READ_ACL } from 'zookeeper-client-ts';
import { DistributedPriorityQueue, type OnMessageOptions, string } from 'zookeeper-recipes-ts';
import { type ClientWorld, FORGOTTEN_MS } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { consumerOf, drain, left, moreClients, newQueue, next, numbers } from '../../support/recipes/queue.fixture.ts';
import type { MessageFault } from '../../support/simulator/message-faults.ts';

const errorPath = '/errors';

/** Starts one consumer after the other. `poison` hangs, with all that runs beside it, until the session has expired. */
async function runUntilEmpty(run: ClientWorld, options: OnMessageOptions, itemsAtEnd = 0) {
  const finished: string[] = [];
  const errors: unknown[] = [];
  let crashes = 0;
  while (left(run).items > itemsAtEnd && crashes < 10) {
    const worker = newQueue(run.client, { errorPath });
    let hasCrashed = false;
    worker.queue.onMessage(async (value) => {
      hasCrashed ||= value === 'poison';
      await new Promise<void>((resolve) => run.client.clock.after(10, () => hasCrashed || resolve()));
      finished.push(value);
    }, options);
    await run.runUntil(() => hasCrashed || left(run).items === itemsAtEnd, 20_000);
    errors.push(...worker.errors);
    if (!hasCrashed) break;
    crashes++;
    run.wire.refuses = true;
    run.wire.breakAll();
    await run.perform(() => worker.queue.close({ timeoutMs: 0 }));
    await run.runFor(FORGOTTEN_MS);
    run.wire.refuses = false;
  }
  return { crashes, finished: finished.sort(), errors };
}

it.each([
  [{ maxCrashes: 1 }, 1],
  [{ maxCrashes: 3 }, 3],
  [{ maxCrashes: 3, prefetch: 8 }, 3],
  [{ maxCrashes: 2, concurrency: 8, maxAttempts: 1 }, 2],
  // The first crash does not tell which of the jobs has caused it.
  [{ maxCrashes: 1, concurrency: 8 }, 2],
])('with %o, the job that crashes is given up after %d crashes, and the others are done', async (options, crashes) => {
  const run = await connected();
  const { queue } = newQueue(run.other);
  await run.performElsewhere(() => Promise.all(['a', 'poison', 'b', 'c'].map((value) => queue.put(value))));
  const outcome = await runUntilEmpty(run, options);
  expect({ ...outcome, finished: [...new Set(outcome.finished)] }).toMatchObject({
    crashes,
    finished: ['a', 'b', 'c'],
    errors: [{ message: expect.stringContaining(`(${crashes} in all)`) }],
  });
  expect(left(run)).toEqual({ items: 0, locks: 0, errors: 1 });
  // Whoever consumes the error path counts anew.
  expect(run.textAt('/errors/queue-0000000000')).toMatch(/poison.$/);
});

it.each([{}, { prefetch: 8 }, { concurrency: 8 }])(
  'with %o, the others pass a message that crashes',
  async (options) => {
    const run = await connected();
    const { queue } = newQueue(run.other);
    await run.performElsewhere(() => Promise.all(['a', 'poison', 'b', 'c'].map((value) => queue.put(value))));
    const { crashes, finished, errors } = await runUntilEmpty(run, options, 1);
    expect([[...new Set(finished)], errors, left(run)]).toMatchObject([['a', 'b', 'c'], [], { items: 1, errors: 0 }]);
    expect(crashes).toBeLessThanOrEqual(4);
  },
);

it.each(['callback', 'serializer'])(
  'a message that crashes in the %s is found behind an urgent one at each start',
  async (where) => {
    const run = await connected();
    const queue = new DistributedPriorityQueue(run.other, '/queue', { serializer: string });
    await run.performElsewhere(() => Promise.all([queue.put('poison', 1), queue.put('good', 2)]));
    const got: string[] = [];
    for (const client of await moreClients(run, 4)) {
      await run.performElsewhere(() => queue.put('urgent', 0));
      const crashAt = (value, place) => {
        if (value === 'poison' && place === where) void client.zookeeper.close();
        return value;
      };
      const serializer = { ...string, deserialize: (data) => crashAt(string.deserialize(data), 'serializer') };
      const consuming = new DistributedPriorityQueue(client, '/queue', { serializer });
      client.on('state', () => void client.close({ timeoutMs: 0 }));
      consuming.on('error', () => undefined);
      consuming.onMessage((value) => got.push(crashAt(value, 'callback')));
      await run.runFor(500);
    }
    expect(got).toContain('good');
  },
);

it('a message that crashes waits longer each time, also in a fleet that has run for long', async () => {
  const run = await connected();
  const crashedAt: number[] = [];
  const { queue } = newQueue(run.other);
  const start = (client) =>
    newQueue(client).queue.onMessage(async (value) => {
      if (value !== 'poison') return;
      crashedAt.push(run.world.nowMs);
      await client.zookeeper.close();
    });
  for (const client of await moreClients(run, 12)) start(client);
  await run.performElsewhere(() =>
    Promise.all([...numbers(20), 'poison', ...numbers(20)].map((each) => queue.put(each))),
  );
  await run.runFor(100_000);
  expect(crashedAt.length).toBeLessThanOrEqual(9);
  expect(crashedAt.at(-1) - crashedAt.at(-2)).toBeGreaterThan(16_000);
  expect(left(run).items).toBe(1);
});

it.each([1, 8])(
  'with a prefetch of %i, healthy messages cost no write but lock and acknowledgement',
  async (prefetch) => {
    const run = await connected();
    const { queue } = newQueue(run.client);
    await run.perform(() => Promise.all(numbers(10).map((value) => queue.put(value))));
    const written: string[] = [];
    const onEvent = ({ type, path }) => void (type === EventType.NodeDataChanged && written.push(path));
    await run.performElsewhere(() => run.other.addWatch('/queue', onEvent, { recursive: true }));
    await run.perform(() => drain(consumerOf(queue, { prefetch }), 10));
    await run.runFor(100);
    expect([written, left(run).items]).toEqual([[], 0]);
  },
);

it('a consumer that may only read an item gets it, also a second time', async () => {
  const run = await connected();
  const { queue, errors } = newQueue(run.client);
  await run.perform(async () => {
    await queue.put('a');
    await run.client.setACL('/queue/queue-0000000000', READ_ACL);
  });
  const consumer = consumerOf(queue);
  await run.perform(async () => (await next(consumer)).held?.release());
  expect([await run.perform(() => drain(consumer, 1)), errors]).toEqual([['a'], []]);
});

it('a release, a failed attempt, an unused prefetch and a dropped connection are no crashes', async () => {
  const run = await connected();
  const { queue, errors } = newQueue(run.client, { errorPath });
  await run.perform(() => Promise.all([queue.put('a'), queue.put('b')]));
  const stored = run.textAt('/queue/queue-0000000001');
  const options = { maxCrashes: 1, maxAttempts: 9, retryPauseMs: 0 };
  const prefetching = consumerOf(queue, { ...options, prefetch: 2 });
  await run.perform(() => next(prefetching));
  await run.runFor(10);
  await run.perform(() => prefetching.return?.());
  expect(run.textAt('/queue/queue-0000000001')).toBe(stored);
  const consumer = consumerOf(queue, options);
  await run.perform(async () => (await next(consumer)).held?.release());
  await run.perform(async () => (await next(consumer)).requeue());
  const { held } = await run.perform(() => next(consumer));
  run.wire.breakAll();
  await run.runFor(50);
  await run.perform(() => held?.release());
  expect(await run.perform(() => drain(consumer, 2))).toEqual(['a', 'b']);
  expect([errors, left(run)]).toEqual([[], { items: 0, locks: 0, errors: 0 }]);
});

it('a lost reply is no crash, whichever it is', async () => {
  for (let lost = 1; lost <= 14; lost++) {
    const faults: MessageFault[] = [];
    const run = await connected({ faults });
    const { queue } = newQueue(run.other);
    await run.performElsewhere(() => Promise.all([queue.put('a'), queue.put('b')]));
    faults.push({ direction: 'reply', message: run.wire.messages.reply + lost, kind: 'cut before' });
    const outcome = await runUntilEmpty(run, { maxCrashes: 1 });
    expect({ lost, ...outcome }).toEqual({ lost, crashes: 0, finished: ['a', 'b'], errors: [] });
  }
});

it.each([
  [{ maxCrashes: 0 }, errorPath, /maxCrashes/],
  [{ maxCrashes: 1.5 }, errorPath, /maxCrashes/],
  [{ maxCrashes: 1, delivery: 'at-most-once' }, errorPath, /is for at-least-once/],
  [{ maxCrashes: 1 }, undefined, /has no errorPath/],
] as const)('refuses %o with the error path %s', async (options, errorPath, message) => {
  const { queue } = newQueue((await connected()).client, { errorPath });
  expect(() => queue.onMessage(() => undefined, options)).toThrow(message);
  expect(() => consumerOf(queue, options)).toThrow(message);
});
