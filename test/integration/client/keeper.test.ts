/** The client on ClickHouse Keeper, as the relay imitates it. The stage `integration` runs the recipes through it too. */
import { describe, expect, it } from 'vitest';
import { CreateMode, connect, ZooKeeper } from 'zookeeper-client-ts';
import { systemPorts } from 'zookeeper-client-ts/internal';
import { OpCode } from 'zookeeper-protocol-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { OPTIONAL_OPERATIONS } from '../../../client/src/session/features/optional-operations.ts';
import { TcpProxy } from '../../support/client/tcp-proxy.fixture.ts';
import { KEEPER_PROFILES } from '../../support/keeper/keeper-profiles.ts';
import { startKeeperRelay } from '../../support/keeper/keeper-relay.fixture.ts';

const { oldest, newest } = KEEPER_PROFILES;
const withCreate2 = {
  systemZnodes: { ...newest.systemZnodes, feature_flags: Buffer.from([0xff, 0xf0]) },
  operations: new Set([...newest.operations, OpCode.create2]),
};

async function start(profile) {
  const server = await TestingServer.start();
  const relay = await startKeeperRelay(server, profile);
  const proxy = await TcpProxy.start(Number(relay.connectString.split(':')[1]));
  const close = async () => {
    await proxy.close();
    await relay[Symbol.asyncDispose]();
    await server.close();
  };
  return { server, relay, proxy, connectString: proxy.connectString, [Symbol.asyncDispose]: close };
}

const ttl = { mode: CreateMode.PERSISTENT_WITH_TTL, ttlMs: 1000 };
const container = { mode: CreateMode.CONTAINER };
/** Every way to send an operation that Keeper never gets. */
const REFUSED: [OpCode, (zk: ZooKeeper) => Promise<unknown>][] = [
  [OpCode.createContainer, (zk) => zk.create('/a', container)],
  [OpCode.createContainer, (zk) => zk.multi([{ kind: 'create', path: '/a', ...container }])],
  [OpCode.createTTL, (zk) => zk.create('/a', ttl)],
  [OpCode.createTTL, (zk) => zk.multi([{ kind: 'create', path: '/a', ...ttl }])],
  [OpCode.reconfig, (zk) => zk.reconfig({ leaving: ['2'] })],
  [OpCode.addWatch, (zk) => zk.addWatch('/a', () => undefined, { recursive: true })],
  [OpCode.multiRead, (zk) => zk.multiRead([{ kind: 'getData', path: '/a' }])],
  [OpCode.getEphemerals, (zk) => zk.getEphemerals()],
  [OpCode.getAllChildrenNumber, (zk) => zk.getAllChildrenNumber('/')],
  [OpCode.whoAmI, (zk) => zk.whoAmI()],
];

it('the tests here cover every operation that a server may lack', () => {
  const covered = new Set([...REFUSED.map(([opCode]) => opCode), OpCode.create2, OpCode.removeWatches]);
  expect(covered).toEqual(new Set(OPTIONAL_OPERATIONS.keys()));
});

describe.each(Object.entries({ oldest, newest, withCreate2 }))('on the Keeper %s', (_, profile) => {
  it('each operation that it lacks is refused by name, also as the first request', async () => {
    await using keeper = await start(profile);
    for (const [, call] of REFUSED) {
      await using zk = new ZooKeeper({ connectString: keeper.connectString });
      const message = expect.stringMatching(/^ClickHouse Keeper does not offer .* needs ZooKeeper 3\.\d or later/);
      await expect(call(zk)).rejects.toMatchObject({ code: 'UNIMPLEMENTED', message });
      expect([await zk.supportsPersistentWatches(), zk.state]).toEqual([false, 'CONNECTED']);
    }
    expect([keeper.relay.hangUps, keeper.server.sessions]).toEqual([[], []]);
  });

  it('a create keeps its place among the calls, and has the stat of its own moment', async () => {
    await using keeper = await start(profile);
    await using zk = new ZooKeeper({ connectString: keeper.connectString });
    const [written, changed, gone, , again] = await Promise.all([
      zk.create('/a', { data: 'one' }),
      zk.setData('/a', 'second'),
      zk.create('/b', { mode: CreateMode.EPHEMERAL }),
      zk.delete('/b'),
      zk.create('/b'),
    ]);
    const { czxid, ctime } = changed;
    expect(written.stat).toMatchObject({ czxid, mzxid: czxid, ctime, version: 0, dataLength: 3, ephemeralOwner: 0n });
    expect(gone.stat).toMatchObject({ czxid: again.stat.czxid - 2n, ephemeralOwner: zk.sessionId });
    expect([again.stat, keeper.relay.hangUps]).toEqual([await zk.exists('/b'), []]);
  });

  it('a removed watch is not called, and a chroot does not hide the Keeper', async () => {
    await using keeper = await start(profile);
    await using client = await connect(`${keeper.connectString}/app`);
    await client.create('/');
    await client.create('/parent/a', { containers: true });
    const types: number[] = [];
    const watcher = ({ type }) => void types.push(type);
    await client.getData('/parent/a', { watcher });
    await client.removeWatches('/parent/a', { watcher });
    types.length = 0;
    await client.setData('/parent/a', 'new');
    await client.sync('/');
    expect([types, keeper.relay.hangUps]).toEqual([[], []]);
  });
});

it('a lost connection is a lost session at once, and leaves only that session behind', async () => {
  await using keeper = await start(oldest);
  await using client = await connect(keeper.connectString);
  await client.create('/a');
  const [before, states] = [client.sessionId, []];
  client.on('state', (state) => void states.push(state));
  keeper.proxy.reset();
  await expect.poll(() => states).toEqual(['SUSPENDED', 'LOST', 'RECONNECTED']);
  await expect.poll(() => keeper.server.sessions.toSorted()).toEqual([before, client.sessionId].sort());
});

it('ZooKeeper is asked once, whatever becomes of sessions, and not at all by a client that only reads', async () => {
  await using server = await TestingServer.start();
  const questions = server.every('getData', { path: '/keeper' }).delayAnswer(1);
  await using zk = new ZooKeeper({ connectString: server.connectString });
  await zk.getChildren('/');
  expect(questions.count).toBe(0);
  await using client = await connect(server.connectString);
  await Promise.all([client.create('/a'), client.create('/b/c', { containers: true })]);
  client.zookeeper.abandon();
  await client.create('/d');
  expect(questions.count).toBe(1);
});

it("the client's question does not use up a fault that a test has set", async () => {
  await using server = await TestingServer.start();
  await using client = await connect(server.connectString, { ensembleTracker: false });
  server.next('getData').refuse('NO_AUTH');
  await expect(client.getData(await client.create('/a'))).rejects.toMatchObject({ code: 'NO_AUTH' });
});

it('a client notices that Keeper has taken the place of ZooKeeper', async () => {
  await using keeper = await start(oldest);
  const { transport, ...ports } = systemPorts();
  await using before = await TcpProxy.start(keeper.server.port).then((proxy) =>
    Object.assign(proxy, { [Symbol.asyncDispose]: () => proxy.close() }),
  );
  let target = before.connectString;
  const redirected = {
    connect: ({ host }, handler) => transport.connect({ host, port: Number(target.split(':')[1]) }, handler),
  };
  await using client = await connect(target, { ports: { ...ports, transport: redirected } });
  await client.create('/a/b', { containers: true });
  target = keeper.connectString;
  before.reset();
  await client.waitForState('LOST');
  await client.create('/c/d', { containers: true });
  expect(keeper.relay.hangUps).toEqual([]);
});

it.each([
  ['create', (zk: ZooKeeper) => zk.create('/a'), 'create2 needs ZooKeeper 3.5 or later'],
  ['addWatch', (zk: ZooKeeper) => zk.addWatch('/a', () => undefined), 'addWatch needs ZooKeeper 3.6 or later'],
] as const)(
  'an old ZooKeeper that refuses %s is told apart: the message names the version',
  async (name, call, text) => {
    await using server = await TestingServer.start();
    await using zk = new ZooKeeper({ connectString: server.connectString });
    server.every(name).refuse('UNIMPLEMENTED');
    await expect(call(zk)).rejects.toThrow(text);
  },
);
