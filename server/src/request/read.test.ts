/** What each read answers, to whom, and the watch that it leaves. `exists` has a file of its own. */
import { describe, expect, it, vi } from 'vitest';
import {
  type Acl,
  ErrorCode,
  JuteReader,
  JuteWriter,
  OPEN_ACL,
  OpCode,
  operations,
  Permission,
  toSessionId,
  toXid,
  toZxid,
  WatcherType,
} from 'zookeeper-protocol-ts';
import { BEYOND_LIMIT, limitedMultiRequest, NO_ROOM } from 'zookeeper-protocol-ts/internal';
import { DataTree } from '../tree/data-tree.ts';
import { WatchTable } from '../watch/watch-table.ts';
import { read } from './read.ts';

const SESSION = toSessionId(7n);
const owner = { identities: [{ scheme: 'digest', id: 'owner:hash' }], isSuperuser: false };
const stranger = { identities: [{ scheme: 'ip', id: '10.0.0.1' }], isSuperuser: false };
const ownersAlone: readonly Acl[] = [{ perms: Permission.ALL, id: { scheme: 'digest', id: 'owner:hash' } }];

/** `/a` with three children, one of them an ephemeral of the session; `/closed`, which is the owner's alone. */
function newTree(): DataTree {
  const tree = new DataTree();
  let zxid = 0n;
  const add = (path: string, { acl = OPEN_ACL, owner = 0n, data = '' } = {}) =>
    tree.create({
      ...{ path, acl, owner, data: Buffer.from(data), parentCversion: -1, time: 0 },
      zxid: toZxid(++zxid),
    });
  add('/a', { data: 'text' });
  add('/a/c');
  add('/a/b');
  add('/a/e', { owner: SESSION });
  add('/closed', { acl: ownersAlone, data: 'secret' });
  return tree;
}

const KINDS = {
  getData: [OpCode.getData, operations.getData],
  getChildren: [OpCode.getChildren, operations.getChildren],
  getChildren2: [OpCode.getChildren2, operations.getChildren2],
  getACL: [OpCode.getACL, operations.getACL],
  multiRead: [OpCode.multiRead, operations.multiRead],
  getEphemerals: [OpCode.getEphemerals, operations.getEphemerals],
  getAllChildrenNumber: [OpCode.getAllChildrenNumber, operations.getAllChildrenNumber],
  whoAmI: [OpCode.whoAmI, operations.whoAmI],
} as const;

/** @returns the code, the answer if there is one, and what is watched at the path then */
function ask(kind: keyof typeof KINDS, request: object | undefined, origin = stranger) {
  const [type, { request: requestCodec, response }] = KINDS[kind];
  const bytes = new JuteWriter();
  requestCodec.write(bytes, request as never);
  const body = new JuteReader(bytes.take());
  const watches = new WatchTable<typeof stranger>();
  const writer = new JuteWriter();
  const error = read(
    { origin, sessionId: SESSION, xid: toXid(1), type, body, arrivedAt: 0 },
    newTree(),
    watches,
    writer,
  );
  const answer = error === ErrorCode.OK ? response.read(new JuteReader(writer.take())) : undefined;
  const path = request !== undefined && 'path' in request ? String(request.path) : '/';
  const watched = [WatcherType.Data, WatcherType.Children].filter((each) => watches.has(path, each, origin));
  return { error, answer, watched };
}

describe('a read', () => {
  it('gives data and Stat, and leaves a watch of the data', () => {
    expect(ask('getData', { path: '/a', watch: true })).toMatchObject({
      answer: { data: Buffer.from('text'), stat: { czxid: 1n, numChildren: 3, dataLength: 4 } },
      watched: [WatcherType.Data],
    });
    expect(ask('getData', { path: '/a', watch: false }).watched).toEqual([]);
  });

  it.each(['getChildren', 'getChildren2'] as const)(
    '%s gives the names, and leaves a watch of the children',
    (kind) => {
      const { answer, watched } = ask(kind, { path: '/a', watch: true });
      expect([...(answer as { children: string[] }).children].sort()).toEqual(['b', 'c', 'e']);
      expect(watched).toEqual([WatcherType.Children]);
      expect(ask(kind, { path: '/a', watch: false }).watched).toEqual([]);
      if (kind === 'getChildren2') expect(answer).toMatchObject({ stat: { czxid: 1n, numChildren: 3 } });
    },
  );

  it.each(['getData', 'getChildren', 'getChildren2', 'getACL', 'getAllChildrenNumber'] as const)(
    '%s is refused where there is no znode, and to who may not read it; then nothing is watched',
    (kind) => {
      const none = { answer: undefined, watched: [] };
      expect(ask(kind, { path: '/none', watch: true })).toEqual({ ...none, error: ErrorCode.NO_NODE });
      expect(ask(kind, { path: '/closed', watch: true })).toEqual({ ...none, error: ErrorCode.NO_AUTH });
      expect(ask(kind, { path: '/closed', watch: true }, owner).error).toBe(ErrorCode.OK);
    },
  );

  it('counts all znodes below a path', () => {
    expect(ask('getAllChildrenNumber', { path: '/a' }).answer).toEqual({ totalNumber: 3 });
  });

  it.each([
    [null, ['/a/e']],
    ['/a', ['/a/e']],
    ['/a/e', ['/a/e']],
    ['/b', []],
  ])('gives the ephemerals of the session that asks: below %s', (prefixPath, ephemerals) => {
    expect(ask('getEphemerals', { prefixPath }).answer).toEqual({ ephemerals });
  });

  it('tells who one is, without hashes', () => {
    expect(ask('whoAmI', undefined, owner).answer).toEqual({ clientInfo: [{ authScheme: 'digest', user: 'owner' }] });
  });

  it('of several at a time gives the result of each; one that is refused leaves the others alone', () => {
    const reads = ['/a', '/closed', '/none'].map((path) => ({ type: OpCode.getData, request: { path, watch: true } }));
    const { answer, watched } = ask('multiRead', reads);
    expect(answer).toMatchObject([
      { type: OpCode.getData, data: Buffer.from('text') },
      { type: OpCode.error, err: ErrorCode.NO_AUTH },
      { type: OpCode.error, err: ErrorCode.NO_NODE },
    ]);
    expect(watched).toEqual([]);
  });

  it.each([
    [8, [OpCode.getData, OpCode.getData, OpCode.getData]],
    [7, [OpCode.getData, BEYOND_LIMIT, OpCode.getData]],
    [NO_ROOM, [BEYOND_LIMIT, BEYOND_LIMIT, BEYOND_LIMIT]],
  ])('of several at a time leaves out what exceeds the limit %i of its client', (limit, outcomes) => {
    const [bytes, writer] = [new JuteWriter(), new JuteWriter()];
    const reads = ['/a', '/a', '/a/b'].map((path) => ({ type: OpCode.getData, request: { path, watch: false } }));
    limitedMultiRequest(limit).write(bytes, reads);
    const body = new JuteReader(bytes.take());
    const request = { origin: stranger, sessionId: SESSION, xid: toXid(1), type: OpCode.multiRead, body, arrivedAt: 0 };
    expect(read(request, newTree(), new WatchTable<typeof stranger>(), writer)).toBe(ErrorCode.OK);
    const results = operations.multiRead.response.read(new JuteReader(writer.take()));
    expect(results.map((result) => ('err' in result ? result.err : result.type))).toEqual(outcomes);
  });

  it.each([undefined, 1000, NO_ROOM])('of several at a time is refused above 64 MiB, with the limit %s', (limit) => {
    const tree = newTree();
    vi.spyOn(tree, 'data').mockReturnValue(Buffer.alloc(1024 * 1024));
    const outcomeOf = (count: number) => {
      const bytes = new JuteWriter();
      const reads = Array(count).fill({ type: OpCode.getData, request: { path: '/a', watch: false } });
      (limit === undefined ? operations.multiRead.request : limitedMultiRequest(limit)).write(bytes, reads);
      const body = new JuteReader(bytes.take());
      const request = {
        origin: stranger,
        sessionId: SESSION,
        xid: toXid(1),
        type: OpCode.multiRead,
        body,
        arrivedAt: 0,
      };
      return read(request, tree, new WatchTable<typeof stranger>(), new JuteWriter());
    };
    expect(outcomeOf(1000)).toBe(ErrorCode.MARSHALLING_ERROR);
    expect(tree.data).toHaveBeenCalledTimes(65);
    expect(outcomeOf(64)).toBe(ErrorCode.OK);
  });

  it('that can not be read itself is answered with the code for that', () => {
    const body = new JuteReader(Buffer.from([0, 0, 0, 9, 47]));
    const request = { origin: stranger, sessionId: SESSION, xid: toXid(1), type: OpCode.getData, body, arrivedAt: 0 };
    const error = read(request, newTree(), new WatchTable<typeof stranger>(), new JuteWriter());
    expect(error).toBe(ErrorCode.MARSHALLING_ERROR);
  });
});
