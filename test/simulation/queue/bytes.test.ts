/** The bound of a queue in bytes, and that of one item. */

import { describe, expect, it } from 'vitest';
import { type CuratorFramework, OPEN_ACL, Permission, type RequestMessage } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import {
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedPriorityQueue,
  DistributedQueue,
  QueueFullError,
  SimpleDistributedQueue,
  string,
} from 'zookeeper-recipes-ts';
import type { ClientWorld } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import {
  consumerOf,
  left,
  messagesOf,
  moreClients,
  newQueue,
  next,
  numbers,
} from '../../support/recipes/queue.fixture.ts';

const maxBacklogBytes = 1_000_000;
const OPTIONS = { serializer: string, maxBacklogBytes };
const text = (bytes: number) => 'x'.repeat(bytes);
const bytesIn = (run: ClientWorld) =>
  run.childrenAt('/queue').reduce((sum, name) => sum + (run.textAt(`/queue/${name}`)?.length ?? 0) + 100, 0);
const isStored = (putting: Promise<unknown>) =>
  putting.then(
    () => true,
    (error) => (error instanceof QueueFullError ? false : Promise.reject(error)),
  );

const PUTS: Record<string, (client: CuratorFramework, value: string) => Promise<unknown>> = {
  put: (client, value) => new DistributedQueue(client, '/queue', OPTIONS).put(value),
  'put with maxItems': (client, value) =>
    new DistributedQueue(client, '/queue', { ...OPTIONS, maxItems: 900 }).put(value),
  'put with a priority': (client, value) => new DistributedPriorityQueue(client, '/queue', OPTIONS).put(value, 1),
  'put with an id': (client, value) =>
    new DistributedIdQueue(client, '/queue', { ...OPTIONS, uniqueIds: true }).put(
      value,
      `${internalsOf(client).random()}`,
    ),
  schedule: (client, value) => new DistributedDelayQueue(client, '/queue', OPTIONS).schedule(value, 4e12),
  offer: (client, value) => new SimpleDistributedQueue(client, '/queue', { maxBacklogBytes }).offer(Buffer.from(value)),
};

describe('a full queue', () => {
  it.each(Object.entries(PUTS))('refuses %s, also of a new producer, until there is room', async (_, put) => {
    const run = await connected();
    const value = text(19_800);
    const stored = await run.perform(() => Promise.all(numbers(60).map(() => isStored(put(run.client, value)))));
    expect([stored.filter(Boolean).length, left(run).items]).toEqual([50, 50]);
    await expect(run.performElsewhere(() => put(run.other, value))).rejects.toThrow('or raise maxBacklogBytes');
    await run.perform(() => run.client.delete(`/queue/${run.childrenAt('/queue')[0]}`));
    expect(await run.performElsewhere(() => isStored(put(run.other, value)))).toBe(true);
  });

  it.each([2_000, 70_000])('is exceeded by one item of %i bytes for each producer at most', async (bytes) => {
    const run = await connected();
    const queues = (await moreClients(run, 12)).map((client) => newQueue(client, OPTIONS).queue);
    await run.perform(() =>
      Promise.all(
        queues.map(async (queue) => {
          while (await isStored(queue.put(text(bytes))));
        }),
      ),
    );
    expect(bytesIn(run)).toBeGreaterThan(maxBacklogBytes - 12 * (bytes + 110));
    expect(bytesIn(run)).toBeLessThan(maxBacklogBytes + 12 * (bytes + 110));
  });

  it('refuses a producer of small items, whose last look was before another one filled it', async () => {
    const run = await connected();
    const [small, large] = [run.client, run.other].map((client) => newQueue(client, OPTIONS).queue);
    await run.perform(() => small.put('first'));
    while (await run.performElsewhere(() => isStored(large.put(text(90_000)))));
    while (await run.perform(() => isStored(small.put(text(2_000)))));
    expect(bytesIn(run)).toBeLessThan(1.13 * maxBacklogBytes);
  });

  it.each(['at-least-once', 'at-most-once'] as const)(
    'that is stored keeps all, and takes requeues, %s',
    async (delivery) => {
      const run = await connected();
      const unbounded = newQueue(run.other, { maxBacklogBytes: Number.POSITIVE_INFINITY }).queue;
      await run.performElsewhere(() => Promise.all(numbers(20).map(() => unbounded.put(text(100_000)))));
      const { queue } = newQueue(run.client, OPTIONS);
      await run.perform(async () => (await next(consumerOf(queue, { delivery }))).requeue());
      await run.perform(() => queue.close());
      expect([left(run).items, await run.perform(() => isStored(PUTS.put(run.client, 'x')))]).toEqual([20, false]);
    },
  );

  it('lets the puts of its own callbacks pass, so that they can make room', async () => {
    const run = await connected();
    const { queue, errors } = newQueue(run.client, OPTIONS);
    while (await run.perform(() => isStored(queue.put(text(90_000)))));
    const followUps = newQueue(run.client, OPTIONS).queue;
    queue.onMessage((value) => value.length === 90_000 && followUps.put(text(89_000)));
    await run.runFor(900);
    expect([run.childrenAt('/queue'), errors]).toEqual([[], []]);
  });

  it('lets a loop put, up to half as much again', async () => {
    const run = await connected();
    const { queue } = newQueue(run.client, OPTIONS);
    await run.perform(() => queue.put('first'));
    await run.perform(() => next(consumerOf(queue)));
    while (await run.perform(() => isStored(queue.put(text(90_000)))));
    expect(run.childrenAt('/queue')).toHaveLength(1 + 16);
  });

  it('does not count unreadable items', async () => {
    const run = await connected();
    const junk = { mode: 'PERSISTENT_SEQUENTIAL', data: text(400_000), parents: true } as const;
    await run.perform(() => Promise.all(numbers(3).map(() => run.client.create('/queue/queue-', junk))));
    const { queue } = newQueue(run.client, OPTIONS);
    await run.perform(() => void queue.onMessage(() => undefined));
    await run.runFor(1_000);
    expect(await run.perform(() => isStored(queue.put('x')))).toBe(true);
  });
});

it('by default a queue takes 64 MiB', { tags: ['long'] }, async () => {
  const run = await connected();
  const { queue } = newQueue(run.client);
  while (await run.perform(() => isStored(queue.put(text(1_000_000)))));
  expect(left(run).items).toBe(67);
});

it('a producer needs no right to read the queue', async () => {
  const run = await connected();
  await run.perform(async () => {
    await PUTS.put(run.client, 'first');
    await run.client.setACL('/queue', [{ ...OPEN_ACL[0], perms: Permission.CREATE }]);
  });
  await run.performElsewhere(() => PUTS.put(run.other, 'second'));
  expect(left(run).items).toBe(2);
});

it('the bound costs 500 objects with a small put each one stat', async () => {
  const run = await connected();
  await run.performElsewhere(() => newQueue(run.other).queue.put('first'));
  const requests = messagesOf<RequestMessage>('tracing:zookeeper:request:asyncEnd');
  for (const value of numbers(500)) await run.perform(() => newQueue(run.client).queue.put(value));
  expect(requests.filter(({ operation }) => /^(exists|getChildren)/.test(operation))).toHaveLength(1);
});

describe.each(['at-least-once', 'at-most-once'] as const)('the largest item, %s', (delivery) => {
  it.each(['requeue', 'reject'] as const)('allows a %s, by a consumer with a long errorPath', async (verdict) => {
    const run = await connected();
    const id = `a_${text(300)}`;
    const producer = new DistributedIdQueue(run.other, '/queue', { serializer: string });
    let [fits, tooLarge] = [1_040_000, 1_050_000];
    const put = (bytes: number) => run.performElsewhere(() => producer.put(text(bytes), id));
    while (tooLarge - fits > 1) {
      const bytes = (fits + tooLarge) >> 1;
      if (
        await put(bytes).then(
          () => true,
          () => false,
        )
      )
        fits = bytes;
      else tooLarge = bytes;
    }
    await expect(put(tooLarge)).rejects.toThrow('store the data elsewhere');
    await run.performElsewhere(() => producer.destroy());
    await put(fits);
    const errorPath = `/${text(250)}`;
    const queue = new DistributedIdQueue(run.client, '/queue', { serializer: string, errorPath });
    await run.perform(async () => (await next(consumerOf(queue, { delivery, maxAttempts: 3 })))[verdict]());
    expect([left(run).items, run.childrenAt(errorPath).length]).toEqual(verdict === 'requeue' ? [1, 0] : [0, 1]);
  });
});
