/** Neither a program nor a recipe grows a session beyond the end that Apache's servers can read. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { z } from 'zod';
import { type ConnectOptions, CREATOR_ALL_ACL, CreateMode, type CuratorFramework } from 'zookeeper-client-ts';
import * as recipes from 'zookeeper-recipes-ts';
import { dropLeases } from '../../support/simulator/without-leases.ts';
import { Stage } from '../grace/stage.fixture.ts';

/** Twice the default of `jute.maxbuffer`. */
const APACHE_BYTES_MAX = 2 * 0xfffff;
const long = (name: unknown, length = 100_000) => `/${name}`.padEnd(length, '-');
const range = (length: number) => [...Array(length).keys()];
const forEver = (_: unknown, { signal }: { signal: AbortSignal }) =>
  new Promise((resolve) => signal.addEventListener('abort', resolve));
const { string: serializer } = recipes;

async function start(options: ConnectOptions = {}) {
  const stage = await new Stage({ voters: 1 }).start();
  const program = await stage.connect(undefined, { connectionStateErrorPolicy: 'standard', ...options });
  const { client, run } = program;
  const errors: unknown[] = [];
  client.on('error', (error) => void errors.push(error));
  const create = (path: string) => run(() => client.create(path, { mode: 'EPHEMERAL' }));
  const ownedBytes = async () =>
    (await run(() => client.zookeeper.getEphemerals())).reduce((sum, path) => sum + 4 + Buffer.byteLength(path), 0);
  /** With 2 MB, which leaves room for no further long path. */
  const fill = async () => {
    for (const index of range(20)) await create(long(index));
  };
  return { ...program, stage, errors, create, fill, ownedBytes };
}

const READS_ALL = { replyBytesMax: 2 ** 24 };

it.each(['standard', 'lease'] as const)('our servers set no limit under the policy %s', async (policy) => {
  const { client, run, stage, fill, warnings, errors } = await start({ connectionStateErrorPolicy: policy });
  await fill();
  const keys = range(30).map(String);
  const instance = await run(async () => recipes.shards(client, long('shards'), { keys }, forEver));
  await stage.world.runFor(3000);
  expect([instance.ownedKeys.size, warnings, errors]).toEqual([30, [], []]);
});

describe('where a member may be Apache,', () => {
  beforeAll(dropLeases);

  describe('a full session refuses the znode of', () => {
    let full: Awaited<ReturnType<typeof start>>;
    let filledBytes: number;
    beforeAll(async () => {
      full = await start(READS_ALL);
      const other = await full.stage.connect();
      await other.run(() => new recipes.DistributedQueue(other.client, '/items', { serializer }).put('item'));
      await full.fill();
      await full.create(long('last', 96_040));
      filledBytes = await full.ownedBytes();
    });
    afterAll(() => expect(full.states).toEqual([]));

    const instance = { name: 'api', id: 'a', address: 'host', port: 1, registrationTimeUTC: 0 };
    it.each<[string, (client: CuratorFramework) => unknown]>([
      ['a program', (client) => client.create('/own', { mode: 'EPHEMERAL' })],
      ['a transaction', (client) => client.transaction([client.op.create('/own', { mode: 'EPHEMERAL' })])],
      ['the plain session', (client) => client.zookeeper.create('/own', { mode: CreateMode.EPHEMERAL })],
      ['a mutex', (client) => new recipes.InterProcessMutex(client, '/mutex').acquire()],
      ['a plain name', (client) => new recipes.InterProcessMutex(client, '/plain', { plainName: 'n-' }).acquire()],
      ['a reader', (client) => new recipes.InterProcessReadWriteLock(client, '/read').readLock.acquire()],
      ['a semaphore', (client) => new recipes.InterProcessSemaphoreV2(client, '/semaphore', 2).acquire()],
      ['a list of names', (client) => recipes.lockManager(client, '/names').request(['a', 'b'], () => {})],
      ['a latch', (client) => new recipes.LeaderLatch(client, '/latch').start()],
      ['a leader', (client) => recipes.lead(client, '/lead', () => {})],
      ['a schedule', (client) => recipes.schedule(client, '/schedule', { everyMs: 1000 }, () => {})],
      ['an instance of shards', (client) => recipes.shards(client, '/shards', { keys: ['a'] }, forEver)],
      ['a barrier', (client) => new recipes.DistributedDoubleBarrier(client, '/barrier', 1).enter()],
      ['a producer', (client) => new recipes.JobQueue(client, '/jobs').add('job')],
      ['a worker', (client) => new recipes.JobQueue(client, '/jobs').work(() => {})],
      ['a consumer', (client) => new recipes.DistributedQueue(client, '/items', { serializer }).onMessage(() => {})],
      ['a member', (client) => new recipes.GroupMember(client, '/group', 'a').start()],
      ['a persistent node', (client) => new recipes.PersistentNode(client, '/node').start()],
      [
        'a service',
        (client) =>
          new recipes.ServiceDiscovery(client, '/services')
            .start()
            .registerService(recipes.makeServiceInstance(instance)),
      ],
      ['a model', (client) => recipes.model('/model', z.string()).at(client).create('a', { mode: 'EPHEMERAL' })],
      ['a counter', (client) => new recipes.DistributedAtomicLong(client, '/counter').increment()],
    ])('%s', async (_, use) => {
      const { client, run, errors, stage } = full;
      errors.length = 0;
      const recipe = await run(async () => use(client)).catch((error) => void errors.push(error));
      await stage.world.runFor(2000);
      await run(async () => (recipe as AsyncDisposable | undefined)?.[Symbol.asyncDispose]?.());
      expect(errors[0]).toMatchObject({
        code: 'EPHEMERAL_LIMIT',
        message: expect.stringMatching(/2096126 bytes.*raise jute.maxbuffer.*frameBytesMax/),
      });
      expect(await full.ownedBytes()).toBe(filledBytes);
    });
  });

  it('locks of one turn stay within the limit together, counted in bytes with their namespace', async () => {
    const { client, run, ownedBytes } = await start({ ...READS_ALL, namespace: 'é'.repeat(50_000) });
    const acquire = (index: number) => new recipes.InterProcessMutex(client, `/${index}`).acquire();
    const results = await run(() => Promise.allSettled(range(25).map(acquire)));
    const held = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
    expect(held).toHaveLength(20);
    expect(await ownedBytes()).toBeLessThan(APACHE_BYTES_MAX);
    await run(async () => held[0]?.release());
    expect((await run(() => acquire(99))).isHeld()).toBe(true);
  });

  it("a transaction is refused if the identities for its ACLs 'auth' would make it unreadable", async () => {
    const authorization = ['a', 'b'].map((name) => ({ scheme: 'digest', auth: `${name.repeat(5000)}:password` }));
    const { client, run } = await start({ authorization });
    const creates = range(208).map((index) => client.op.create(`/${index}`, { acl: CREATOR_ALL_ACL }));
    await expect(run(() => client.transaction(creates))).rejects.toMatchObject({ code: 'FRAME_TOO_LARGE' });
    expect(await run(() => client.transaction(creates.slice(1)))).toHaveLength(207);
  });

  it('the limit rises with frameBytesMax', async () => {
    const { fill, lock } = await start({ frameBytesMax: 1_100_000 });
    await fill();
    await lock(long('a'));
    await expect(lock(long('b'))).rejects.toThrow('2198976 bytes');
  });

  it('znodes that another client has deleted do not count', async () => {
    const { stage, fill, lock } = await start();
    await fill();
    await expect(lock(long('a'))).rejects.toMatchObject({ code: 'EPHEMERAL_LIMIT' });
    const other = await stage.connect();
    await other.run(() => other.client.delete(long(7)));
    await stage.world.runFor(1000);
    expect((await lock(long('a'))).held.isHeld()).toBe(true);
  });

  it.each(
    [CreateMode.EPHEMERAL, CreateMode.EPHEMERAL_SEQUENTIAL].flatMap((mode) => [
      { mode, lost: 'reply', isRefused: true },
      { mode, lost: 'request', isRefused: false },
    ]),
  )('a create of mode $mode whose $lost was lost counts as the server has it', async ({ mode, lost, isRefused }) => {
    const { stage, client, run, lock, name, fill } = await start();
    const { world } = stage;
    await fill();
    await run(() => client.create('/parent'));
    if (lost === 'reply') world.network.block('s1', name);
    else world.network.block(name, 's1');
    world.at(world.nowMs + 500, () => {
      world.network.resetConnections(name);
      world.network.heal();
    });
    const creating = run(() => client.zookeeper.create(`/parent${long('lost', 10_000)}`, { mode }));
    await expect(creating).rejects.toMatchObject({ code: 'CONNECTION_LOSS' });
    const outcome = await lock(long('a', 90_000)).catch((error) => error.code);
    expect(outcome === 'EPHEMERAL_LIMIT').toBe(isRefused);
  });

  it('shards warns at its start, reports its full session once, and leaves room for other recipes', {
    tags: ['long'],
  }, async () => {
    const { stage, client, run, lock, warnings, errors, ownedBytes } = await start(READS_ALL);
    const keys = range(600).map((index) => `${index}`.padEnd(4000, 'k'));
    const first = await run(async () => recipes.shards(client, '/shards', { keys }, forEver));
    await stage.world.runFor(100);
    expect(warnings).toEqual([expect.stringContaining('only about 498 of the 600 keys')]);
    await stage.world.runFor(5000);
    expect([first.ownedKeys.size, errors]).toEqual([498, [expect.objectContaining({ code: 'EPHEMERAL_LIMIT' })]]);
    await lock(long('lock', 20_000));
    expect(await ownedBytes()).toBeLessThan(APACHE_BYTES_MAX);
    const other = await stage.connect();
    const second = await other.run(async () => recipes.shards(other.client, '/shards', { keys }, forEver));
    await stage.world.runFor(4000);
    expect(first.ownedKeys.size + second.ownedKeys.size).toBe(600);
  });
});
