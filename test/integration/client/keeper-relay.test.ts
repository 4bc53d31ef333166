/** The relay really has each difference of ClickHouse Keeper that it claims. These tests speak the protocol themselves. */
// @module-tag long
import { describe, expect, it, onTestFinished } from 'vitest';
import {
  AddWatchMode,
  type ConnectRequest,
  CreateMode,
  ErrorCode,
  EventType,
  type JuteReader,
  makeZxid,
  OPEN_ACL,
  OpCode,
  operations,
  WatcherType,
} from 'zookeeper-protocol-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { KEEPER_PROFILES } from '../../support/keeper/keeper-profiles.ts';
import { startKeeperRelay } from '../../support/keeper/keeper-relay.fixture.ts';
import { RawConnection } from '../../support/server/raw-connection.ts';

async function start(profile: keyof typeof KEEPER_PROFILES) {
  const server = await TestingServer.start({ extendedTypesEnabled: true });
  const relay = await startKeeperRelay(server, KEEPER_PROFILES[profile]);
  onTestFinished(async () => {
    await relay[Symbol.asyncDispose]();
    await server.close();
  });
  const open = (request?: Partial<ConnectRequest>) =>
    RawConnection.withSession(Number(relay.connectString.split(':')[1]), request);
  return { server, relay, open, ...(await open()) };
}

const znode = (path: string, flags: number = CreateMode.PERSISTENT) => ({ path, data: null, acl: OPEN_ACL, flags });
const read = (path: string, watch = false) => ({ path, watch });
const write = (path: string) => ({ path, data: Buffer.from('x'), version: -1 });

const NO_WATCHES = { relativeZxid: 0n, dataWatches: [], existWatches: [], childWatches: [] };
const LACKED_BY_BOTH = {
  create2: znode('/a'),
  createContainer: znode('/a', CreateMode.CONTAINER),
  createTTL: { ...znode('/a', CreateMode.PERSISTENT_WITH_TTL), ttlMs: 1000 },
  getEphemerals: { prefixPath: '/' },
  getAllChildrenNumber: { path: '/' },
  whoAmI: undefined,
  sasl: { token: Buffer.alloc(0) },
};
const ONLY_OF_THE_NEWEST = {
  multiRead: [{ type: OpCode.getData, request: read('/') }],
  addWatch: { path: '/', mode: AddWatchMode.PERSISTENT },
  checkWatches: { path: '/', type: WatcherType.Any },
  removeWatches: { path: '/', type: WatcherType.Any },
  setWatches: NO_WATCHES,
};

describe.each([
  { profile: 'oldest', lacked: { ...LACKED_BY_BOTH, ...ONLY_OF_THE_NEWEST }, system: { api_version: '31' } },
  { profile: 'newest', lacked: LACKED_BY_BOTH, system: { api_version: '32', feature_flags: 'ff70' } },
] as const)('as the $profile Keeper', ({ profile, lacked, system }) => {
  it('answers a returning client with a new session, and keeps the old one with its ephemerals', async () => {
    const { server, open, connection, session } = await start(profile);
    expect(session).toMatchObject({ password: Buffer.alloc(16), readOnly: undefined });
    await connection.call(operations.create, znode('/a', CreateMode.EPHEMERAL));
    connection.destroy();
    const next = await open({ sessionId: session.sessionId, lastZxidSeen: makeZxid(99, 0) });
    expect(server.sessions).toEqual([session.sessionId, next.session.sessionId]);
    const { body } = await next.connection.call(operations.exists, read('/a'));
    expect(body?.stat.ephemeralOwner).toBe(session.sessionId);
  });

  it('hangs up at each operation that it lacks, also inside a multi, and records it', async () => {
    const { relay, open } = await start(profile);
    const multi = [{ type: OpCode.create2, request: znode('/a') }];
    for (const [name, request] of Object.entries({ ...lacked, multi })) {
      const { connection } = await open();
      await expect(connection.call(operations[name], request), name).rejects.toThrow('closed');
    }
    expect(relay.hangUps).toEqual([...Object.keys(lacked), 'create2']);
    expect((await (await open()).connection.call(operations.exists, read('/a'))).err).toBe(ErrorCode.NO_NODE);
  });

  it('has /keeper, and no /zookeeper', async () => {
    const { connection } = await start(profile);
    const childrenOf = async (path) => (await connection.call(operations.getChildren2, read(path))).body?.children;
    expect([await childrenOf('/'), await childrenOf('/keeper')]).toEqual([['keeper'], Object.keys(system)]);
    for (const name of ['api_version', 'feature_flags']) {
      const { body } = await connection.call(operations.getData, read(`/keeper/${name}`));
      expect(body?.data?.toString('hex')).toBe(system[name]);
    }
    expect((await connection.call(operations.getData, read('/zookeeper/config'))).err).toBe(ErrorCode.NO_NODE);
  });

  it('counts writes to children in cversion, no deletions in pzxid, and has empty data for none', async () => {
    const { connection } = await start(profile);
    await connection.call(operations.create, znode('/a'));
    const { zxid } = await connection.call(operations.create, znode('/a/b'));
    await connection.call(operations.setData, write('/a/b'));
    await connection.call(operations.multi, [{ type: OpCode.setData, request: write('/a/b') }]);
    await connection.call(operations.delete, { path: '/a/b', version: -1 });
    const { body } = await connection.call(operations.getData, read('/a'));
    expect(body).toMatchObject({ data: Buffer.alloc(0), stat: { cversion: 4, pzxid: zxid } });
  });
});

describe('only as the newest Keeper', () => {
  it('answers the operations that came later', async () => {
    const { relay, connection } = await start('newest');
    for (const [name, request] of Object.entries(ONLY_OF_THE_NEWEST))
      expect((await connection.call(operations[name], request)).err, name).toBe(ErrorCode.OK);
    expect(relay.hangUps).toEqual([]);
  });

  it('reports the path of a recursive watch, and the path of the znode to a one-shot watch', async () => {
    const { connection } = await start('newest');
    await connection.call(operations.create, znode('/a'));
    await connection.call(operations.addWatch, { path: '/a', mode: AddWatchMode.PERSISTENT_RECURSIVE });
    await connection.call(operations.create, znode('/a/b'));
    await connection.call(operations.getData, read('/a/b', true));
    await connection.call(operations.setData, write('/a/b'));
    expect(connection.events.map(({ type, path }) => [type, path])).toEqual([
      [EventType.NodeCreated, '/a'],
      [EventType.NodeDataChanged, '/a/b'],
      [EventType.NodeDataChanged, '/a'],
    ]);
  });

  it('sends a failed part of a multiRead with its operation code and without a body', async () => {
    const { connection } = await start('newest');
    const undecoded = { ...operations.multiRead, response: { read: (reader: JuteReader) => reader.readRemaining() } };
    const { body } = await connection.call(undecoded, [{ type: OpCode.getData, request: read('/none') }]);
    expect(body?.toString('hex')).toBe(['00000004', '00', 'ffffff9b', 'ffffffff', '01', 'ffffffff'].join(''));
  });
});
