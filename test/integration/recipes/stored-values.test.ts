/** What a program or a recipe has stored does not vanish, and no recipe's own folder stays. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { type CuratorFramework, connect, OPEN_ACL, Permission, SchemaSet } from 'zookeeper-client-ts';
import {
  bytes,
  DistributedAtomicValue,
  DistributedBarrier,
  DistributedDoubleBarrier,
  DistributedIdQueue,
  DistributedQueue,
  GroupMember,
  InterProcessMutex,
  JobQueue,
  json,
  makeServiceInstance,
  model,
  PersistentNode,
  PersistentTtlNode,
  ServiceDiscovery,
  SharedValue,
  string,
} from 'zookeeper-recipes-ts';
import { TestingClock, TestingCluster, TestingServer } from 'zookeeper-server-ts/testing';
import { CONTAINERS, STORES_IN_CONTAINERS } from '../../support/recipes/stored-values.fixture.ts';

const TEXT = { serializer: string };
const logger = { debug() {}, info() {}, warn() {}, error() {} };

async function start() {
  const clock = new TestingClock();
  const server = await TestingServer.start({ clock, extendedTypesEnabled: true });
  onTestFinished(() => server.close());
  const open = async () => {
    const client = await connect(server.connectString, { clock, logger });
    onTestFinished(() => client.close());
    return client;
  };
  return { server, clock, open, client: await open(), sweep: () => clock.advance(180_000) };
}

const textAt = (client: CuratorFramework, path: string): Promise<string | undefined> =>
  client.getData(path).then(
    ({ data }) => String(data),
    () => undefined,
  );

describe('in a container', () => {
  it.each(STORES_IN_CONTAINERS)('$call stays in $container, and needs no child', async ({ store, make }) => {
    const { client, sweep } = await start();
    const empty = await make(client, '/a/value');
    const stored = await store(client, '/a/value');
    await empty();
    await sweep();
    expect((await client.getData('/a/value')).data).toEqual(stored);
    await client.delete('/a/value');
    await sweep();
    expect(await client.checkExists('/a')).toBeUndefined();
  });

  it.each(Object.entries(CONTAINERS))('a barrier stays in %s, and fires no watch', async (_, make) => {
    const { client, sweep } = await start();
    const empty = await make(client, '/barrier');
    const events: unknown[] = [];
    await client.checkExists('/barrier', { watcher: (event) => void events.push(event) });
    const barrier = new DistributedBarrier(client, '/barrier');
    await barrier.setBarrier();
    await empty();
    await sweep();
    expect([await textAt(client, '/barrier'), events]).toEqual(['', []]);
    await barrier.removeBarrier();
    await barrier.waitOnBarrier();
  });

  it.each(Object.entries(CONTAINERS))("a shared value's empty seed stays in %s", async (_, make) => {
    const { client, clock } = await start();
    const empty = await make(client, '/value');
    await using value = await new SharedValue(client, '/value', Buffer.alloc(0)).start();
    if ((await client.getChildren('/value')).length > 0) await empty();
    await clock.advance(400_000);
    await value.setValue(Buffer.from('new'));
    expect(await textAt(client, '/value')).toBe('new');
  });

  it('an empty value is refused if its client can keep an unused container neither by ACL nor by a child', async () => {
    const { client } = await start();
    const acl = OPEN_ACL.map((entry) => ({ ...entry, perms: Permission.READ | Permission.WRITE }));
    await client.create('/value', { mode: 'CONTAINER', data: '', acl });
    await using value = await new SharedValue(client, '/value', '', TEXT).start();
    await expect(value.setValue('')).rejects.toThrow('grant CREATE there');
    await value.setValue('new');
  });

  it('a model stores its value under schemas that allow no other path', async () => {
    const { server } = await start();
    const schemaSet = new SchemaSet([{ name: 'value', path: '/value' }], { useDefaultSchema: false });
    await using client = await connect(server.connectString, { schemaSet });
    await model('/value', string).at(client).set('new');
    expect(await textAt(client, '/value')).toBe('new');
  });

  it('data and an ACL outlast a restart, and a restored snapshot', async () => {
    const { server, client, sweep } = await start();
    for (const path of ['/data', '/acl', '/unused']) await client.create(`${path}/child`, { containers: true });
    await client.setData('/data', 'checkpoint');
    await client.setACL('/acl', OPEN_ACL);
    const snapshot = server.snapshot();
    for (const disturb of [() => server.restart(), () => server.reset().then(() => server.restore(snapshot))]) {
      await disturb();
      for (const path of ['/data', '/acl', '/unused']) await client.delete(`${path}/child`);
      await sweep();
      expect((await client.getChildren('/')).toSorted()).toEqual(['acl', 'data', 'zookeeper']);
    }
  });

  it('data outlasts the leader under which it was written', async () => {
    const clock = new TestingClock();
    await using cluster = await TestingCluster.start(3, { clock });
    await using client = await connect(cluster.connectString, { clock, logger });
    for (const path of ['/data', '/unused']) await client.create(`${path}/child`, { containers: true });
    await client.setData('/data', 'checkpoint');
    const { leader } = cluster;
    await cluster.kill(leader);
    await cluster.newLeader({ not: leader });
    for (const path of ['/data', '/unused']) await client.delete(`${path}/child`, { quietly: true });
    await clock.advance(180_000);
    expect((await client.getChildren('/')).toSorted()).toEqual(['data', 'zookeeper']);
  });
});

describe('the server still sweeps the folders of', () => {
  /** Each recipe that writes to a znode which may be a container. */
  const WRITERS: Record<string, (client: CuratorFramework) => Promise<unknown>> = {
    'a temporary queue with a limit': async (client) => {
      await using queue = new DistributedQueue(client, '/a/queue', { ...TEXT, maxItems: 20, keepPaths: false });
      await Promise.all(Array.from({ length: 10 }, () => queue.put('item')));
      expect((await client.checkExists('/a/queue-producers'))?.version).toBeGreaterThan(0);
      let left = 10;
      for await (const message of queue.consume()) {
        await message.ack();
        if (--left === 0) break;
      }
    },
    'a job queue that is destroyed': async (client) => {
      await using jobs = new JobQueue(client, '/a/jobs');
      await client.createContainers('/a/jobs');
      await jobs.add('mail');
      await jobs.destroy();
    },
    'a double barrier': async (client) => {
      const barrier = new DistributedDoubleBarrier(client, '/a/barrier', 1);
      await barrier.enter().then(() => barrier.leave());
    },
    'a TTL node that has found a container': async (client) => {
      await using _held = await new InterProcessMutex(client, '/a/node/lock').acquire();
      await using node = new PersistentTtlNode(client, '/a/node', { ...TEXT, data: 'status', ttlMs: 100_000 }).start();
      await node.waitForInitialCreate();
      await expect.poll(() => client.checkExists('/a/node/touch')).toBeDefined();
    },
    "Curator's TTL node, whose data has changed": async (client) => {
      await client.create('/a/node', { mode: 'CONTAINER', data: 'first', containers: true });
      await client.create('/a/node/touch', { mode: 'PERSISTENT_WITH_TTL', ttlMs: 1_000 });
      await client.setData('/a/node', 'second');
    },
  };

  it.each(Object.entries(WRITERS))('%s', async (_, use) => {
    const { client, sweep } = await start();
    await client.create('/a');
    await use(client);
    await sweep();
    expect(await client.getChildren('/a')).toEqual([]);
  });
});

describe('a recipe that keeps a znode', () => {
  /** Resolves to the recipe when `/a/b/c` has its `data`. */
  type Keeper = (client: CuratorFramework, data: string) => Promise<AsyncDisposable>;

  const untilCreated = async <Node extends { waitForInitialCreate(): Promise<unknown>; close(): Promise<void> }>(
    node: Node,
  ) => {
    onTestFinished(() => node.close());
    return node.waitForInitialCreate().then(() => node);
  };
  const node =
    (mode: 'EPHEMERAL' | 'PERSISTENT'): Keeper =>
    (client, data) =>
      untilCreated(new PersistentNode(client, '/a/b/c', { ...TEXT, data, mode }).start());
  const service =
    (serviceType: 'DYNAMIC' | 'STATIC' | 'PERMANENT'): Keeper =>
    async (client, payload) => {
      const discovery = new ServiceDiscovery<string>(client, '/a').start();
      onTestFinished(() => discovery.close());
      await discovery.registerService(makeServiceInstance({ name: 'b', id: 'c', payload, serviceType }));
      return discovery;
    };
  const ttlNode: Keeper = async (client, data) => {
    const made = await untilCreated(new PersistentTtlNode(client, '/a/b/c', { ...TEXT, data, ttlMs: 60_000 }).start());
    await expect.poll(() => client.checkExists('/a/b/c/touch')).toBeDefined();
    return made;
  };

  /** With the mode of the znodes that it can't tell from those of its own earlier run. */
  const KEEPERS: [name: string, keep: Keeper, ownMode?: string][] = [
    ['an ephemeral node', node('EPHEMERAL'), 'EPHEMERAL'],
    ['a persistent node', node('PERSISTENT'), 'PERSISTENT'],
    ['a TTL node', ttlNode],
    ['a group member', (client, data) => new GroupMember(client, '/a/b', 'c', { ...TEXT, data }).start(), 'EPHEMERAL'],
    ['a dynamic service', service('DYNAMIC')],
    ['a static service', service('STATIC')],
    ['a permanent service', service('PERMANENT')],
  ];

  describe.each(KEEPERS)('%s', (_, keep, ownMode) => {
    const modes = (['PERSISTENT', 'EPHEMERAL'] as const).filter((mode) => mode !== ownMode);

    it.each(modes)("refuses a %s znode with another's data", async (mode) => {
      const { client, open } = await start();
      const owner = await open();
      await owner.create('/a/b/c', { data: 'settings', mode, parents: true });
      const before = await owner.getData('/a/b/c');
      await expect(keep(client, 'mine')).rejects.toMatchObject({ code: 'NODE_EXISTS', path: '/a/b/c' });
      await client.close();
      expect(await owner.getData('/a/b/c')).toEqual(before);
    });

    it.each(['PERSISTENT', 'EPHEMERAL'] as const)('leaves a %s znode alone that has replaced its own', async (mode) => {
      const { client, open, sweep } = await start();
      const owner = await open();
      const keeper = await keep(client, 'mine');
      const children = (await owner.getChildren('/a/b/c')).map((name) => owner.op.delete(`/a/b/c/${name}`));
      await owner.transaction([
        ...children,
        owner.op.delete('/a/b/c'),
        owner.op.create('/a/b/c', { data: 'settings', mode }),
      ]);
      const lost = client.waitForState('LOST');
      client.zookeeper.abandon();
      await lost;
      await client.blockUntilConnected();
      await sweep();
      await keeper[Symbol.asyncDispose]();
      expect(await owner.getData('/a/b/c')).toMatchObject({ data: Buffer.from('settings'), stat: { version: 0 } });
    });

    it('gets its znode back at once after a crash, with new data', async () => {
      const { server, client, open } = await start();
      const { sessionId } = client;
      await keep(client, 'first run');
      // Its session lives on.
      client.zookeeper.abandon();
      await client.close();
      const restarted = await open();
      await using _keeper = await keep(restarted, 'second run');
      expect(await textAt(restarted, '/a/b/c')).toContain('second run');
      await server.expireSession(sessionId);
      await expect.poll(() => textAt(restarted, '/a/b/c')).toContain('second run');
    });
  });

  it("takes the place of another's znode when that is gone", async () => {
    const { client } = await start();
    await client.create('/node', { data: 'settings' });
    await using node = new PersistentNode(client, '/node', { ...TEXT, data: 'mine' }).start();
    for (let count = 0; count < 2; count++) await expect(node.waitForInitialCreate()).rejects.toThrow("another's data");
    const created = new Promise((resolve) => node.on('nodeCreated', resolve));
    await client.delete('/node');
    await created;
    expect(await textAt(client, '/node')).toBe('mine');
  });

  it.each(['EPHEMERAL_SEQUENTIAL', 'PERSISTENT_SEQUENTIAL'] as const)(
    'protects a name in the mode %s',
    async (mode) => {
      const { client } = await start();
      await using node = new PersistentNode(client, '/members/m-', { mode }).start();
      expect(await node.waitForInitialCreate()).toMatch(/^\/members\/_c_[\da-f-]{36}-m-0{10}$/);
      expect(() => new PersistentNode(client, '/members/m-', { mode, protect: false })).toThrow(
        'a sequential node needs it',
      );
    },
  );

  it("is no queue: that leaves another's data beside its path alone", async () => {
    const { client } = await start();
    for (const path of ['/queue-producers', '/queue-ids']) await client.create(path, { data: 'settings' });
    await using limited = new DistributedQueue(client, '/queue', { ...TEXT, maxItems: 20 });
    await limited.put('alone');
    await Promise.all(Array.from({ length: 10 }, () => limited.put('item')));
    await using unique = new DistributedIdQueue(client, '/queue', { ...TEXT, uniqueIds: true });
    await expect(unique.put('item', 'id')).rejects.toThrow('would overwrite the data of /queue-ids');
    expect([await textAt(client, '/queue-producers'), await textAt(client, '/queue-ids')]).toEqual([
      'settings',
      'settings',
    ]);
  });
});

describe('a buffer that the program changes after the call', () => {
  const OLD = Buffer.from('old');
  const shared = (client: CuratorFramework) => new SharedValue(client, '/value', OLD).start();
  const atomic = (client: CuratorFramework) => new DistributedAtomicValue(client, '/value');
  const typed = (client: CuratorFramework) => model('/value', bytes).at(client);
  const fill = (client: CuratorFramework) => client.create('/value', { data: OLD });

  /** Each resolves to a call that stores the buffer. */
  const CALLS: Record<string, (client: CuratorFramework) => Promise<(buffer: Buffer) => Promise<unknown>>> = {
    'a seed': async (client) => (buffer) => new SharedValue(client, '/value', buffer).start(),
    setValue: (client) => shared(client).then((value) => (buffer) => value.setValue(buffer)),
    trySetValue: (client) =>
      shared(client).then((value) => (buffer) => value.trySetValue(value.getVersionedValue(), buffer)),
    forceSet: async (client) => (buffer) => atomic(client).forceSet(buffer),
    trySet: async (client) => (buffer) => atomic(client).trySet(buffer),
    initialize: async (client) => (buffer) => atomic(client).initialize(buffer),
    compareAndSet: (client) => fill(client).then(() => (buffer) => atomic(client).compareAndSet(OLD, buffer)),
    "a model's set": async (client) => (buffer) => typed(client).set(buffer),
    "a model's create": async (client) => (buffer) => typed(client).create(buffer),
    "a model's initial value": async (client) => (buffer) =>
      typed(client).update((value) => value, { initial: buffer }),
    "a node's data": async (client) => (data) =>
      new PersistentNode(client, '/value', { data }).start().waitForInitialCreate(),
    "a node's setData": async (client) => (buffer) => new PersistentNode(client, '/value').start().setData(buffer),
  };

  it.each(Object.entries(CALLS))('is stored as it was by %s', async (_, prepare) => {
    const { client } = await start();
    const buffer = Buffer.from('new');
    const stored = (await prepare(client))(buffer);
    buffer.fill('x');
    await stored;
    expect(await textAt(client, '/value')).toBe('new');
  });
});

describe('an object that the program changes', () => {
  type Account = { balance: number };
  const spoil = (account: Account): never => {
    account.balance = -1;
    throw new RangeError('overdrawn');
  };
  const WAYS: Record<string, (value: SharedValue<Account>) => Promise<unknown>> = {
    'in an update that throws': (value) => value.update(spoil),
    'after it was set': async (value) => {
      const account = { balance: 100 };
      await value.setValue(account);
      spoil(account);
    },
    'after an update has returned it': async (value) => spoil(await value.update((account) => account)),
  };

  it.each(Object.entries(WAYS))('%s is neither shown nor stored by a shared value', async (_, change) => {
    const { client } = await start();
    await using value = await new SharedValue(
      client,
      '/value',
      { balance: 100 },
      { serializer: json<Account>() },
    ).start();
    await expect(change(value)).rejects.toThrow('overdrawn');
    expect(value.getValue()).toEqual({ balance: 100 });
    await value.update((account) => account);
    expect(await textAt(client, '/value')).toBe('{"balance":100}');
  });

  it("is new for each attempt of a model's update", async () => {
    const { client } = await start();
    const seen: number[] = [];
    const change = (value: Uint8Array) => {
      seen.push((value[0] as number)++);
      // The first attempt meets an empty znode that was not there before.
      if (seen.length === 1) void client.create('/value');
      return value;
    };
    await model('/value', {
      serialize: bytes.serialize,
      deserialize: (data) => (data.length > 0 ? data : expect.unreachable()),
    })
      .at(client)
      .update(change, { initial: Buffer.of(1) });
    expect(seen).toEqual([1, 1]);
  });
});
