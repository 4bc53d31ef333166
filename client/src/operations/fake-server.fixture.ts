/**
 * An in-memory server for unit tests. It speaks the wire protocol over the client's ports, so the real client runs on it.
 * It implements only what the tests need, never expires a session by itself, and fails when the test says so.
 */
import {
  AddWatchMode,
  CreateMode,
  connectRequest,
  connectResponse,
  ErrorCode,
  EventType,
  FrameReader,
  isEphemeral,
  isSequential,
  JuteReader,
  JuteWriter,
  joinPath,
  KeeperState,
  type MultiOperation,
  type MultiResult,
  NO_SESSION,
  OpCode,
  type Operation,
  opCodeName,
  operations,
  PASSWORD_BYTES,
  parentOf,
  replyHeader,
  requestHeader,
  type SessionId,
  type SetWatches2Request,
  SpecialXid,
  type Stat,
  sequenceSuffix,
  toSessionId,
  toZxid,
  watcherEvent,
  type Xid,
} from 'zookeeper-protocol-ts';
import { LEASES_PATH, OFFERS_PATH } from 'zookeeper-protocol-ts/internal';
import type { Connection, ConnectionHandler, HostAddress, Ports } from '../session/ports.ts';
import { FakeTree } from './fake-tree.fixture.ts';
import { VirtualClock } from './virtual-clock.fixture.ts';

/** What becomes of a request. A number is an error code to refuse it with. */
export type Fate =
  | number
  /** The connection breaks before the server has got it. */
  | 'lose request'
  /** It is done, and the connection breaks before the answer. */
  | 'lose reply'
  /** It is neither done nor answered. */
  | 'ignore';

export interface ReceivedRequest {
  /** `create2`, `exists`, … */
  readonly operation: string;
  readonly path: string;
  readonly sessionId: SessionId;
}

type WatchMode = 'once' | 'persistent' | 'recursive';

interface ServerConnection {
  readonly handler: ConnectionHandler;
  readonly frames: FrameReader;
  /** Set by the handshake. */
  sessionId: SessionId;
  open: boolean;
  /** `data /path`, `child /path`: what the client watches. As in ZooKeeper 3.8 in one mode, the one it asked for last. */
  readonly watches: Map<string, WatchMode>;
}

class Refusal extends Error {
  readonly errorCode: number;
  constructor(errorCode: number) {
    super(`error ${errorCode}`);
    this.errorCode = errorCode;
  }
}

const CONFIG_PATH = '/zookeeper/config';
/** Every client reads it once. */
const QUESTIONS = ['/keeper/api_version', LEASES_PATH, OFFERS_PATH];

/** How a port without a listener answers. */
const REFUSED = 'connect ECONNREFUSED';

export class FakeServer {
  readonly clock = new VirtualClock();
  readonly connectString = 'zk1:2181';
  /** False: connections are refused. */
  up = true;
  /** False: connections are accepted, and nothing is answered. */
  answers = true;
  /**
   * How it takes persistent watches. False: it refuses unknown requests and ends the connection, as ZooKeeper 3.5; `'hang up'`: so fast that
   * the refusal is lost; `'unreadable'`: it refuses them alone, as with `WatchManagerOptimized`.
   */
  persistentWatches: boolean | 'hang up' | 'unreadable' = true;
  /** Whether it promises leases. Otherwise a client asks what it can do. It takes no heartbeats then, so own nothing for long. */
  isOurs = true;
  /** Asked about each request but pings. */
  fate: (request: ReceivedRequest) => Fate | undefined = () => undefined;
  /** What `/zookeeper/config` holds, and whether clients may authenticate. */
  config = '';
  acceptsCredentials = false;
  /** The identities that were accepted, oldest first: `digest bob:pw`. */
  readonly credentials: string[] = [];
  /** All requests but pings and the client's own reads, oldest first: `create2 /a`. */
  readonly received: string[] = [];
  readonly #tree = new FakeTree({
    clock: this.clock,
    notify: (type, path) => this.#notify(type, path),
    toError: (code) => new Refusal(ErrorCode[code]),
  });
  /** The mode of the latest create at each path. */
  readonly #modes = new Map<string, CreateMode>([['/', CreateMode.PERSISTENT]]);
  readonly #sessions = new Map<SessionId, number>();
  readonly #connections = new Set<ServerConnection>();
  #lastSessionId = 0n;
  #random = 1;

  readonly ports: Ports = {
    clock: this.clock,
    random: () => this.#nextRandom(),
    transport: { connect: (address, handler) => this.#connect(address, handler) },
  };

  /** Sessions that have not ended. */
  get sessions(): SessionId[] {
    return [...this.#sessions.keys()];
  }

  /** Paths of all znodes but the root, sorted. */
  get paths(): string[] {
    return [...this.#tree.znodes.keys()].sort();
  }

  /** All that is watched, over all connections, but for the ensemble tracker's: `data /a once`. */
  get watches(): string[] {
    return [...this.#connections]
      .flatMap(({ watches }) => [...watches].map(([watch, mode]) => `${watch} ${mode}`))
      .filter((watch) => watch !== `data ${CONFIG_PATH} once`)
      .sort();
  }

  modeOf(path: string): CreateMode | undefined {
    return this.#tree.find(path) && this.#modes.get(path);
  }

  dataOf(path: string): string | undefined {
    return this.#tree.find(path)?.data.toString();
  }

  ownerOf(path: string): SessionId | undefined {
    return this.#tree.find(path)?.stat.ephemeralOwner;
  }

  /** Somebody else's create. */
  make(path: string, mode: CreateMode = CreateMode.PERSISTENT, owner: SessionId = NO_SESSION): void {
    this.#create(path, Buffer.alloc(0), mode, owner);
  }

  /** Somebody else's setData. */
  write(path: string, data = ''): void {
    this.#tree.setData(path, data);
  }

  /** Somebody else's delete. */
  remove(path: string): void {
    this.#delete(path);
  }

  /** Breaks all connections and refuses new ones. Sessions and znodes stay. */
  stop(): void {
    this.up = false;
    this.dropConnections();
  }

  start(): void {
    this.up = true;
  }

  dropConnections(): void {
    for (const connection of [...this.#connections]) this.#drop(connection);
  }

  /** Ends a session, and its ephemeral znodes with it. The client hears of it when it connects again. */
  expire(sessionId: SessionId): void {
    this.#sessions.delete(sessionId);
    this.#tree.deleteEphemerals(sessionId);
    for (const connection of [...this.#connections]) if (connection.sessionId === sessionId) this.#drop(connection);
  }

  // The wire.

  #connect({ host, port }: HostAddress, handler: ConnectionHandler): Connection {
    const connection: ServerConnection = {
      handler,
      frames: new FrameReader(),
      sessionId: NO_SESSION,
      open: true,
      watches: new Map(),
    };
    this.#connections.add(connection);
    this.clock.soon(() => {
      if (!connection.open) return;
      if (this.up) return handler.onOpen();
      this.#drop(connection, new Error(`${REFUSED} ${host}:${port}`));
    });
    return {
      write: (bytes) => {
        connection.frames.push(bytes);
        this.clock.soon(() => this.#onBytes(connection));
      },
      close: () => {
        // What was written still arrives.
        this.clock.soon(() => this.clock.soon(() => this.#forget(connection)));
      },
    };
  }

  #forget(connection: ServerConnection): void {
    connection.open = false;
    this.#connections.delete(connection);
  }

  #drop(connection: ServerConnection, error?: Error): void {
    if (!connection.open) return;
    this.#forget(connection);
    connection.handler.onClose(error);
  }

  #onBytes(connection: ServerConnection): void {
    while (connection.open && this.answers) {
      const frame = connection.frames.next();
      if (frame === undefined) return;
      if (connection.sessionId === NO_SESSION) this.#onConnect(connection, frame);
      else this.#onRequest(connection, frame);
    }
  }

  #onConnect(connection: ServerConnection, frame: Buffer): void {
    const { sessionId, timeoutMs } = connectRequest.read(new JuteReader(frame));
    const isNew = sessionId === NO_SESSION;
    const granted = isNew ? toSessionId(++this.#lastSessionId) : sessionId;
    if (isNew) this.#sessions.set(granted, timeoutMs);
    const known = this.#sessions.get(granted);
    connection.sessionId = granted;
    this.#send(connection, (writer) =>
      connectResponse.write(writer, {
        protocolVersion: 0,
        timeoutMs: known ?? 0,
        sessionId: known === undefined ? NO_SESSION : granted,
        password: Buffer.alloc(PASSWORD_BYTES, known === undefined ? 0 : 7),
        readOnly: false,
      }),
    );
  }

  #onRequest(connection: ServerConnection, frame: Buffer): void {
    const reader = new JuteReader(frame);
    const { xid, type } = requestHeader.read(reader);
    if (type === OpCode.ping) return this.#reply(connection, SpecialXid.ping, ErrorCode.OK);
    if (type === OpCode.auth) return this.#onAuth(connection, reader);
    const { path, run } = this.#decode(connection, type, reader);
    const operation = opCodeName(type);
    // Every client reads it on every connection: no fate of a test's is meant for that.
    if (path === CONFIG_PATH) return this.#reply(connection, xid, ErrorCode.OK, run());
    if (path === LEASES_PATH && this.isOurs && this.persistentWatches === true)
      this.#sendEvent(connection, EventType.NodeCreated, path);
    if (QUESTIONS.includes(path)) return this.#reply(connection, xid, ErrorCode.NO_NODE);
    this.received.push(path === '' ? operation : `${operation} ${path}`);
    const fate = this.fate({ operation, path, sessionId: connection.sessionId });
    if (fate === 'ignore') return;
    if (fate === 'lose request') return this.#drop(connection);
    if (typeof fate === 'number') return this.#reply(connection, xid, fate);
    if ((type === OpCode.addWatch || type === OpCode.setWatches2) && this.persistentWatches !== true) {
      if (this.persistentWatches === 'unreadable') return this.#reply(connection, xid, ErrorCode.MARSHALLING_ERROR);
      if (this.persistentWatches === 'hang up') return this.#drop(connection);
      this.#reply(connection, xid, ErrorCode.UNIMPLEMENTED);
      return this.clock.soon(() => this.clock.soon(() => this.#drop(connection)));
    }
    try {
      const body = run();
      if (fate === 'lose reply') return this.#drop(connection);
      this.#reply(connection, xid, ErrorCode.OK, body);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      if (fate === 'lose reply') return this.#drop(connection);
      this.#reply(connection, xid, error.errorCode);
    }
  }

  #onAuth(connection: ServerConnection, reader: JuteReader): void {
    const { scheme, auth } = operations.auth.request.read(reader);
    if (!this.acceptsCredentials) return this.#reply(connection, SpecialXid.auth, ErrorCode.AUTH_FAILED);
    this.credentials.push(`${scheme} ${Buffer.from(auth ?? []).toString()}`);
    this.#reply(connection, SpecialXid.auth, ErrorCode.OK);
  }

  /** The ensemble has changed. */
  reconfigure(config: string): void {
    this.config = config;
    this.#notify(EventType.NodeDataChanged, CONFIG_PATH);
  }

  #reply(connection: ServerConnection, xid: Xid, err: number, body?: (writer: JuteWriter) => void): void {
    this.#send(connection, (writer) => {
      replyHeader.write(writer, { xid, zxid: this.#tree.lastZxid, err });
      body?.(writer);
    });
  }

  #send(connection: ServerConnection, write: (writer: JuteWriter) => void): void {
    const writer = new JuteWriter();
    const mark = writer.startFrame();
    write(writer);
    writer.endFrame(mark);
    const bytes = writer.take();
    this.clock.soon(() => {
      if (connection.open) connection.handler.onBytes(bytes);
    });
  }

  // The operations.

  #decode(
    connection: ServerConnection,
    type: number,
    reader: JuteReader,
  ): { path: string; run: () => ((writer: JuteWriter) => void) | undefined } {
    const decoded = <Request extends { path: string }, Response>(
      { request, response }: Operation<Request, Response>,
      run: (body: Request) => Response,
    ) => {
      const body = request.read(reader);
      return {
        path: body.path,
        run: () => {
          const answer = run(body);
          return (writer: JuteWriter) => response.write(writer, answer);
        },
      };
    };
    const watch = (kind: 'data' | 'child', { path, watch }: { path: string; watch: boolean }) => {
      if (watch) connection.watches.set(`${kind} ${path}`, 'once');
    };
    switch (type) {
      case OpCode.create2:
      case OpCode.createContainer:
        return decoded(operations.create2, ({ path, data, flags }) => {
          const mode = flags as CreateMode;
          const owner = isEphemeral(mode) ? connection.sessionId : NO_SESSION;
          const created = this.#create(path, Buffer.from(data ?? []), mode, owner);
          return { path: created, stat: this.#stat(created) };
        });
      case OpCode.delete:
        return decoded(operations.delete, ({ path, version }) => this.#delete(path, version));
      case OpCode.exists:
        return decoded(operations.exists, (request) => {
          watch('data', request);
          return { stat: this.#stat(request.path) };
        });
      case OpCode.getData:
        return decoded(operations.getData, (request) => {
          if (request.path === CONFIG_PATH) {
            watch('data', request);
            return { data: Buffer.from(this.config), stat: this.#stat('/') };
          }
          const stat = this.#stat(request.path);
          watch('data', request);
          return { data: this.#tree.find(request.path)?.data ?? null, stat };
        });
      case OpCode.getChildren2:
        return decoded(operations.getChildren2, (request) => {
          const stat = this.#stat(request.path);
          watch('child', request);
          return { children: this.#tree.childrenOf(request.path).sort(), stat };
        });
      case OpCode.multiRead: {
        const reads = operations.multiRead.request.read(reader);
        const run = () => {
          const results = reads.map((read) => this.#readInMulti(read));
          return (writer: JuteWriter) => operations.multiRead.response.write(writer, results);
        };
        return { path: '', run };
      }
      case OpCode.multi: {
        const steps = operations.multi.request.read(reader);
        const run = () => {
          const results = this.#checkAndDelete(steps);
          return (writer: JuteWriter) => operations.multi.response.write(writer, results);
        };
        return { path: '', run };
      }
      case OpCode.setData:
        return decoded(operations.setData, ({ path, data, version }) => {
          this.#tree.setData(path, Buffer.from(data ?? []), version);
          return { stat: this.#stat(path) };
        });
      case OpCode.sync:
        return decoded(operations.sync, (request) => request);
      case OpCode.closeSession:
        return {
          path: '',
          run: () => {
            const { sessionId } = connection;
            this.#sessions.delete(sessionId);
            this.#tree.deleteEphemerals(sessionId);
            return undefined;
          },
        };
      case OpCode.setWatches:
      case OpCode.setWatches2: {
        const watches =
          type === OpCode.setWatches2
            ? operations.setWatches2.request.read(reader)
            : {
                ...operations.setWatches.request.read(reader),
                persistentWatches: [],
                persistentRecursiveWatches: [],
              };
        return { path: '', run: () => this.#restoreWatches(connection, watches) };
      }
      case OpCode.addWatch:
        return decoded(operations.addWatch, ({ path, mode }) => {
          const watchMode = mode === AddWatchMode.PERSISTENT ? 'persistent' : 'recursive';
          connection.watches.set(`data ${path}`, watchMode);
          connection.watches.set(`child ${path}`, watchMode);
          return { err: 0 };
        });
      case OpCode.removeWatches:
        return decoded(operations.removeWatches, ({ path, type }) => {
          const tables = [...(type !== 1 ? ['data'] : []), ...(type !== 2 ? ['child'] : [])];
          const removed = tables.filter((table) => connection.watches.delete(`${table} ${path}`));
          if (removed.length === 0) throw new Refusal(ErrorCode.NO_WATCHER);
          return undefined;
        });
      default:
        throw new Error(`the fake server does not know ${opCodeName(type)}`);
    }
  }

  /** A transaction of checks and deletes. */
  #checkAndDelete(steps: readonly MultiOperation[]): MultiResult[] {
    const gone = new Set<string>();
    for (const { type, request } of steps) {
      if (type !== OpCode.check && type !== OpCode.delete) throw new Error(`no ${opCodeName(type)} in a fake multi`);
      const { path, version } = request;
      this.#tree.read(path, version);
      if (type === OpCode.check) continue;
      if (this.#tree.childrenOf(path).some((name) => !gone.has(joinPath(path, name))))
        throw new Refusal(ErrorCode.NOT_EMPTY);
      gone.add(path);
    }
    for (const path of gone) this.#tree.delete(path);
    if (gone.size === 0) this.#tree.skipZxid();
    return steps.map(({ type }) => (type === OpCode.check ? { type } : { type: OpCode.delete }));
  }

  #readInMulti({ type, request: { path } }: MultiOperation): MultiResult {
    const znode = this.#tree.find(path);
    if (znode === undefined) return { type: OpCode.error, err: ErrorCode.NO_NODE };
    if (type === OpCode.getChildren) return { type, children: this.#tree.childrenOf(path) };
    return { type: OpCode.getData, data: znode.data, stat: this.#stat(path) };
  }

  #create(path: string, data: Buffer, mode: CreateMode, owner: SessionId): string {
    const { cversion, numChildren } = this.#stat(parentOf(path));
    // cversion is creates plus deletes, and numChildren is creates minus deletes.
    const creates = (cversion + numChildren) / 2;
    const created = isSequential(mode) ? path + sequenceSuffix(creates) : path;
    this.#tree.create(created, data, owner);
    this.#modes.set(created, mode);
    return created;
  }

  #delete(path: string, version?: number): undefined {
    if (this.#tree.read(path, version).stat.numChildren > 0) throw new Refusal(ErrorCode.NOT_EMPTY);
    this.#tree.delete(path);
  }

  #stat(path: string): Stat {
    return this.#tree.read(path).stat;
  }

  #notify(type: EventType, path: string): void {
    for (const connection of this.#connections) {
      if (this.#isWatching(connection, type, path)) this.#sendEvent(connection, type, path);
    }
  }

  /** Uses up a one-shot watch. */
  #isWatching({ watches }: ServerConnection, type: EventType, path: string): boolean {
    const tables = type === EventType.NodeChildrenChanged ? ['child'] : ['data'];
    if (type === EventType.NodeDeleted) tables.push('child');
    let isWatching = false;
    for (const table of tables) {
      const mode = watches.get(`${table} ${path}`);
      if (mode === 'once') watches.delete(`${table} ${path}`);
      if (mode !== undefined && (mode !== 'recursive' || type !== EventType.NodeChildrenChanged)) isWatching = true;
    }
    if (type === EventType.NodeChildrenChanged) return isWatching;
    for (let at = path; at !== '/' && !isWatching;) {
      at = parentOf(at);
      isWatching = watches.get(`data ${at}`) === 'recursive';
    }
    return isWatching;
  }

  #sendEvent(connection: ServerConnection, type: EventType, path: string): void {
    this.#send(connection, (writer) => {
      replyHeader.write(writer, { xid: SpecialXid.notification, zxid: toZxid(-1n), err: ErrorCode.OK });
      watcherEvent.write(writer, { type, state: KeeperState.SyncConnected, path });
    });
  }

  #restoreWatches(connection: ServerConnection, watches: SetWatches2Request): undefined {
    const { relativeZxid } = watches;
    const restore = (kind: 'data' | 'child', path: string, missed: EventType | undefined): void => {
      if (missed === undefined) connection.watches.set(`${kind} ${path}`, 'once');
      else this.#sendEvent(connection, missed, path);
    };
    for (const path of watches.dataWatches) {
      const znode = this.#tree.find(path);
      const missed = znode === undefined ? EventType.NodeDeleted : EventType.NodeDataChanged;
      restore('data', path, znode === undefined || znode.stat.mzxid > relativeZxid ? missed : undefined);
    }
    for (const path of watches.existWatches) {
      restore('data', path, this.#tree.find(path) ? EventType.NodeCreated : undefined);
    }
    for (const path of watches.childWatches) {
      const znode = this.#tree.find(path);
      const missed = znode === undefined ? EventType.NodeDeleted : EventType.NodeChildrenChanged;
      restore('child', path, znode === undefined || znode.stat.pzxid > relativeZxid ? missed : undefined);
    }
    for (const [mode, paths] of [
      ['persistent', watches.persistentWatches],
      ['recursive', watches.persistentRecursiveWatches],
    ] as const) {
      for (const path of paths) for (const kind of ['data', 'child']) connection.watches.set(`${kind} ${path}`, mode);
    }
  }

  /** Park and Miller's generator: repeats itself, and is random enough for ids. */
  #nextRandom(): number {
    this.#random = (this.#random * 48271) % 0x7fff_ffff;
    return this.#random / 0x7fff_ffff;
  }
}
