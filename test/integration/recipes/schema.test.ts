/** Every recipe works in a client that allows nothing but what `recipeParentSchema` and `recipeSchema` admit. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type CuratorFramework, connect, recipeParentSchema, recipeSchema, SchemaSet } from 'zookeeper-client-ts';
import * as recipes from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { needs, orKeeper } from '../../support/keeper/keeper-switch.fixture.ts';
import { untilSignal } from '../../support/recipes/shard-owners.fixture.ts';

let server: TestingServer;
beforeAll(async () => {
  server = await orKeeper(TestingServer.start({ extendedTypesEnabled: true }));
});
afterAll(() => server.close());

const data = Buffer.from('job');
const nothing = () => undefined;

async function consumeOne(queue: Pick<recipes.DistributedQueue, 'consume' | 'backlog'>): Promise<void> {
  await queue.backlog();
  for await (const message of queue.consume()) return await message.ack();
}

const uses: Record<string, (client: CuratorFramework, path: string) => Promise<unknown>> = {
  mutex: (client, path) => new recipes.InterProcessMutex(client, path).using(nothing),
  semaphore: (client, path) => new recipes.InterProcessSemaphoreV2(client, path, 2).using(nothing),
  async readWriteLock(client, path) {
    const { readLock, writeLock } = new recipes.InterProcessReadWriteLock(client, path);
    await writeLock.using((owner) => readLock.using(nothing, { owner }));
  },
  async latch(client, path) {
    await using latch = new recipes.LeaderLatch(client, path).start();
    await latch.leadership();
  },
  oncePerPeriod: (client, path) =>
    new Promise((resolve, reject) => {
      client.on('error', reject);
      const stop = recipes.oncePerPeriod(client, path, 60_000, () => resolve(stop()));
    }),
  barrier: (client, path) => new recipes.DistributedBarrier(client, path).setBarrier(),
  async doubleBarrier(client, path) {
    const barrier = new recipes.DistributedDoubleBarrier(client, path, 1);
    await barrier.enter();
    await barrier.leave();
  },
  counter: (client, path) => new recipes.DistributedAtomicLong(client, path).increment(),
  async sharedCount(client, path) {
    await using count = await new recipes.SharedCount(client, path, 1).start();
    await count.update((value) => value + 1);
  },
  async queue(client, path) {
    await using queue = new recipes.DistributedQueue(client, path, { maxItems: 5 });
    await queue.put(data);
    await consumeOne(queue);
  },
  async idQueue(client, path) {
    await using queue = new recipes.DistributedIdQueue(client, path, { uniqueIds: true });
    await queue.put(data, 'a');
    await consumeOne(queue);
  },
  async delayQueue(client, path) {
    await using queue = new recipes.DistributedDelayQueue(client, path);
    await queue.reschedule(await queue.schedule(data, Date.now() + 60_000), Date.now());
    await consumeOne(queue);
  },
  async simpleQueue(client, path) {
    await using queue = new recipes.SimpleDistributedQueue(client, path);
    await queue.offer(data);
    await queue.take();
  },
  group: (client, path) => new recipes.GroupMember(client, path, 'a').start(),
  async shards(client, path) {
    await using instance = recipes.shards(client, path, { keys: ['a'], settleMs: 0 }, (_key, held) =>
      untilSignal(held),
    );
    await expect.poll(() => instance.ownedKeys.size).toBe(1);
  },
  cache: (client, path) => new recipes.TreeCache(client, path, { createPath: true }).start(),
  async ttlNode(client, path) {
    needs('TTL znodes');
    await using node = new recipes.PersistentTtlNode(client, path, { ttlMs: 60_000 }).start();
    await node.waitForInitialCreate();
    await expect.poll(() => client.getChildren(path)).toEqual(['touch']);
  },
  async discovery(client, path) {
    await using discovery = new recipes.ServiceDiscovery(client, path).start();
    await discovery.registerService(recipes.makeServiceInstance({ name: 'web', id: 'a', serviceType: 'STATIC' }));
    await discovery.startMaintenance({ name: 'web', id: 'a' });
    await discovery.serviceProvider('web').start();
  },
};

it.each(Object.entries(uses))('%s', async (name, use) => {
  const path = `/app/${name}`;
  const schemaSet = new SchemaSet([recipeParentSchema(path), recipeSchema(path)], { useDefaultSchema: false });
  await using client = await connect(server.connectString, { schemaSet });
  const errors: unknown[] = [];
  client.on('error', (error) => errors.push(error));
  await use(client, path);
  expect(errors).toEqual([]);
});
