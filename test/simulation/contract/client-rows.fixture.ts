/** The rows of the client: `CuratorFramework`, its builders and streams, and `ZooKeeper`. */
import {
  CreateMode,
  type CuratorFramework,
  connect,
  EventType,
  hasCode,
  OPEN_ACL,
  READ_ACL,
  type Watcher,
  ZooKeeper,
} from 'zookeeper-client-ts';
import { states, watch } from 'zookeeper-client-ts/rx';
import {
  absent,
  bookkeeping,
  built,
  type Kind,
  lookedUp,
  loop,
  request,
  sessionRequest,
  subscription,
} from './kinds.fixture.ts';
import {
  and,
  type Call,
  closable,
  closing,
  firstFrom,
  firstOf,
  isText,
  type Options,
  PATH,
  type Row,
  rowsOf,
} from './row.fixture.ts';
import { SERVER, type Stage } from './stage.fixture.ts';

const NEW = `${PATH}/new`;
const CONFIG = '/zookeeper/config';

const makeZnode = ({ other }: Stage) => other.create(PATH, { parents: true, data: 'old' });

let changes = 0;
const watcher: Watcher = ({ type }) => {
  if (type === EventType.NodeDataChanged) changes++;
};

async function isWatched(stage: Stage): Promise<boolean> {
  const before = changes;
  await stage.other.setData(PATH, 'old');
  await stage.sleep(500);
  return changes > before;
}

/** A call that rejects must leave no watch. The program removes that of a call that resolves. */
const after = (_: unknown, { base }: Stage) =>
  Promise.all([PATH, CONFIG].map((path) => base.removeWatches(path, { quietly: true })));

const signalled = <Builder extends { withSignal(signal: AbortSignal): Builder }>(
  builder: Builder,
  { signal }: Options,
) => (signal === undefined ? builder : builder.withSignal(signal));

/** A single server refuses every reconfiguration. That answer is the result. */
const refusal = (error: unknown) => {
  if (!hasCode(error, 'UNIMPLEMENTED', 'RECONFIG_DISABLED')) throw error;
};

const isBytes = (value: unknown) => value instanceof Uint8Array;
const creating = { gives: NEW, applied: (stage: Stage) => stage.has(NEW) };
const deleting = { applied: (stage: Stage) => !stage.has(PATH) };
const writing = { gives: { dataLength: 5 }, applied: (stage: Stage) => stage.textAt(PATH) === 'newer' };
const locking = { gives: { dataLength: 3 } };
const watching = { applied: isWatched, isVolatile: true, after };

const framework = {
  make: (stage: Stage) => makeZnode(stage).then(() => stage.client),
};

const operations = rowsOf<CuratorFramework>(framework, {
  'CuratorFramework.create': {
    kind: lookedUp(request),
    call: (client, options) => client.create(NEW, options),
    opposite: (client) => client.delete(NEW),
    ...creating,
  },
  'CuratorFramework.create with protection and parents': {
    kind: request,
    call: (client, options) =>
      client.create(
        `${NEW}/n-`,
        and(options, { mode: 'PERSISTENT_SEQUENTIAL', protect: true, parents: true } as const),
      ),
    gives: (path: string) => path.startsWith(NEW),
    applied: (stage) => stage.childrenAt(NEW).length,
  },
  'CuratorFramework.delete': {
    kind: lookedUp(request),
    call: (client, options) => client.delete(PATH, options),
    opposite: (client) => client.create(PATH),
    ...deleting,
  },
  'CuratorFramework.delete with children': {
    kind: request,
    call: (client, options) => client.delete('/a', and(options, { children: true, quietly: true })),
    applied: (stage) => !stage.has('/a'),
  },
  'CuratorFramework.setData': {
    kind: lookedUp(request),
    call: (client, options) => client.setData(PATH, 'newer', options),
    opposite: (client) => client.setData(PATH, 'old'),
    ...writing,
  },
  'CuratorFramework.transaction': {
    kind: lookedUp(request),
    call: (client, options) => client.transaction([client.op.create(NEW)], options),
    opposite: (client) => client.delete(NEW),
    ...creating,
    gives: [{ path: NEW }],
  },
  'CuratorFramework.checkExists': {
    kind: request,
    call: (client, options) => client.checkExists(PATH, and(options, { watcher })),
    gives: { dataLength: 3 },
    after,
  },
  'CuratorFramework.getData': {
    kind: request,
    call: (client, options) => client.getData(PATH, and(options, { watcher })),
    gives: { data: isText('old') },
    after,
  },
  'CuratorFramework.getChildren': {
    kind: request,
    call: (client, options) => client.getChildren(PATH, and(options, { watcher })),
    gives: [],
    after,
  },
  'CuratorFramework.getACL': {
    kind: request,
    call: (client, options) => client.getACL(PATH, options),
    gives: { acl: OPEN_ACL },
  },
  'CuratorFramework.setACL': {
    kind: lookedUp(request),
    call: (client, options) => client.setACL(PATH, OPEN_ACL, options),
    ...locking,
  },
  'CuratorFramework.sync': { kind: request, call: (client, options) => client.sync(PATH, options) },
  'CuratorFramework.ensurePath': {
    kind: request,
    call: (client, options) => client.ensurePath(`${NEW}/n`, options),
    applied: (stage) => stage.has(`${NEW}/n`),
  },
  'CuratorFramework.createContainers': {
    kind: request,
    call: (client, options) => client.createContainers(`${NEW}/n`, options),
    applied: (stage) => stage.has(`${NEW}/n`),
  },
  'CuratorFramework.getConfig': {
    kind: request,
    call: (client, options) => client.getConfig(options),
    gives: { data: isBytes },
  },
  'CuratorFramework.reconfig': {
    kind: request,
    call: (client, options) => client.reconfig(and(options, { leaving: ['2'] })).catch(refusal),
  },
  'CuratorFramework.addAuth': {
    kind: request,
    call: (client, options) => client.addAuth('digest', 'user:secret', options),
  },
  'CuratorFramework.retry': {
    kind: request,
    call: (client, options) => client.retry((zk) => zk.exists(PATH), options),
    gives: { dataLength: 3 },
  },
  'CuratorFramework.addWatch': {
    kind: request,
    call: (client, options) => client.addWatch(PATH, watcher, options),
    opposite: (client) => client.removeWatches(PATH, { quietly: true }),
    ...watching,
  },
  'CuratorFramework.withSession': {
    kind: request,
    call: (client, options) => client.withSession(async ({ attemptNumber }) => attemptNumber, options),
    gives: 1,
  },
  'CuratorFramework.blockUntilConnected': {
    kind: { ...request, limit: ['CONNECTION_LOSS'], clientLimit: ['result'] },
    call: (client, options) => client.blockUntilConnected(options),
    gives: true,
  },
  'CuratorFramework.waitUntilExists': {
    kind: { ...request, clientLimit: ['result'] },
    call: (client, options) => client.waitUntilExists('/awaited', options),
    gives: { dataLength: 5 },
    waitsFor:
      async ({ other }) =>
      () =>
        other.create('/awaited', { data: 'there' }),
  },
  'CuratorFramework.waitUntilGone': {
    kind: { ...request, clientLimit: ['result'] },
    call: (client, options) => client.waitUntilGone('/awaited', options),
    waitsFor: ({ other }) => other.create('/awaited').then(() => () => other.delete('/awaited')),
  },
  'CuratorFramework.waitForState': {
    kind: { ...request, clientLimit: ['result'] },
    call: (client, options) => client.waitForState('CONNECTED', options),
  },

  'CreateBuilder.forPath': {
    kind: lookedUp(built),
    call: (client, options) => signalled(client.create(), options).forPath(NEW),
    ...creating,
  },
  'DeleteBuilder.forPath': {
    kind: lookedUp(built),
    call: (client, options) => signalled(client.delete(), options).forPath(PATH),
    ...deleting,
  },
  'SetDataBuilder.forPath': {
    kind: lookedUp(built),
    call: (client, options) => signalled(client.setData(), options).forPath(PATH, 'newer'),
    ...writing,
  },
  'ExistsBuilder.forPath': {
    kind: built,
    call: (client, options) => signalled(client.checkExists(), options).forPath(PATH),
    gives: { dataLength: 3 },
  },
  'GetDataBuilder.forPath': {
    kind: built,
    call: (client, options) => signalled(client.getData(), options).forPath(PATH),
    gives: isText('old'),
  },
  'GetChildrenBuilder.forPath': {
    kind: built,
    call: (client, options) => signalled(client.getChildren(), options).forPath('/a'),
    gives: ['b'],
  },
  'GetAclBuilder.forPath': {
    kind: built,
    call: (client, options) => signalled(client.getACL(), options).forPath(PATH),
    gives: OPEN_ACL,
  },
  'SetAclBuilder.forPath': {
    kind: lookedUp(built),
    call: (client, options) => signalled(client.setACL().withACL(OPEN_ACL), options).forPath(PATH),
    ...locking,
  },
  'GetConfigBuilder.forEnsemble': {
    kind: built,
    call: (client, options) => signalled(client.getConfig(), options).forEnsemble(),
    gives: isBytes,
  },
  'ReconfigBuilder.forEnsemble': {
    kind: built,
    call: (client, options) => signalled(client.reconfig().leaving('2'), options).forEnsemble().catch(refusal),
  },
  'AddWatchBuilder.forPath': {
    kind: built,
    call: (client, options) => signalled(client.watches().add().usingWatcher(watcher), options).forPath(PATH),
    ...watching,
  },
  'TransactionBuilder.commit': {
    kind: lookedUp(request),
    call: (client, options) => client.transaction().create().forPath(NEW).commit(options),
    ...creating,
    gives: [{ path: NEW }],
  },

  'CuratorFramework.watch': {
    kind: loop,
    call: (client, options, stage) => firstOf(stage, client.watch(PATH, options)),
    gives: { node: { path: PATH } },
  },
  'CuratorFramework.watch of a tree': {
    kind: loop,
    call: (client, options, stage) => firstOf(stage, client.watch(PATH, { ...options, recursive: true })),
    isThin: true,
    gives: { node: { path: PATH } },
  },
  'WatchedZnode.data$': {
    kind: subscription,
    call: (client) => firstFrom(watch(client, PATH).data$),
    gives: { node: { path: PATH } },
  },
  'WatchedZnode.data$ beside a watcher': {
    kind: subscription,
    call: (client) => {
      // Only the stream is judged.
      client.checkExists(PATH, { watcher }).catch(() => undefined);
      return firstFrom(watch(client, PATH).data$);
    },
    gives: { node: { path: PATH } },
    tidy: (_, { other }) => other.setData(PATH, 'fires the watcher'),
    isThin: true,
  },
  'WatchedZnode.values$': {
    kind: subscription,
    call: (client) => firstFrom(watch(client, PATH).values$(({ path }) => path)),
    gives: PATH,
  },
  'WatchedZnode.exists$': {
    kind: subscription,
    call: (client) => firstFrom(watch(client, PATH).exists$),
    gives: { exists: true },
  },
  'WatchedZnode.children$': {
    kind: subscription,
    call: (client) => firstFrom(watch(client, '/a').children$),
    gives: { children: ['b'] },
  },
  'WatchedZnode.entries$': {
    kind: subscription,
    call: (client) => firstFrom(watch(client, '/a').entries$),
    gives: { size: 1 },
  },
  'WatchedZnode.tree$': {
    kind: subscription,
    call: (client) => firstFrom(watch(client, PATH).tree$),
    gives: { node: { path: PATH } },
  },
  states: {
    kind: { ...subscription, clientClosed: ['result', 'end'] },
    call: (client) => firstFrom(states(client)),
    gives: (state: string) => ['CONNECTED', 'SUSPENDED'].includes(state),
  },
});

/** Removing a watch needs no connection. A limit or a signal only ends the wait for the server's answer. */
const removal: Kind = {
  ...request,
  limit: ['result', 'OPERATION_TIMEOUT'],
  abort: ['result', 'aborted'],
  clientLimit: ['result'],
  clientClosed: ['result', 'CLIENT_CLOSED'],
  offlineMsMax: 1_000,
};
const unwatching = {
  applied: async (stage: Stage) => !(await isWatched(stage)),
  isVolatile: true,
  outlastsAbort: true,
};

const removals = rowsOf<CuratorFramework>(
  {
    make: async (stage) => {
      await makeZnode(stage);
      await stage.client.addWatch(PATH, watcher);
      return stage.client;
    },
    // The watch stays after a call that was refused.
    tidy: (_, stage) => after(_, stage),
  },
  {
    'CuratorFramework.removeWatches': {
      kind: removal,
      call: (client, options) => client.removeWatches(PATH, options),
      opposite: (client) => client.addWatch(PATH, watcher),
      ...unwatching,
    },
    'RemoveWatchesBuilder.forPath': {
      kind: { ...removal, limit: built.limit },
      call: (client, options) => signalled(client.watches().removeAll(), options).forPath(PATH),
      ...unwatching,
    },
    'ZooKeeper.removeWatches': {
      kind: { ...removal, clientLimit: sessionRequest.clientLimit, sessionOver: sessionRequest.sessionOver },
      call: (_, options, { handle }) => handle.removeWatches(PATH, options),
      ...unwatching,
    },
  },
);

const recorded = rowsOf(
  {
    make: async (stage: Stage) => {
      await makeZnode(stage);
      const view = stage.client.newWatcherRemoveCuratorFramework();
      await view.getData(PATH, { watcher });
      return view;
    },
  },
  {
    'WatcherRemoveCuratorFramework.removeWatchers': {
      kind: { ...removal, clientClosed: ['result'] },
      call: (view, options) => view.removeWatchers(options),
      tidy: (view) => view.removeWatchers(),
    },
  },
);

const ofSession = (calls: Record<string, Omit<Call<ZooKeeper>, 'kind'> & { readonly kind?: Kind }>): Row[] =>
  rowsOf<ZooKeeper>(
    { make: (stage) => makeZnode(stage).then(() => stage.handle) },
    Object.fromEntries(
      Object.entries(calls).map(([name, call]) => [`ZooKeeper.${name}`, { kind: sessionRequest, ...call }]),
    ),
  );

const session = ofSession({
  create: {
    call: (zk, options) => zk.create(NEW, options),
    opposite: (zk) => zk.delete(NEW),
    ...creating,
    gives: { path: NEW },
  },
  delete: { call: (zk, options) => zk.delete(PATH, options), opposite: (zk) => zk.create(PATH), ...deleting },
  setData: {
    call: (zk, options) => zk.setData(PATH, 'newer', options),
    opposite: (zk) => zk.setData(PATH, 'old'),
    ...writing,
  },
  multi: {
    call: (zk, options) => zk.multi([{ kind: 'create', path: NEW }], options),
    ...creating,
    gives: [{ path: NEW }],
  },
  exists: { call: (zk, options) => zk.exists(PATH, and(options, { watcher })), gives: { dataLength: 3 }, after },
  getData: {
    call: (zk, options) => zk.getData(PATH, and(options, { watcher })),
    gives: { data: isText('old') },
    after,
  },
  getChildren: {
    call: (zk, options) => zk.getChildren(PATH, and(options, { watcher })),
    gives: { children: [] },
    after,
  },
  getACL: { call: (zk, options) => zk.getACL(PATH, options), gives: { acl: OPEN_ACL } },
  setACL: { call: (zk, options) => zk.setACL(PATH, READ_ACL, options), ...locking },
  sync: { call: (zk, options) => zk.sync(PATH, options) },
  multiRead: {
    call: (zk, options) => zk.multiRead([{ kind: 'getData', path: PATH }], options),
    gives: [{ data: isText('old') }],
  },
  getEphemerals: { call: (zk, options) => zk.getEphemerals('/', options), gives: [] },
  getAllChildrenNumber: { call: (zk, options) => zk.getAllChildrenNumber('/a', options), gives: 2 },
  whoAmI: { call: (zk, options) => zk.whoAmI(options), gives: [{ authScheme: 'ip' }] },
  getConfig: { call: (zk, options) => zk.getConfig(and(options, { watcher })), gives: { data: isBytes }, after },
  reconfig: { call: (zk, options) => zk.reconfig(and(options, { leaving: ['2'] })).catch(refusal) },
  addWatch: { call: (zk, options) => zk.addWatch(PATH, watcher, options), ...watching },
  addAuth: {
    // The identity belongs to the session, which sends it on each connection.
    kind: {
      ...sessionRequest,
      limit: absent('an identity can’t be taken back'),
      abort: absent('an identity can’t be taken back'),
      outage: ['result'],
      offlineMsMax: 6_000,
    },
    call: (zk) => zk.addAuth('digest', 'user:secret'),
  },
  supportsPersistentWatches: {
    kind: {
      ...bookkeeping,
      limit: absent('it has a limit of its own'),
      abort: absent('it has a limit of its own'),
      sessionOver: sessionRequest.sessionOver,
    },
    call: (zk) => zk.supportsPersistentWatches(),
    gives: (answer: unknown) => typeof answer === 'boolean',
  },
});

const OWN_CLIENT = absent('it has a client of its own');
/** A client that owns an ephemeral znode dials for 2 s, so that the znode goes at once. */
const ending: Kind = { ...bookkeeping, clientClosed: OWN_CLIENT, sessionOver: OWN_CLIENT, offlineMsMax: 2_010 };

async function withEphemeral<Client extends CuratorFramework | ZooKeeper>(client: Client): Promise<Client> {
  await client.create('/mine', { mode: CreateMode.EPHEMERAL });
  return client;
}

const lifetimes = [
  ...rowsOf(
    { make: () => ({}) as { client?: CuratorFramework } },
    {
      connect: {
        kind: {
          ...request,
          limit: ['CONNECTION_LOSS'],
          clientLimit: ['result'],
          clientClosed: OWN_CLIENT,
          sessionOver: OWN_CLIENT,
        },
        call: async (made, options, stage) => {
          made.client = await connect(SERVER, and(options, stage.options));
          // The connection may break again at once.
          return made.client.sessionId !== 0n;
        },
        gives: true,
        after: ({ client }) => client?.close(),
      },
    },
  ),
  ...rowsOf(
    closable((stage) => connect(SERVER, stage.options).then(withEphemeral)),
    closing('CuratorFramework', { kind: ending }),
  ),
  ...rowsOf(
    closable(({ options: { ports, sessionTimeoutMs } }) =>
      withEphemeral(new ZooKeeper({ connectString: SERVER, ports, sessionTimeoutMs })),
    ),
    closing('ZooKeeper', { kind: ending }),
  ),
];

export const CLIENT_ROWS: readonly Row[] = [...operations, ...removals, ...recorded, ...session, ...lifetimes];
