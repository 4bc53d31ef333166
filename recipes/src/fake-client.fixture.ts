/**
 * For the unit tests of recipes: znodes in memory, clients that share them, and a clock that the test moves. Only what
 * recipes use of `CuratorFramework`. Outages, expiry and late answers come when the test says so.
 */
import {
  BadVersionError,
  ConnectionLossError,
  type ConnectionState,
  CreateMode,
  type CreateOptions,
  type CuratorFramework,
  type DeleteOptions,
  EventType,
  isEphemeral,
  isSequential,
  joinPath,
  KeeperState,
  type LogEntry,
  type LogLevel,
  type MultiResult,
  NodeExistsError,
  NoNodeError,
  nameOf,
  parentOf,
  type SessionId,
  type Stat,
  type TransactionOp,
  type WatchedEvent,
  type Watcher,
  Znode,
} from 'zookeeper-client-ts';
import {
  type ClientInternals,
  EventSource,
  FRAME_BYTES_MAX_DEFAULT,
  type FrameLimits,
  INTERNALS,
  NO_SESSION,
  ONE_ATTEMPT,
  onAbort,
  sequenceSuffix,
  toSessionId,
} from 'zookeeper-client-ts/internal';
import { Workload } from '../../client/src/drain/workload.ts';
import { FakeTree, type FakeZnode } from '../../client/src/operations/fake-tree.fixture.ts';
import { VirtualClock } from '../../client/src/operations/virtual-clock.fixture.ts';

export const SESSION_TIMEOUT_MS = 10_000;

export const DEFAULT_FRAME_LIMITS: FrameLimits = {
  requestBytesMax: FRAME_BYTES_MAX_DEFAULT,
  replyBytesMax: FRAME_BYTES_MAX_DEFAULT,
  rootBytes: 0,
  defaultDataBytes: 0,
  aclOf: () => [],
  toStored: (_, data) => data,
};

/** Calls `run` that many microtasks later. */
export async function afterMicrotasks(count: number, run: () => void): Promise<void> {
  for (let done = 0; done < count; done++) await undefined;
  run();
}

/** Lets everything run that needs no time to pass. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve));
}

interface Watch {
  readonly path: string;
  readonly watcher: Watcher;
  readonly sessionId: SessionId;
}

const errorClasses = { NO_NODE: NoNodeError, NODE_EXISTS: NodeExistsError, BAD_VERSION: BadVersionError };

/** The tree, with sessions and one-shot watches. */
export class FakeServers extends FakeTree {
  readonly clock: VirtualClock;
  /** Set by getData and exists, and not used up. */
  watches: Watch[] = [];
  /** Set by getChildren, and not used up. */
  childWatches: Watch[] = [];
  #lastSession = 0n;
  #nextSequence = 0;

  constructor() {
    const clock = new VirtualClock(1_000);
    super({
      clock,
      notify: (type, path) => this.#notify(type, path),
      toError: (code, path) => new errorClasses[code](`${code}: ${path}`, { path }),
    });
    this.clock = clock;
  }

  newClient(): FakeClient {
    return new FakeClient(this);
  }

  newSession(): SessionId {
    this.#lastSession++;
    return toSessionId(this.#lastSession);
  }

  createSequential(path: string, data: string, ephemeralOwner: SessionId): { path: string; stat: Stat } {
    return this.create(`${path}${sequenceSuffix(this.#nextSequence++)}`, data, ephemeralOwner);
  }

  /** Ends a session, as the servers do when they have not heard of it for its timeout. */
  expire(sessionId: SessionId): void {
    this.forgetWatches(sessionId);
    this.deleteEphemerals(sessionId);
  }

  forgetWatches(sessionId: SessionId): void {
    this.watches = this.watches.filter((watch) => watch.sessionId !== sessionId);
    this.childWatches = this.childWatches.filter((watch) => watch.sessionId !== sessionId);
  }

  #notify(type: EventType, path: string): void {
    const table = type === EventType.NodeChildrenChanged ? 'childWatches' : 'watches';
    const triggered = this[table].filter((watch) => watch.path === path);
    this[table] = this[table].filter((watch) => watch.path !== path);
    const event: WatchedEvent = { type, path, state: KeeperState.SyncConnected };
    for (const { watcher } of triggered) watcher(event);
  }
}

type Internals = ClientInternals<CuratorFramework>;

function lacks(what: string): never {
  throw new Error(`the fake client has no ${what}: use the simulator`);
}

interface FakeClientEvents extends Record<string, readonly unknown[]> {
  state: readonly [state: ConnectionState];
  lifecycle: readonly [lifecycle: 'STARTED' | 'STOPPED'];
  error: readonly [error: unknown];
}

/** One client, one session at a time. Requests wait while there is no connection, as under a patient retry policy. */
export class FakeClient implements ClientInternals<CuratorFramework> {
  readonly [INTERNALS] = this;
  readonly clock: VirtualClock;
  /** Another one each time, and the same ones in each run. */
  readonly random = (): number => {
    this.#drawn = (this.#drawn * 16807) % 0x7fff_ffff;
    return this.#drawn / 0x7fff_ffff;
  };
  #drawn = 7;
  lifecycle: 'LATENT' | 'STARTED' | 'STOPPED' = 'LATENT';
  state: ConnectionState | undefined;
  stateChanges = 0;
  sessionId: SessionId = toSessionId(0n);
  leaseEnd = Number.NEGATIVE_INFINITY;
  /** There is no grace, and no proof. */
  readonly proofEnd = Number.POSITIVE_INFINITY;
  readonly graceEnd = Number.NEGATIVE_INFINITY;
  readonly workload: Workload;
  readonly frameLimits = DEFAULT_FRAME_LIMITS;
  errorPolicy: 'standard' | 'session' = 'standard';
  /** Called before an operation is executed. May throw: then it isn't. */
  onRequest: (operation: string, path: string) => void = () => undefined;
  /** Called when an operation has been executed, before its answer is given. May throw, or keep the answer back. */
  onAnswer: (operation: string, path: string) => void | Promise<void> = () => undefined;
  /** Operations executed, as `operation path`. */
  requests: string[] = [];
  /** The mode of each create, by the path that was asked for. */
  readonly modes = new Map<string, CreateMode>();
  readonly #servers: FakeServers;
  readonly #events = new EventSource<FakeClientEvents>();

  constructor(servers: FakeServers) {
    this.#servers = servers;
    this.clock = servers.clock;
    this.workload = new Workload(this.clock, (level, line) => this.logged.push(`${level} ${line}`));
  }

  /** What recipes take. */
  get framework(): CuratorFramework {
    // Recipes use no other member of it than those which this class has.
    return this as unknown as CuratorFramework;
  }

  /** Binds nothing. The simulator's tests cover the end of a session. */
  async withSession<T>(work: (scope: { readonly client: CuratorFramework }) => Promise<T>): Promise<T> {
    return work({ client: this.framework });
  }

  get bookkeeping(): CuratorFramework {
    return this.framework;
  }

  get access(): never {
    return lacks('servers to reach');
  }

  get operationScope(): never {
    return lacks('scope of operations');
  }

  get connected(): boolean {
    const isDown = this.state === undefined || this.state === 'SUSPENDED' || this.state === 'LOST';
    return this.lifecycle === 'STARTED' && !isDown;
  }

  isErrorState(state: ConnectionState): boolean {
    return state === 'LOST' || (state === 'SUSPENDED' && this.errorPolicy === 'standard');
  }

  on<Name extends keyof FakeClientEvents>(name: Name, listener: (...args: FakeClientEvents[Name]) => void): () => void {
    return this.#events.on(name, listener);
  }

  readonly onGraceCancelled = () => () => undefined;
  readonly noteLoss = () => undefined;
  /** Recipes only tell clients apart by it, and map paths. */
  readonly watchScope = { connection: {}, namespace: { toServer: (path: string) => path } } as Internals['watchScope'];
  readonly processName = undefined;
  readonly reentrant = undefined;
  readonly operationTimeoutMs = undefined;
  readonly cleanUp = undefined;
  readonly isView = false;
  readonly hasLeasePolicy = false;
  readonly decompress = async (_path: string, stored: Buffer) => stored;
  readonly drainAndClose = async () => this.close();
  readonly outlastProcess = () => lacks('process');
  readonly zookeeper = { connectString: 'fake:2181' };
  readonly lockData = Buffer.from('default');
  /** Lines logged, as `level line`. */
  readonly logged: string[] = [];

  log(level: LogLevel | 'notice' | 'alert', toEntry: () => LogEntry): void {
    this.logged.push(`${level} ${toEntry().line}`);
  }

  reportError(error: unknown): void {
    this.#events.emit('error', error);
  }

  // What the test makes happen.

  start(): this {
    this.lifecycle = 'STARTED';
    this.#events.emit('lifecycle', 'STARTED');
    this.sessionId = this.#servers.newSession();
    this.renewLease();
    this.enter('CONNECTED');
    return this;
  }

  /** The server has answered something that was sent just now. */
  renewLease(): void {
    this.leaseEnd = this.clock.now() + SESSION_TIMEOUT_MS;
  }

  enter(state: ConnectionState): void {
    this.state = state;
    this.stateChanges++;
    this.#events.emit('state', state);
  }

  reconnect(): void {
    this.renewLease();
    this.enter('RECONNECTED');
  }

  /** The session is over on this side; the servers may still have it. A new one begins. */
  lose(): void {
    // The client has dropped that connection, and hears of its watches no more.
    this.#servers.forgetWatches(this.sessionId);
    this.sessionId = toSessionId(0n);
    this.leaseEnd = Number.NEGATIVE_INFINITY;
    this.enter('LOST');
    this.sessionId = this.#servers.newSession();
    this.reconnect();
  }

  close(): void {
    this.lifecycle = 'STOPPED';
    this.#servers.expire(this.sessionId);
    this.#events.emit('lifecycle', 'STOPPED');
  }

  // What recipes call.

  async sync(): Promise<void> {}

  async whenClosed(): Promise<void> {}

  async removeWatches(path: string, { watcher }: { watcher?: Watcher } = {}): Promise<void> {
    const stays = (watch: Watch) => watch.path !== path || watch.watcher !== watcher;
    this.#servers.watches = this.#servers.watches.filter(stays);
    this.#servers.childWatches = this.#servers.childWatches.filter(stays);
  }

  create(): FakeCreateBuilder;
  create(path: string, options: CreateOptions): Promise<unknown>;
  create(
    path?: string,
    { data = 'default', protect = false, mode }: CreateOptions = {},
  ): FakeCreateBuilder | Promise<unknown> {
    if (path !== undefined) {
      const builder = protect ? this.create().withProtection() : this.create();
      const byDefault = protect ? CreateMode.EPHEMERAL_SEQUENTIAL : CreateMode.PERSISTENT;
      return builder.withMode(typeof mode === 'string' ? CreateMode[mode] : (mode ?? byDefault)).forPath(path, data);
    }
    return new FakeCreateBuilder((path, data = 'default', { mode, isProtected }) => {
      const prefix = isProtected ? '_c_00000000-0000-4000-8000-000000000000-' : '';
      const name = joinPath(parentOf(path), `${prefix}${nameOf(path)}`);
      this.modes.set(path, mode);
      return this.#execute('create', path, () => {
        const owner = isEphemeral(mode) ? this.sessionId : NO_SESSION;
        return isSequential(mode)
          ? this.#servers.createSequential(name, toText(data), owner)
          : this.#servers.create(name, toText(data), owner);
      });
    });
  }

  setData(path: string, data: string | Uint8Array = 'default'): Promise<Stat> {
    return this.#execute('setData', path, () => this.#servers.setData(path, toText(data)));
  }

  checkExists(path: string, { watcher }: { watcher?: Watcher } = {}): Promise<Stat | undefined> {
    return this.#execute('exists', path, () => {
      if (watcher !== undefined) this.#servers.watches.push({ path, watcher, sessionId: this.sessionId });
      // The folders are not stored.
      const numChildren = this.#servers.childrenOf(path).length;
      return (
        this.#servers.znodes.get(path)?.stat ?? (numChildren > 0 ? Znode.of(path, '', { numChildren }).stat : undefined)
      );
    });
  }

  /** As with `guaranteed`: it is done in the end, also when the caller has stopped waiting. */
  delete(
    path: string,
    { quietly, signal, version = -1, [ONE_ATTEMPT]: isOneAttempt }: DeleteOptions = {},
  ): Promise<void> {
    const deleted = this.#execute('delete', path, () => {
      if (!quietly || this.#servers.znodes.has(path)) this.#servers.delete(path, version);
    });
    const aborted = new Promise<void>((_resolve, reject) => {
      const rejectIfOffline = () => {
        if (isOneAttempt && (!this.connected || this.state === 'READ_ONLY')) reject(new ConnectionLossError('offline'));
      };
      const stop = this.on('state', rejectIfOffline);
      deleted.then(stop, stop);
      rejectIfOffline();
      if (signal?.aborted) reject(signal.reason);
      if (signal !== undefined) onAbort(signal, () => reject(signal.reason));
    });
    return Promise.race([deleted, aborted]);
  }

  readonly op: Pick<CuratorFramework['op'], 'check' | 'setData' | 'create'> = {
    check: (path) => ({ kind: 'check', path }),
    create: (path, options) => ({ ...options, kind: 'create', path }),
    setData: (path, data) => ({ kind: 'setData', path, data }),
  };

  /** Checks and setData without versions, and creates of ephemerals. */
  transaction(ops: readonly TransactionOp[]): Promise<MultiResult[]> {
    return this.#execute('transaction', ops.map(({ path }) => path).join(' '), () => {
      const codes = ops.map(({ kind, path }) =>
        kind === 'create' || this.#servers.znodes.has(path) ? 'OK' : 'NO_NODE',
      );
      const failed = ops[codes.indexOf('NO_NODE')];
      if (failed !== undefined) {
        throw new NoNodeError(`no such znode: ${failed.path}`, { path: failed.path, operationCodes: codes });
      }
      return ops.map((op): MultiResult => {
        if (op.kind === 'setData') {
          return { kind: 'setData', stat: this.#servers.setData(op.path, String(op.data)) };
        }
        if (op.kind === 'create') this.#servers.create(op.path, String(op.data ?? 'default'), this.sessionId);
        return { kind: 'check' };
      });
    });
  }

  /** It has no stat of the parent. */
  getChildren(
    path: string,
    { watcher, storingStat }: { watcher?: Watcher | undefined; storingStat?: boolean } = {},
  ): Promise<string[] | { children: string[] }> {
    return this.#execute('getChildren', path, () => {
      if (watcher !== undefined) this.#servers.childWatches.push({ path, watcher, sessionId: this.sessionId });
      const children = this.#servers.childrenOf(path);
      return storingStat ? { children } : children;
    });
  }

  getData(path: string, { watcher }: { watcher?: Watcher } = {}): Promise<FakeZnode> {
    return this.#execute('getData', path, () => {
      const znode = this.#servers.read(path);
      if (watcher !== undefined) this.#servers.watches.push({ path, watcher, sessionId: this.sessionId });
      return znode;
    });
  }

  async #execute<T>(operation: string, path: string, run: () => T): Promise<T> {
    while (!this.connected) {
      await new Promise<void>((resolve) => {
        const stop = this.on('state', () => {
          stop();
          resolve();
        });
      });
    }
    this.requests.push(`${operation} ${path}`);
    this.onRequest(operation, path);
    const result = run();
    await this.onAnswer(operation, path);
    return result;
  }
}

interface FakeCreate {
  mode: CreateMode;
  isProtected: boolean;
}

const toText = (data: string | Uint8Array): string => (typeof data === 'string' ? data : Buffer.from(data).toString());

type RunCreate = (
  path: string,
  data: string | Uint8Array | undefined,
  create: FakeCreate,
) => Promise<{ path: string; stat: Stat }>;

/** EPHEMERAL_SEQUENTIAL, unless it is told otherwise. The other modifiers are taken as given. */
class FakeCreateBuilder {
  readonly #create: FakeCreate = { mode: CreateMode.EPHEMERAL_SEQUENTIAL, isProtected: false };
  readonly #run: RunCreate;

  constructor(run: RunCreate) {
    this.#run = run;
  }

  forPath(path: string, data?: string | Uint8Array): Promise<{ path: string; stat: Stat }> {
    return this.#run(path, data, this.#create);
  }

  withMode(mode: CreateMode): this {
    this.#create.mode = mode;
    return this;
  }

  withProtection(): this {
    this.#create.isProtected = true;
    return this;
  }

  readonly creatingParentContainersIfNeeded = (): this => this;
  readonly withSignal = (): this => this;
  readonly withTtl = (): this => this;
  readonly orSetData = (): this => this;
  readonly storingStat = (): this => this;
}
