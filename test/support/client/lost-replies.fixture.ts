/** Every kind of write loses its request or its reply, while another client acts or rests. Each row has the one right outcome. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { type CuratorFramework, connect, OPEN_ACL, Permission } from 'zookeeper-client-ts';
import { InterProcessMutex, SharedValue } from 'zookeeper-recipes-ts';
import { TcpProxy } from './tcp-proxy.fixture.ts';

type Act = (client: CuratorFramework) => Promise<unknown>;

interface Row {
  readonly call: Act;
  readonly loses: 'request' | 'reply';
  readonly meanwhile?: Act;
  /** `resolved`, or the error's code. */
  readonly outcome: string;
  /** The znodes that differ from {@link START} afterwards, as `data vVERSION aACL-VERSION`. Null for a deleted one. */
  readonly changes: Record<string, string | null>;
}

/** `/busy` has lost a child before. */
const START = { '/a': 'old v0 a0', '/busy': ' v0 a0', '/busy/a': 'old v0 a0', '/log': ' v0 a0' };
const ACL = OPEN_ACL.map(({ id }) => ({ id, perms: Permission.ALL & ~Permission.DELETE }));
const UNKNOWN = 'CONNECTION_LOSS';
const FIRST = '/log/n-0000000000';

const create =
  (path: string, options = {}): Act =>
  (client) =>
    client.create(path, { data: 'new', ...options });
const set =
  (data: string, options = {}): Act =>
  (client) =>
    client.setData('/a', data, options);
const remove =
  (path: string, options = {}): Act =>
  (client) =>
    client.delete(path, options);
const append = (mode: string, options = {}) => create('/log/n-', { mode, ...options });
const setAcl =
  (options = {}): Act =>
  (client) =>
    client.setACL('/a', ACL, options);
const transfer: Act = (client) =>
  client.transaction([client.op.setData('/a', 'new', { version: 0 }), client.op.setData('/busy/a', 'new')]);
const elsewhere: Act = (client) => client.setData('/log', 'other');
const consume: Act = async (client) => client.delete(`/log/${(await client.getChildren('/log'))[0]}`);

const NEW = 'new v0 a0';
const ELSEWHERE = { '/log': 'other v1 a0' };

// biome-ignore format: one row a line
const ROWS: Record<string, Row> = {
  'a create is sent again': { call: create('/busy/b'), loses: 'request', meanwhile: elsewhere, outcome: 'resolved', changes: { '/busy/b': NEW, ...ELSEWHERE } },
  'a create is sent again beside new siblings': { call: create('/log/b'), loses: 'request', meanwhile: create('/log/c'), outcome: 'resolved', changes: { '/log/b': NEW, '/log/c': NEW } },
  'a create is refused for an old znode': { call: create('/a'), loses: 'reply', meanwhile: elsewhere, outcome: 'NODE_EXISTS', changes: ELSEWHERE },
  "a create is refused for a rival's znode": { call: create('/log/b'), loses: 'request', meanwhile: create('/log/b', { data: 'rival' }), outcome: 'NODE_EXISTS', changes: { '/log/b': 'rival v0 a0' } },
  'a create is not refused for its own znode': { call: create('/b'), loses: 'reply', outcome: UNKNOWN, changes: { '/b': NEW } },
  "a create does not take a rival's equal znode for its own": { call: create('/b'), loses: 'request', meanwhile: create('/b'), outcome: UNKNOWN, changes: { '/b': NEW } },
  'a create does not bring back what was consumed': { call: create('/log/b'), loses: 'reply', meanwhile: consume, outcome: UNKNOWN, changes: {} },
  'a create does not bring back what went with its parent': { call: create('/log/b', { parents: true }), loses: 'reply', meanwhile: remove('/log', { children: true }), outcome: UNKNOWN, changes: { '/log': null } },
  'an ephemeral create knows its znode': { call: create('/b', { mode: 'EPHEMERAL' }), loses: 'reply', outcome: 'resolved', changes: { '/b': NEW } },
  "an ephemeral create is refused for a rival's": { call: create('/log/b', { mode: 'EPHEMERAL' }), loses: 'request', meanwhile: create('/log/b', { mode: 'EPHEMERAL' }), outcome: 'NODE_EXISTS', changes: { '/log/b': NEW } },
  'an idempotent create accepts its data': { call: create('/b', { idempotent: true }), loses: 'reply', outcome: 'resolved', changes: { '/b': NEW } },
  'orSetData accepts its data': { call: create('/b', { orSetData: true }), loses: 'reply', outcome: 'resolved', changes: { '/b': NEW } },
  'orSetData leaves a later write': { call: create('/b', { orSetData: true }), loses: 'reply', meanwhile: (other) => other.setData('/b', 'later'), outcome: UNKNOWN, changes: { '/b': 'later v1 a0' } },
  'a sequential create is sent again': { call: append('PERSISTENT_SEQUENTIAL'), loses: 'request', meanwhile: elsewhere, outcome: 'resolved', changes: { [FIRST]: NEW, ...ELSEWHERE } },
  'a sequential create makes no second znode': { call: append('PERSISTENT_SEQUENTIAL'), loses: 'reply', outcome: UNKNOWN, changes: { [FIRST]: NEW } },
  'an ephemeral sequential create knows its znode': { call: append('EPHEMERAL_SEQUENTIAL'), loses: 'reply', meanwhile: append('EPHEMERAL_SEQUENTIAL'), outcome: 'resolved', changes: { [FIRST]: NEW, '/log/n-0000000001': NEW } },
  'a protected create knows its znode': { call: append('PERSISTENT_SEQUENTIAL', { protect: true }), loses: 'reply', outcome: 'resolved', changes: { [FIRST]: NEW } },
  'a protected create does not bring back what was consumed': { call: append('PERSISTENT_SEQUENTIAL', { protect: true }), loses: 'reply', meanwhile: consume, outcome: UNKNOWN, changes: {} },
  'a setData is sent again': { call: set('new'), loses: 'request', meanwhile: elsewhere, outcome: 'resolved', changes: { '/a': 'new v1 a0', ...ELSEWHERE } },
  'a setData is not applied twice': { call: set('new'), loses: 'reply', outcome: UNKNOWN, changes: { '/a': 'new v1 a0' } },
  'a setData leaves a later write': { call: set('new'), loses: 'reply', meanwhile: set('later'), outcome: UNKNOWN, changes: { '/a': 'later v2 a0' } },
  'an idempotent setData accepts its data': { call: set('new', { idempotent: true }), loses: 'reply', outcome: 'resolved', changes: { '/a': 'new v1 a0' } },
  'a setData is not refused for its own version': { call: set('new', { version: 0 }), loses: 'reply', outcome: UNKNOWN, changes: { '/a': 'new v1 a0' } },
  "a setData is refused for a rival's version": { call: set('new', { version: 0 }), loses: 'request', meanwhile: set('rival'), outcome: 'BAD_VERSION', changes: { '/a': 'rival v1 a0' } },
  "a setData does not take a rival's equal data for its own": { call: set('new', { version: 0 }), loses: 'request', meanwhile: set('new'), outcome: UNKNOWN, changes: { '/a': 'new v1 a0' } },
  'an idempotent setData is not refused after a later write': { call: set('new', { version: 0, idempotent: true }), loses: 'reply', meanwhile: set('later'), outcome: UNKNOWN, changes: { '/a': 'later v2 a0' } },
  'a delete is sent again': { call: remove('/a'), loses: 'request', meanwhile: set('later'), outcome: 'resolved', changes: { '/a': null } },
  'a delete is not refused for its own effect': { call: remove('/a'), loses: 'reply', outcome: UNKNOWN, changes: { '/a': null } },
  "a delete does not take a rival's for its own": { call: remove('/a'), loses: 'request', meanwhile: remove('/a'), outcome: UNKNOWN, changes: { '/a': null } },
  'a quiet delete accepts that the znode is gone': { call: remove('/a', { quietly: true }), loses: 'reply', outcome: 'resolved', changes: { '/a': null } },
  'a delete leaves a successor': { call: remove('/a', { version: 0 }), loses: 'reply', meanwhile: create('/a'), outcome: UNKNOWN, changes: { '/a': NEW } },
  'a quiet, guaranteed and recursive delete leaves a successor': { call: remove('/a', { quietly: true, guaranteed: true, children: true }), loses: 'reply', meanwhile: create('/a'), outcome: UNKNOWN, changes: { '/a': NEW } },
  'a recursive delete is sent again': { call: remove('/busy', { children: true }), loses: 'request', meanwhile: elsewhere, outcome: 'resolved', changes: { '/busy': null, '/busy/a': null, ...ELSEWHERE } },
  'a setACL is sent again': { call: setAcl(), loses: 'request', meanwhile: elsewhere, outcome: 'resolved', changes: { '/a': 'old v0 a1', ...ELSEWHERE } },
  'a setACL is not applied twice': { call: setAcl(), loses: 'reply', outcome: UNKNOWN, changes: { '/a': 'old v0 a1' } },
  'a setACL is not refused for its own version': { call: setAcl({ version: 0 }), loses: 'reply', outcome: UNKNOWN, changes: { '/a': 'old v0 a1' } },
  'a transaction is sent again if one operation has left no trace': { call: transfer, loses: 'request', meanwhile: (other) => other.setData('/busy/a', 'other'), outcome: 'resolved', changes: { '/a': 'new v1 a0', '/busy/a': 'new v2 a0' } },
  'a transaction is not refused for its own versions': { call: transfer, loses: 'reply', outcome: UNKNOWN, changes: { '/a': 'new v1 a0', '/busy/a': 'new v1 a0' } },
  'a transaction of checks is sent again': { call: (client) => client.transaction([client.op.check('/a')]), loses: 'reply', meanwhile: elsewhere, outcome: 'resolved', changes: ELSEWHERE },
  'a block of retry does not repeat an unknown write': { call: (client) => client.retry(() => set('new')(client)), loses: 'reply', outcome: UNKNOWN, changes: { '/a': 'new v1 a0' } },
  'writes that are sent again keep their order': { call: (client) => Promise.all([set('1')(client), set('2')(client), client.waitForState('SUSPENDED').then(() => set('3')(client))]), loses: 'request', meanwhile: elsewhere, outcome: 'resolved', changes: { '/a': '3 v3 a0', ...ELSEWHERE } },
  'of two creates of one ephemeral, not both resolve': { call: (client) => Promise.all([1, 2].map(() => create('/b', { mode: 'EPHEMERAL' })(client))), loses: 'reply', outcome: UNKNOWN, changes: { '/b': NEW } },
};

async function treeOf(client: CuratorFramework, path = '/'): Promise<Record<string, string>> {
  const tree: Record<string, string> = {};
  for (const name of await client.getChildren(path)) {
    const child = `${path === '/' ? '' : path}/${name}`;
    const { data, stat } = await client.getData(child);
    tree[child.replace(/_c_.{36}-/, '')] = `${data} v${stat.version} a${stat.aversion}`;
    Object.assign(tree, await treeOf(client, child));
  }
  return tree;
}

let trees = 0;

/** Two clients in a tree of their own. The first one reaches the server through a proxy. */
async function stage(port: number) {
  const root = `/lost-${process.pid}-${trees++}`;
  const proxy = await TcpProxy.start(port);
  await using admin = await connect(`127.0.0.1:${port}`);
  await admin.create(root);
  const other = await connect(`127.0.0.1:${port}${root}`);
  for (const path of [...Object.keys(START), '/busy/gone'])
    await other.create(path, { data: /a$/.test(path) ? 'old' : '' });
  await other.delete('/busy/gone');
  const client = await connect(`${proxy.connectString}${root}`);
  // The server is recognized, so the next request is the call's.
  await client.create('/warm').then(() => client.delete('/warm'));
  return {
    client,
    other,
    async lose({ call, loses, meanwhile }: Pick<Row, 'call' | 'loses' | 'meanwhile'>): Promise<string> {
      const lastZxid = () => other.sync('/').then(() => other.zookeeper.lastZxid);
      const before = await lastZxid();
      proxy.silence([loses], { onlyPresent: true });
      const outcome = call(client).then(
        () => 'resolved',
        (error) => error.code ?? error,
      );
      await sleep(10);
      if (loses === 'reply') await vi.waitFor(async () => expect(await lastZxid()).toBeGreaterThan(before), 2000);
      await meanwhile?.(other);
      proxy.reset();
      return outcome;
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([client.close(), other.close()]);
      await proxy.close();
    },
  };
}

/** Nobody else may write to the server meanwhile. */
export function testLostReplies(port: () => number): void {
  it.each(Object.entries(ROWS))('%s', async (_, row) => {
    await using run = await stage(port());
    expect(await run.lose(row)).toBe(row.outcome);
    await run.client.sync('/');
    const tree = Object.entries({ ...START, ...row.changes }).filter(([, state]) => state !== null);
    expect(await treeOf(run.other)).toEqual(Object.fromEntries(tree));
  });

  it('a setACL of a znode whose ACL has changed before is sent again if nothing else has happened', async () => {
    await using run = await stage(port());
    await setAcl()(run.client);
    expect(await run.lose({ call: setAcl(), loses: 'request' })).toBe('resolved');
    expect(await run.other.checkExists('/a')).toMatchObject({ aversion: 2 });
  });

  it("a lock's transaction is not refused for its own versions", async () => {
    await using run = await stage(port());
    const held = await new InterProcessMutex(run.client, '/lock').acquire();
    const call = () => held.transaction([held.op.setData('/a', 'new', { version: 0 })]);
    expect(await run.lose({ call, loses: 'reply' })).toBe(UNKNOWN);
  });

  it('a shared value that is set accepts its data, and leaves a later one', async () => {
    await using run = await stage(port());
    await using value = await new SharedValue(run.client, '/a', Buffer.from('seed')).start();
    expect(await run.lose({ call: () => value.setValue(Buffer.from('1')), loses: 'reply' })).toBe('resolved');
    const call = () => value.setValue(Buffer.from('2'));
    expect(await run.lose({ call, loses: 'reply', meanwhile: set('later') })).toBe(UNKNOWN);
    expect((await treeOf(run.other))['/a']).toBe('later v3 a0');
  });
}
