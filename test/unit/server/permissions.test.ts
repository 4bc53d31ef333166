/** Every operation, called by a client without any permission: what is refused, returned, watched and logged. */
import { describe, expect, it } from 'vitest';
import {
  CREATOR_ALL_ACL,
  type ErrorCodeName,
  errorCodeName,
  OPEN_ACL,
  OpCode,
  type Operation,
  operations,
  Permission,
  toZxid,
} from 'zookeeper-protocol-ts';
import { type MemoryClient, MemoryMachine } from '../../support/server/memory-machine.ts';

type Name = keyof typeof operations;
type RequestOf<N extends Name> = ReturnType<(typeof operations)[N]['request']['read']>;

interface Row<N extends Name> {
  readonly request: RequestOf<N>;
  readonly code: ErrorCodeName;
  /** Default: no byte. */
  readonly returns?: unknown;
  /** How many the server keeps. None of them may send an event. Default: 0. */
  readonly watches?: number;
  /** The new lines of the run log. Default: none. */
  readonly logs?: readonly RegExp[];
}

const path = '/private';
const child = '/private/child';
const data = Buffer.from('hush');
const create = { path: '/private/new', data, acl: OPEN_ACL, flags: 0 };
const watch = { path, watch: true };
const restored = { relativeZxid: toZxid(0n), dataWatches: [path], existWatches: [child], childWatches: [path] };
const refusedPart = { type: OpCode.error, err: -102 };

const TABLE: { readonly [N in Name]: Row<N> } = {
  create: { request: create, code: 'NO_AUTH' },
  create2: { request: { ...create, path: child }, code: 'NO_AUTH' },
  createContainer: { request: { ...create, flags: 4 }, code: 'NO_AUTH' },
  createTTL: { request: { ...create, flags: 5, ttlMs: 1000 }, code: 'NO_AUTH' },
  delete: { request: { path: child, version: -1 }, code: 'NO_AUTH' },
  exists: { request: watch, code: 'NO_AUTH' },
  getData: { request: watch, code: 'NO_AUTH' },
  setData: { request: { path, data, version: 7 }, code: 'NO_AUTH' },
  getACL: { request: { path }, code: 'NO_AUTH' },
  setACL: { request: { path, acl: OPEN_ACL, version: -1 }, code: 'NO_AUTH' },
  getChildren: { request: watch, code: 'NO_AUTH' },
  getChildren2: { request: watch, code: 'NO_AUTH' },
  getAllChildrenNumber: { request: { path }, code: 'NO_AUTH' },
  getEphemerals: { request: { prefixPath: path }, code: 'OK', returns: { ephemerals: [] } },
  sync: { request: { path }, code: 'OK', returns: { path } },
  ping: { request: undefined, code: 'OK' },
  check: { request: { path, version: 0 }, code: 'UNIMPLEMENTED', logs: [/ended: it asked for check/] },
  multi: { request: [{ type: OpCode.check, request: { path, version: 7 } }], code: 'OK', returns: [refusedPart] },
  multiRead: {
    request: [
      { type: OpCode.getData, request: watch },
      { type: OpCode.getChildren, request: watch },
    ],
    code: 'OK',
    returns: [refusedPart, refusedPart],
  },
  reconfig: {
    request: { joiningServers: null, leavingServers: '1', newMembers: null, configId: -1n },
    code: 'RECONFIG_DISABLED',
  },
  addWatch: { request: { path, mode: 1 }, code: 'OK', returns: { err: 0 }, watches: 1 },
  checkWatches: { request: { path, type: 3 }, code: 'NO_WATCHER' },
  removeWatches: { request: { path, type: 3 }, code: 'NO_WATCHER' },
  setWatches: { request: restored, code: 'OK', watches: 3 },
  setWatches2: {
    request: { ...restored, persistentWatches: [path], persistentRecursiveWatches: ['/'] },
    code: 'OK',
    watches: 5,
  },
  auth: {
    request: { type: 0, scheme: 'digest', auth: Buffer.from('owner:guess') },
    code: 'OK',
    logs: [/^session 0x\w+: authentication by digest succeeded for [/\d.:]+$/],
  },
  sasl: { request: { token: data }, code: 'OK', returns: { token: null }, logs: [/no SASL configured/] },
  whoAmI: { request: undefined, code: 'OK', returns: { clientInfo: [{ authScheme: 'ip', user: '10.0.0.1' }] } },
  closeSession: { request: undefined, code: 'OK', logs: [/ended: session 0x\w+ is closed$/] },
};

/** A server on which the owner has a protected znode, an ephemeral child and a watch. */
function start() {
  const machine = new MemoryMachine({ extendedTypesEnabled: true, enforceQuota: true });
  const [owner, stranger] = [machine.join(), machine.join()];
  function call<N extends Name>(client: MemoryClient, name: N, request: RequestOf<N>) {
    const operation: Operation<unknown, unknown> = operations[name];
    const at = client.replies.length;
    client.ask(operation, request);
    machine.run();
    const returns = client.lastBody.remaining === 0 ? undefined : operation.response.read(client.lastBody);
    return { code: errorCodeName(client.replies[at]?.err ?? Number.NaN), returns };
  }
  call(owner, 'auth', { type: 0, scheme: 'digest', auth: Buffer.from('owner:hush') });
  call(owner, 'create', { path, data, acl: CREATOR_ALL_ACL, flags: 0 });
  call(owner, 'create', { path: child, data, acl: CREATOR_ALL_ACL, flags: 1 });
  call(owner, 'addWatch', { path, mode: 1 });
  return { machine, owner, stranger, call };
}

describe('a client without permissions', () => {
  it.each(Object.keys(operations) as Name[])('calls %s', (name) => {
    expect(TABLE, 'each operation needs a row').toHaveProperty(name);
    const { request, code, returns, watches = 0, logs = [] } = TABLE[name];
    const { machine, owner, stranger, call } = start();
    const { digest } = machine.server.database.tree;
    machine.lines.length = 0;

    expect(call(stranger, name, request)).toEqual({ code, returns });
    expect(machine.server.database.tree.digest).toBe(digest);
    expect(machine.server.view().watches.total).toBe(1 + watches);
    expect(machine.lines).toEqual(logs.map((line) => expect.stringMatching(line)));

    call(owner, 'setData', { path, data, version: -1 });
    call(owner, 'delete', { path: child, version: -1 });
    call(owner, 'create', { ...create, acl: CREATOR_ALL_ACL });
    expect([owner.events, stranger.events]).toEqual([3, 0]);
  });
});

describe.each(['zookeeper_limits', 'zookeeper_stats'])('%s of a protected znode', (name) => {
  const above = '/zookeeper/quota/private';
  const quota = { path: `${above}/${name}`, data: Buffer.from('count=9,bytes=-1'), acl: OPEN_ACL, flags: 0 };
  const request = { ...quota, version: -1, watch: true };
  const READS = ['exists', 'getData', 'getChildren', 'getChildren2', 'getACL', 'getAllChildrenNumber'] as const;
  const WRITES = ['setData', 'setACL', 'delete', 'create'] as const;

  it.each([
    { perms: 0, read: 'NO_AUTH', write: 'NO_AUTH' },
    { perms: Permission.ALL & ~Permission.ADMIN, read: 'OK', write: 'NO_AUTH' },
    { perms: Permission.READ | Permission.ADMIN, read: 'OK', write: 'OK' },
  ])('with the permissions $perms on it: reads $read, writes $write', ({ perms, read, write }) => {
    const { owner, stranger, call } = start();
    call(owner, 'setACL', {
      path,
      acl: [...CREATOR_ALL_ACL, { perms, id: { scheme: 'world', id: 'anyone' } }],
      version: -1,
    });
    expect(call(stranger, 'create', { ...quota, path: above }).code).toBe('OK');
    call(stranger, 'addWatch', { path: above, mode: 1 });
    expect(call(owner, 'create', quota).code).toBe('OK');
    call(owner, 'setData', request);
    expect(stranger.events).toBe(read === 'OK' ? 2 : 0);
    for (const each of READS) expect(call(stranger, each, request).code, each).toBe(read);
    for (const each of WRITES) expect(call(stranger, each, request).code, each).toBe(write);
  });

  it('is also protected in a multi and a multiRead, and from children that would block its deletion', () => {
    const { owner, stranger, call } = start();
    for (const each of [above, quota.path]) call(owner, 'create', { ...quota, path: each });
    expect(call(stranger, 'multiRead', [{ type: OpCode.getData, request }]).returns).toEqual([refusedPart]);
    expect(call(stranger, 'multi', [{ type: OpCode.check, request }]).returns).toEqual([refusedPart]);
    expect(call(stranger, 'create', { ...quota, path: `${quota.path}/x` }).code).toBe('NO_AUTH');
  });

  it('follows the nearest existing parent if the znode is missing', () => {
    const { owner, stranger, call } = start();
    for (const each of ['', '/a', '/a/b']) call(stranger, 'create', { ...quota, path: above + each });
    const deep = { ...request, path: `${above}/a/b/${name}` };
    expect([stranger, owner].map((client) => call(client, 'create', deep).code)).toEqual(['NO_AUTH', 'OK']);
    expect(call(stranger, 'getData', deep).code).toBe('NO_AUTH');
    for (const each of [child, path]) call(owner, 'delete', { path: each, version: -1 });
    expect(call(stranger, 'delete', deep).code).toBe('OK');
  });
});
