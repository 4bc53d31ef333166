/** The cases of `largest-arguments.ts`. An operation without a case does not compile. */
import {
  type Acl,
  CREATOR_ALL_ACL,
  JuteWriter,
  type MultiOperation,
  OPEN_ACL,
  OpCode,
  type Operation,
  operations as ops,
  ZERO_ZXID,
} from 'zookeeper-protocol-ts';

export interface Case {
  readonly what: string;
  /** Sent before the measurement, on the same connection. `home` is an empty znode. */
  readonly setUp?: (home: string) => Buffer[];
  readonly send: (home: string) => Buffer[];
  /** What a single request stores or returns, if that is more than 1 MiB. */
  readonly mebibytes?: number;
}

/** `jute.maxbuffer`, less room for headers. */
const BYTES = 1_048_000;
const writer = new JuteWriter(BYTES);

function frame<Request>(operation: Operation<Request, unknown>, request: NoInfer<Request>): Buffer {
  const start = writer.startFrame();
  writer.writeInt(1);
  writer.writeInt(operation.opCode);
  operation.request.write(writer, request);
  writer.endFrame(start);
  return writer.take();
}

const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, index) => make(index));

/** Repeats the frames up to 1 MiB. */
const filled = (...frames: Buffer[]): Buffer[] =>
  times(Math.round(BYTES / Buffer.concat(frames).length), () => frames).flat();

/** The fields of all requests about one znode. */
const at = (path: string, more: { data?: Buffer; acl?: readonly Acl[]; flags?: number } = {}) => ({
  ...{ path, data: null, acl: OPEN_ACL, flags: 0, version: -1, watch: true, ttlMs: 3_600_000, mode: 1, type: 3 },
  ...more,
});
type OnZnode = Operation<{ readonly path: string }, unknown>;

const DATA = Buffer.alloc(BYTES, 'x');
const LONG_PATH = '/a'.repeat(BYTES / 2);
const DEPTH = 2000;
const DEEP = '/d'.repeat(DEPTH);
const longAcl = (user: string): Acl[] => [
  ...times(38_000, (i) => ({ perms: 31, id: { scheme: 'ip', id: `10.${i >> 8}.${i & 255}.1` } })),
  { perms: 31, id: { scheme: 'digest', id: `${user}:x` } },
  { perms: 31, id: { scheme: 'ip', id: '127.0.0.1' } },
];

const create = (...fields: Parameters<typeof at>): Buffer => frame(ops.create, at(...fields));
const auth = (credentials: Buffer): Buffer => frame(ops.auth, { type: 0, scheme: 'digest', auth: credentials });
const identities = (): Buffer[] => times(500, (i) => auth(Buffer.from(`${i}:x`)));
const ephemerals = (home: string): Buffer[] => times(30_000, (i) => create(`${home}/${i}`, { flags: 1 }));
const part = (type: MultiOperation['type'], ...fields: Parameters<typeof at>): MultiOperation => ({
  type,
  request: at(...fields),
});

/** What all cases share. */
export const TREE = (): Buffer[] => [
  create('/acl', { acl: longAcl('') }),
  create('/data', { data: DATA }),
  create('/wide'),
  ...times(100_000, (i) => create(`/wide/${i}`)),
  ...times(DEPTH, (i) => create('/d'.repeat(i + 1))),
  create('/zookeeper/quota/wide'),
  create('/zookeeper/quota/wide/zookeeper_limits', { data: Buffer.from('count=-1,bytes=-1') }),
];

export const ORDINARY: Case = {
  what: 'create, read, write and delete, with 100 bytes',
  send: (home) => {
    const request = { ...at(`${home}/znode`, { data: DATA.subarray(0, 100) }), watch: false };
    return filled(
      frame(ops.create, request),
      frame(ops.getData, request),
      frame(ops.setData, request),
      frame(ops.delete, request),
    );
  },
};

const on = (operation: OnZnode, what: string, ...fields: Parameters<typeof at>): Case => ({
  what,
  send: () => filled(frame(operation, at(...fields))),
});
const longPath = (operation: OnZnode): Case => on(operation, 'a path of 1 MB', LONG_PATH);
const checked = (operation: OnZnode, path = '/acl'): Case[] => [
  longPath(operation),
  { ...on(operation, '38,000 ACL entries, 500 identities', path), setUp: identities },
];
const creating = (operation: OnZnode, flags: number): Case[] => [
  { what: '1 MB of data', send: (home) => [frame(operation, at(`${home}/a`, { data: DATA, flags }))] },
  { what: '38,000 ACL entries', send: (home) => [frame(operation, at(`${home}/a`, { acl: longAcl(home), flags }))] },
];
const watches = () => ({
  ...{ relativeZxid: ZERO_ZXID, dataWatches: [], childWatches: [], persistentWatches: [] },
  existWatches: times(104_000, (i) => `/${i}`),
});
const STATS = '/zookeeper/quota/wide/zookeeper_stats';

export const CASES: Record<keyof typeof ops, readonly Case[]> = {
  create: [
    ...creating(ops.create, 0),
    longPath(ops.create),
    {
      ...on(ops.create, '`auth` for 64,000 entries, refused', '/acl', {
        acl: times(128, (perms) => ({ perms, id: { scheme: 'auth', id: '' } })),
      }),
      setUp: identities,
    },
  ],
  create2: creating(ops.create2, 0),
  createContainer: creating(ops.createContainer, 4),
  createTTL: creating(ops.createTTL, 5),
  delete: checked(ops.delete, '/acl/missing'),
  exists: checked(ops.exists),
  getData: [...checked(ops.getData), on(ops.getData, '1 MB of data', '/data')],
  setData: [
    ...checked(ops.setData),
    on(ops.setData, '1 MB of data', '/data', { data: DATA }),
    { ...on(ops.setData, '2,000 levels below a recursive watch', DEEP), setUp: () => [frame(ops.addWatch, at('/d'))] },
  ],
  getACL: checked(ops.getACL),
  setACL: [
    {
      what: '38,000 entries, then a read',
      send: (home) => [frame(ops.setACL, at(home, { acl: longAcl(home) })), frame(ops.exists, at(home))],
    },
    on(ops.setACL, 'on 1 MB of data', '/data'),
  ],
  getChildren: [...checked(ops.getChildren), on(ops.getChildren, '100,000 children', '/wide')],
  getChildren2: [
    {
      what: '100,000 children, behind a write',
      send: (home) => [frame(ops.setData, at(home)), ...filled(frame(ops.getChildren2, at('/wide')))],
    },
    on(ops.getChildren2, '100,000 children', '/wide'),
  ],
  getAllChildrenNumber: [on(ops.getAllChildrenNumber, '100,000 children', '/wide')],
  sync: [longPath(ops.sync)],
  ping: [{ what: 'none', send: () => filled(frame(ops.ping, undefined)) }],
  check: [longPath(ops.check)],
  multi: [
    {
      what: '49,000 checks of 38,000 ACL entries',
      send: () => [
        frame(
          ops.multi,
          times(49_000, () => part(OpCode.check, '/acl')),
        ),
      ],
    },
    {
      what: '16,000 creates',
      send: (home) => [
        frame(
          ops.multi,
          times(16_000, (i) => part(OpCode.create, `${home}/${i}`)),
        ),
      ],
    },
    {
      what: '2,000 creates with `auth` for 500 identities',
      mebibytes: 47,
      setUp: identities,
      send: (home) => [
        frame(
          ops.multi,
          times(2000, (i) => part(OpCode.create, `${home}/${i}`, { acl: CREATOR_ALL_ACL })),
        ),
      ],
    },
    {
      what: '7,000 recounts of a quota',
      send: () => [
        frame(
          ops.multi,
          times(14_000, (i) => part(i % 2 ? OpCode.delete : OpCode.create, STATS)),
        ),
      ],
    },
    {
      what: 'failing behind a large one',
      send: (home) => [
        frame(
          ops.multi,
          times(30_000, () => part(OpCode.setData, home)),
        ),
        ...times(2000, () => frame(ops.multi, [part(OpCode.setData, home), part(OpCode.check, '/missing')])),
      ],
    },
  ],
  multiRead: [
    {
      what: '58,000 reads of 38,000 ACL entries',
      mebibytes: 4,
      send: () => [
        frame(
          ops.multiRead,
          times(58_000, () => part(OpCode.getData, '/acl')),
        ),
      ],
    },
    {
      what: '70 times 100,000 children',
      mebibytes: 59,
      send: () => [
        frame(
          ops.multiRead,
          times(70, () => part(OpCode.getChildren, '/wide')),
        ),
      ],
    },
  ],
  reconfig: [
    {
      what: '1 MB of members',
      send: () => [
        frame(ops.reconfig, { joiningServers: null, leavingServers: null, newMembers: LONG_PATH, configId: -1n }),
      ],
    },
  ],
  addWatch: [longPath(ops.addWatch)],
  checkWatches: [longPath(ops.checkWatches)],
  removeWatches: [longPath(ops.removeWatches)],
  setWatches: [{ what: '104,000 paths', send: () => [frame(ops.setWatches, watches())] }],
  setWatches2: [
    {
      what: '104,000 recursive paths',
      send: () => [
        frame(ops.setWatches2, { ...watches(), existWatches: [], persistentRecursiveWatches: watches().existWatches }),
      ],
    },
  ],
  auth: [
    { what: '1 MB of credentials', send: () => [auth(DATA)] },
    { what: '500 identities, repeated', send: () => filled(...identities()) },
  ],
  sasl: [{ what: 'a token of 1 MB', send: () => [frame(ops.sasl, { token: DATA })] }],
  whoAmI: [{ what: '500 identities', setUp: identities, send: () => filled(frame(ops.whoAmI, undefined)) }],
  closeSession: [{ what: '30,000 ephemerals', setUp: ephemerals, send: () => [frame(ops.closeSession, undefined)] }],
  getEphemerals: [
    {
      what: '30,000 that do not match',
      setUp: ephemerals,
      send: () => filled(frame(ops.getEphemerals, { prefixPath: '/none' })),
    },
  ],
};
