/** A call does what it says, or throws and changes nothing. */
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import {
  CREATOR_ALL_ACL,
  type CuratorFramework,
  connect,
  OPEN_ACL,
  PartlyDeletedError,
  Permission,
} from 'zookeeper-client-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';

let server: TestingServer;
let client: CuratorFramework;
let other: CuratorFramework;
let root: string;
let trees = 0;

const open = (options = {}) => connect(`${server.connectString}${root}`, options);
const textAt = async (path: string) => `${(await client.getData(path)).data}`;
const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'resolved',
    (error) => error.code,
  );
const allBut = (rights: number) => OPEN_ACL.map(({ id }) => ({ id, perms: Permission.ALL & ~rights }));

beforeAll(async () => {
  server = await TestingServer.start();
});
afterAll(() => server.close());
beforeEach(async () => {
  root = `/tree-${trees++}`;
  await using admin = await connect(server.connectString);
  await admin.create(root);
  [client, other] = await Promise.all([open(), open()]);
  await client.addAuth('digest', 'billing:secret');
  return () => Promise.all([client.close(), other.close()]);
});

describe.each([{ orSetData: true }, { idempotent: true }])('a create with %o', (accepts) => {
  it.each([
    ['PERSISTENT', 'client', 'PERSISTENT', 'resolved'],
    ['PERSISTENT', 'client', 'EPHEMERAL', 'NODE_EXISTS'],
    ['EPHEMERAL', 'client', 'EPHEMERAL', 'resolved'],
    ['EPHEMERAL', 'client', 'PERSISTENT', 'NODE_EXISTS'],
    ['EPHEMERAL', 'other', 'EPHEMERAL', 'NODE_EXISTS'],
    ['EPHEMERAL', 'other', 'PERSISTENT', 'NODE_EXISTS'],
  ] as const)('meets a znode that is %s, of the %s, with the mode %s: %s', async (found, owner, mode, outcome) => {
    await { client, other }[owner].create('/a', { mode: found, data: 'x' });
    expect(await codeOf(client.create('/a', { mode, data: 'x', ...accepts }))).toBe(outcome);
    if (outcome !== 'resolved') expect(await client.checkExists('/a')).toMatchObject({ version: 0 });
  });

  it('gives an open znode its ACL', async () => {
    await other.create('/a', { data: 'x' });
    await client.create('/a', { data: 'x', acl: CREATOR_ALL_ACL, ...accepts });
    expect(await codeOf(other.getData('/a'))).toBe('NO_AUTH');
  });

  it("closes an open znode with the provider's ACL, and leaves one that is closed already", async () => {
    const aclProvider = { getDefaultAcl: () => CREATOR_ALL_ACL, getAclForPath: () => undefined };
    await using closed = await open({ aclProvider, authorization: [{ scheme: 'digest', auth: 'billing:secret' }] });
    await other.create('/a', { data: 'x' });
    for (const _ of [1, 2]) await closed.create('/a', { data: 'x', ...accepts });
    expect(await codeOf(other.getData('/a'))).toBe('NO_AUTH');
    expect(await client.checkExists('/a')).toMatchObject({ aversion: 1 });
  });

  it('does not open a znode if it names no ACL', async () => {
    await client.create('/a', { data: 'x', acl: CREATOR_ALL_ACL });
    await client.create('/a', { data: 'x', ...accepts });
    expect(await codeOf(other.getData('/a'))).toBe('NO_AUTH');
  });

  it('can be repeated with an ACL that nobody may change', async () => {
    const acl = CREATOR_ALL_ACL.map(({ id }) => ({ id, perms: Permission.READ | Permission.WRITE }));
    for (const _ of [1, 2]) await client.create('/a', { data: 'x', acl, ...accepts });
    expect(await client.checkExists('/a')).toMatchObject({ aversion: 0 });
  });

  it('writes nothing if it may not set the ACL', async () => {
    await other.create('/a', { data: 'x', acl: allBut(Permission.ADMIN) });
    expect(await codeOf(client.create('/a', { data: 'x', acl: CREATOR_ALL_ACL, ...accepts }))).toBe('NO_AUTH');
    expect(await client.checkExists('/a')).toMatchObject({ version: 0 });
  });
});

describe('orSetData', () => {
  it.each([
    ['another version', { orSetData: { version: 3 }, acl: CREATOR_ALL_ACL }, 'BAD_VERSION'],
    ['an ACL that lets nobody write', { orSetData: true, acl: allBut(Permission.WRITE) }, 'NODE_EXISTS'],
  ])('changes neither data nor ACL for %s', async (_, options, outcome) => {
    await other.create('/a');
    expect(await codeOf(client.create('/a', { data: 'x', ...options }))).toBe(outcome);
    expect(await client.checkExists('/a')).toMatchObject({ version: 0, aversion: 0 });
  });

  it('needs only the right to write', async () => {
    await other.create('/a', { acl: allBut(Permission.READ | Permission.ADMIN) });
    expect(await client.create('/a', { data: 'x', orSetData: true, storingStat: true })).toMatchObject({
      stat: { version: 1 },
    });
  });
});

describe('a recursive delete', () => {
  const fill = async (count: number) => {
    await other.create('/order/items', { parents: true });
    await other.transaction(Array.from({ length: count }, (_, at) => other.op.create(`/order/items/${at}`)));
  };
  const left = async () => (await other.checkExists('/order/items'))?.numChildren;

  /** Another client writes to the root just before the client's transaction with this number. */
  function writeBefore(number: number): void {
    const zk = client.zookeeper;
    const multi = zk.multi.bind(zk);
    let [count, written] = [0, Promise.resolve<unknown>(undefined)];
    vi.spyOn(zk, 'multi').mockImplementation(async (...given) => {
      if (++count === number) written = other.setData('/order', 'paid');
      await written;
      return multi(...given);
    });
  }

  it.each([3, 2500])('deletes %i znodes', async (count) => {
    await fill(count);
    await client.delete('/order', { children: true, version: 0 });
    expect(await other.getChildren('/')).toEqual([]);
  });

  it.each([3, 2500])('leaves all %i znodes if the root is written before the first deletion', async (count) => {
    await fill(count);
    writeBefore(1);
    expect(await codeOf(client.delete('/order', { children: true, version: 0 }))).toBe('BAD_VERSION');
    expect(await left()).toBe(count);
  });

  it('leaves a small tree whole if a part of it is protected', async () => {
    await fill(3);
    await other.setACL('/order', allBut(Permission.DELETE));
    expect(await codeOf(client.delete('/order', { children: true }))).toBe('NO_AUTH');
    expect(await left()).toBe(3);
  });

  it('stops in a large tree whose root is written, and says that a part is gone', async () => {
    await fill(2500);
    writeBefore(1001);
    const error = await client.delete('/order', { children: true, version: 0 }).catch((failure) => failure);
    expect(error).toBeInstanceOf(PartlyDeletedError);
    expect(error).toMatchObject({ path: '/order', cause: { code: 'BAD_VERSION' } });
    expect(await left()).toBe(1500);
  });
});

/** Every way to pass data that replaces a znode's. */
const WRITES: Record<string, (path: string, data: never) => Promise<unknown>> = {
  setData: (path, data) => client.setData(path, data),
  'the fluent setData': (path, data) => client.setData().forPath(path, data),
  orSetData: (path, data) => client.create(path, { data, orSetData: true }),
  'the fluent orSetData': (path, data) => client.create().orSetData().forPath(path, data),
  'op.setData': (path, data) => client.transaction([client.op.setData(path, data)]),
  'an operation as an object': (path, data) => client.transaction([{ kind: 'setData', path, data }]),
  'the fluent transaction': (path, data) => client.transaction().setData().forPath(path, data).commit(),
  "a session's setData": (path, data) => client.zookeeper.setData(path, data),
  "a session's multi": (path, data) => client.zookeeper.multi([{ kind: 'setData', path, data }]),
};

describe('data', () => {
  it.each(Object.entries(WRITES))('that is missing does not empty a znode in %s', async (_, write) => {
    await client.create('/a', { data: 'precious' });
    for (const data of [undefined, null]) await expect(write('/a', data)).rejects.toThrow(/would empty the znode/);
    expect(await textAt('/a')).toBe('precious');
  });

  it("that is left out is the client's default", async () => {
    await using withDefault = await open({ defaultData: Buffer.from('default') });
    const paths = ['/a', '/b', '/c', '/d'];
    for (const path of paths) await client.create(path);
    await withDefault.setData('/a');
    await withDefault.setData().forPath('/b');
    await withDefault.transaction([withDefault.op.setData('/c')]);
    await withDefault.transaction().setData().forPath('/d').commit();
    expect(await Promise.all(paths.map(textAt))).toEqual(paths.map(() => 'default'));
  });

  const inNew = (create: (path: string, data: Buffer) => Promise<unknown>) => (path: string, data: Buffer) => {
    void client.zookeeper.delete(path);
    return create(path, data);
  };
  const CREATES = {
    create: inNew((path, data) => client.create(path, { data })),
    "a session's create": inNew((path, data) => client.zookeeper.create(path, { data })),
    'op.create': inNew((path, data) => client.transaction([client.op.create(path, { data })])),
  };

  it.each(Object.entries({ ...WRITES, ...CREATES }))('is stored as it was at the call of %s', async (_, write) => {
    await client.create('/a');
    const buffer = Buffer.from('early');
    const written = write('/a', buffer);
    buffer.fill('x');
    await written;
    expect(await textAt('/a')).toBe('early');
  });

  it.each([false, true])('of operations that share a buffer differs, with compressed: %s', async (compressed) => {
    const buffer = Buffer.alloc(4);
    const ops = ['a', 'b'].map((name) => client.op.create(`/${name}`, { data: buffer.fill(name), compressed }));
    const written = client.transaction(ops);
    ops.length = 0;
    await written;
    const read = async (path: string) => `${(await client.getData(path, { decompressed: compressed })).data}`;
    expect([await read('/a'), await read('/b')]).toEqual(['aaaa', 'bbbb']);
  });

  it('has the ACL of the call, although the list changes before it is sent', async () => {
    const acl = [...CREATOR_ALL_ACL];
    const created = client.create('/a/b', { acl, parents: true });
    acl.push(...OPEN_ACL);
    await created;
    expect(await codeOf(other.getData('/a/b'))).toBe('NO_AUTH');
  });
});

it('a transaction whose reply would be too large is not sent, and the largest one that fits is applied', async () => {
  // A chroot would make the request too large.
  await using client = await connect(server.connectString);
  await client.create('/n');
  const writes = (length: number) => client.transaction(Array.from({ length }, () => client.op.setData('/n', 'x')));
  await expect(writes(13_619)).rejects.toThrow(/the reply to this transaction would have 1048688 bytes/);
  expect(await writes(13_618)).toHaveLength(13_618);
  expect(await client.checkExists('/n')).toMatchObject({ version: 13_618 });
});
