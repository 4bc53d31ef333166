/** Every recipe that would like an operation of ZooKeeper 3.6, on servers that hang up at one. */
import { firstValueFrom } from 'rxjs';
import { describe, expect, it } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import {
  CuratorCache,
  DistributedPriorityQueue,
  InterProcessMutex,
  JobQueue,
  lockManager,
  shards,
  string,
} from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { startOldRelays } from '../../support/client/zookeeper-3.5.fixture.ts';
import { SILENT_LOGGER as logger } from '../../support/recipes/lease-holder.fixture.ts';
import { numbers } from '../../support/recipes/queue.fixture.ts';

const USES: Record<string, (client: CuratorFramework) => Promise<unknown>> = {
  'a stream': (client) => firstValueFrom(watch(client, '/').children$),
  'a cache': async (client) => {
    await using cache = await new CuratorCache(client, '/').start();
    expect(cache.get('/')).toBeDefined();
  },
  'a producer of jobs': async (client) => {
    await using jobs = new JobQueue(client, '/jobs');
    await jobs.add('a');
    expect(await jobs.counts()).toMatchObject({ waiting: 1 });
  },
  'a worker': async (client) => {
    await using jobs = new JobQueue(client, '/jobs');
    jobs.work(({ data }) => data);
    expect(await (await jobs.add('a', { delayMs: 20 })).result()).toBe('a');
  },
  "a consumer of Curator's queue": async (client) => {
    await using queue = new DistributedPriorityQueue(client, '/queue', { serializer: string, lockPath: '/taken' });
    await Promise.all(numbers(40).map((value) => queue.put(value, 1)));
    const got: string[] = [];
    queue.onMessage((value) => void got.push(value), { concurrency: 8 });
    await expect.poll(() => got).toHaveLength(40);
  },
  'many lock names': (client) =>
    Promise.all(numbers(20).map((name) => lockManager(client, '/locks').request(name, () => 1))),
  'many waiters for a mutex': (client) =>
    Promise.all(numbers(8).map(async () => (await new InterProcessMutex(client, '/mutex').acquire()).release())),
  shards: async (client) => {
    const owned = new Set<string>();
    await using _ = shards(client, '/shards', { keys: numbers(8) }, (key) => void owned.add(key));
    await expect.poll(() => owned.size, { timeout: 10_000 }).toBe(8);
  },
};

describe.each(Object.entries(USES))('%s', (_, use) => {
  it('costs no connection on ZooKeeper 3.5, and asks the server at most once', async () => {
    await using server = await TestingServer.start();
    await using relays = await startOldRelays(server.connectString);
    await using client = await connect(relays.connectString, { logger });
    const states: string[] = [];
    client.on('state', (state) => void states.push(state));
    await use(client);
    await client.sync('/');
    expect([states, await client.zookeeper.supportsPersistentWatches(), relays.refused]).toEqual([
      [],
      false,
      [['addWatch']],
    ]);
  });

  it.each(['lease', 'standard'] as const)(
    'opens no second session on our server, under the policy %s',
    async (policy) => {
      await using server = await TestingServer.start();
      await using client = await connect(server.connectString, { logger, connectionStateErrorPolicy: policy });
      await use(client);
      await using next = await connect(server.connectString, { logger });
      expect(next.sessionId).toBe(client.sessionId + 1n);
    },
  );
});

it.each([{}, { path: '/' }])(
  "the question about the server's version uses up no fault that a test has prepared for %j",
  async (where) => {
    await using server = await TestingServer.start();
    await using client = await connect(server.connectString, { logger, connectionStateErrorPolicy: 'standard' });
    server.next('checkExists', where).refuse('NO_AUTH');
    await firstValueFrom(watch(client, '/').children$);
    await expect(client.zookeeper.exists('/a')).rejects.toMatchObject({ code: 'NO_AUTH' });
  },
);
