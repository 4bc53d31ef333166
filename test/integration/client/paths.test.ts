/** What the client does about paths that are missing, undefined or protected, against a real server. */
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { type ConnectOptions, connect, SchemaSet } from 'zookeeper-client-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';

let server: TestingServer;
beforeEach(async () => {
  server = await TestingServer.start();
  onTestFinished(() => server.close());
});

async function connected(options: ConnectOptions = {}, chroot = '') {
  const client = await connect(server.connectString + chroot, options);
  onTestFinished(() => client.close());
  return client;
}

const READ_AND_CREATE = [{ perms: 5, id: { scheme: 'world', id: 'anyone' } }];

it('every call that creates parents names a missing chroot', async () => {
  const client = await connected({}, '/apps/billing');
  await expect(client.create('/a/b', { parents: true })).rejects.toThrow('/apps/billing');
  await expect(client.create('/a/b/c', { containers: true })).rejects.toThrow('/apps/billing');
  await expect(client.createContainers('/a/b')).rejects.toThrow('/apps/billing');
  await expect(client.ensurePath('/a/b')).rejects.toThrow('/apps/billing');
});

describe('ensurePath', () => {
  it('creates empty znodes with the ACL, and leaves existing ones as they are', async () => {
    const client = await connected({ namespace: 'app', defaultData: 'default' });
    const { stat } = await client.create('/a', { storingStat: true });
    await Promise.all(['/a/b/c', '/a/b/c', '/a', '/'].map((path) => client.ensurePath(path, { acl: READ_AND_CREATE })));
    expect(await client.checkExists('/a')).toMatchObject({ mzxid: stat.mzxid, aversion: 0 });
    for (const path of ['/app/a/b', '/app/a/b/c']) {
      expect(await client.zookeeper.getACL(path)).toMatchObject({ acl: READ_AND_CREATE, stat: { dataLength: 0 } });
    }
  });

  it('obeys the schema', async () => {
    const client = await connected({ schemaSet: new SchemaSet([{ name: 'a', path: '/a', ephemeral: 'must' }]) });
    await expect(client.ensurePath('/a')).rejects.toMatchObject({ code: 'SCHEMA_VIOLATION' });
  });
});

describe('a namespace', () => {
  it('can be read', async () => {
    const client = await connected({ namespace: 'apps/billing' });
    expect([client, client.usingNamespace('x'), client.usingNamespace(null)].map((each) => each.namespace)).toEqual([
      'apps/billing',
      'x',
      '',
    ]);
  });

  it('is created again by every call that needs it', async () => {
    const client = await connected({ namespace: 'apps/billing' });
    await client.sync('/');
    for (const call of [
      () => Promise.all(['/a', '/b'].map((path) => client.transaction([client.op.create(path)]))),
      () => client.transaction([client.op.create('/', { mode: 'PERSISTENT_SEQUENTIAL' })]),
      () => client.transaction([client.op.check('/')]),
      () => client.getChildren('/'),
      () => client.getData('/'),
      () => client.setData('/', 'x'),
      () => client.getACL('/'),
    ]) {
      await client.usingNamespace(null).delete('/apps', { children: true });
      await call();
    }
    await expect(client.transaction([client.op.create('/a/b')])).rejects.toMatchObject({ code: 'NO_NODE' });
  });
});

it('an argument that is given and undefined is refused', async () => {
  const client = await connected();
  const missing = undefined as never;
  const reads = ['checkExists', 'getData', 'getChildren', 'getACL', 'getConfig', 'sync'] as const;
  const writes = [
    'create',
    'delete',
    'setData',
    'setACL',
    'transaction',
    'reconfig',
    'ensurePath',
    'createContainers',
  ] as const;
  for (const name of [...reads, ...writes]) {
    await expect(Reflect.apply(client[name], client, [missing]), name).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
    });
  }
  await expect(client.setACL('/', missing)).rejects.toMatchObject({ argument: 'acl' });
  expect(() => client.watches().remove(missing)).toThrow('watcher');
});

it('a flag that is no boolean is refused', async () => {
  const client = await connected();
  await client.ensurePath('/a/b');
  for (const text of ['false', '0', 'true', 0, 1] as never[]) {
    await expect(client.delete('/a', { children: text })).rejects.toMatchObject({ argument: 'children' });
    await expect(client.create('/a', { orSetData: text })).rejects.toMatchObject({ argument: 'orSetData' });
  }
  expect(await client.getChildren('/a')).toEqual(['b']);
});

it('a tree with a protected znode is refused before anything is deleted', async () => {
  const schemas = [
    { name: 'top', path: '/top' },
    { name: 'settings', path: /.*\/settings/, canBeDeleted: false },
  ];
  const client = await connected({ namespace: 'app', schemaSet: new SchemaSet(schemas, { useDefaultSchema: false }) });
  const other = await connected({ namespace: 'app' });
  for (const path of ['/top/a', '/top/m/settings', '/top/z']) await other.ensurePath(path);
  await expect(client.delete('/top', { children: true })).rejects.toMatchObject({
    code: 'SCHEMA_VIOLATION',
    path: '/top/m/settings',
  });
  expect(await other.zookeeper.getAllChildrenNumber('/app/top')).toBe(4);
  await other.delete('/top/m/settings');
  await client.delete('/top', { children: true });
  expect(await other.checkExists('/top')).toBeUndefined();
});
