import type { SessionId } from 'zookeeper-protocol-ts';
import { shareClasses } from 'zookeeper-protocol-ts';
import { completeConfig, type ServerConfig } from '../config/config.ts';
import { DataFolders, type OpenFolders } from '../node/data-folders.ts';
import { nodeGzip } from '../node/gzip.ts';
import { withoutFailures } from '../node/run-log.ts';
import { systemHash } from '../node/system-hash.ts';
import { SystemMachine } from '../node/system-machine.ts';
import { SystemRandom } from '../node/system-random.ts';
import { TcpNetwork } from '../node/tcp.ts';
import { endWithTestRun } from '../node/test-run.ts';
import { SERVER_OPTIONS, warnOfUnknownOptions } from '../node/unknown-options.ts';
import type { Address, Clock, RunLog } from '../ports.ts';
import { type SavedZnode, saveTree } from '../request/prepare-tree.ts';
import { Server } from '../server.ts';
import { Faults, type FaultyRequests, type TestingOperation, type TestingRequests } from './faults.ts';
import { withFaults } from './faulty-clients.ts';
import { foldersInMemory, IN_MEMORY } from './memory-folders.ts';
import { PausableMachine } from './pausable-machine.ts';
import { clocksFor, type TestingClock } from './testing-clock.ts';
import { type TestingSnapshot, type TestingTree, znodesOf } from './testing-tree.ts';

export type { FaultyRequests, TestingFault, TestingOperation, TestingRequests } from './faults.ts';
export { TestingClock } from './testing-clock.ts';
export { TestingCluster, type TestingClusterOptions, TestingClusterStateError } from './testing-cluster.ts';
export type { TestingSnapshot, TestingTree } from './testing-tree.ts';

/** What a testing server can be told: everything that a server can, and nothing must be. */
export type TestingServerOptions = Partial<Omit<ServerConfig, 'dataLogDir'>> & {
  /** Where the lines go that an operator reads. Default: nowhere. */
  readonly runLog?: RunLog;
  /** A clock that the test advances; not with a `dataDir`. Default: the real one. */
  readonly clock?: TestingClock | undefined;
};

/** The server is not in the state that was needed: closed for good, stopped, or paused. */
export class TestingServerStateError extends Error {
  override readonly name = 'TestingServerStateError';
  readonly code = 'TESTING_SERVER_STATE';
}

type State =
  | {
      readonly kind: 'running';
      readonly server: Server;
      readonly machine: PausableMachine;
      readonly folders: OpenFolders;
    }
  | { readonly kind: 'stopped' }
  | { readonly kind: 'closed' };

const SILENT: RunLog = { info: () => undefined, warn: () => undefined, error: () => undefined };

/**
 * A ZooKeeper server for tests (Curator's `TestingServer`): the shipped server in this process, on a free port of the loopback
 * address, ready within milliseconds. It can be stopped, started again with the data that it had, paused, and made to lose
 * connections and sessions.
 *
 * ```ts
 * await using server = await TestingServer.start();
 * await using client = await connect(server.connectString);
 * ```
 *
 * An empty server can take the port of another one: clients of that one are told LOST, and go on in a new session.
 *
 * What differs from a server's defaults, so that tests are quick: the data is in memory unless a `dataDir` is given, a tick is
 * 100 ms (a session timeout can be 200 ms, or up to a minute), any number of connections is accepted, and all four-letter
 * words are answered.
 */
export class TestingServer implements AsyncDisposable {
  readonly #config: ServerConfig;
  readonly #runLog: RunLog;
  readonly #newClock: () => Clock;
  readonly #clock: Clock;
  readonly #faults = new Faults();
  /** Called for each start. Holds what is in memory, until the server is closed. */
  #openFolders: () => Promise<OpenFolders>;
  #state: State = { kind: 'stopped' };
  #address: Address;
  /** Changes of the state, one after the other. */
  #changes: Promise<void> = Promise.resolve();
  #reportFailure: (error: Error) => void = () => undefined;

  /** Resolves when the server has stopped by itself, with the reason. Not in a test that goes well. */
  readonly failed: Promise<Error> = new Promise((resolve) => {
    this.#reportFailure = resolve;
  });

  private constructor({ runLog = SILENT, clock, ...options }: TestingServerOptions) {
    this.#newClock = clocksFor({ clock, dataDir: options.dataDir });
    this.#clock = this.#newClock();
    this.#config = completeConfig({
      dataDir: 'memory',
      clientPort: 0,
      clientPortAddress: '127.0.0.1',
      tickTimeMs: 100,
      maxSessionTimeoutMs: 60_000,
      maxClientCnxns: 0,
      fourLetterWords: new Set(['*']),
      endsSessionsAhead: true,
      ...(options.dataDir === undefined ? IN_MEMORY : {}),
      ...options,
    });
    this.#runLog = withoutFailures(runLog);
    const memory = foldersInMemory(this.#clock);
    this.#openFolders =
      options.dataDir === undefined ? async () => memory : () => DataFolders.open(this.#config, this.#runLog);
    this.#address = { host: this.#config.clientPortAddress, port: this.#config.clientPort };
  }

  /**
   * @returns once clients can connect
   * @throws ConfigError, StorageError as a server does; Error with a system code when the port can't be had
   */
  static async start(options: TestingServerOptions = {}): Promise<TestingServer> {
    warnOfUnknownOptions('TestingServer.start(options)', options, {
      names: new Set([...SERVER_OPTIONS, 'clock']),
      start: TestingServer.start,
    });
    const server = new TestingServer(options);
    await server.start();
    return server;
  }

  /** The same over all restarts. */
  get port(): number {
    return this.#address.port;
  }

  /** What clients connect to. */
  get connectString(): string {
    const { host, port } = this.#address;
    return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
  }

  /** The sessions that there are, oldest first; none while the server is stopped. */
  get sessions(): SessionId[] {
    return this.#state.kind === 'running' ? [...this.#state.server.database.sessions.keys()] : [];
  }

  /** Starts it again where it was stopped: same port, same data. Nothing happens if it runs. @throws as the first start */
  start(): Promise<void> {
    return this.#change(() => this.#start());
  }

  /**
   * Stops it: connections end, the port is closed, the data is kept. Nothing happens if it is stopped. For as long as it is
   * stopped no session expires, and on start each has its whole timeout again.
   */
  stop(): Promise<void> {
    return this.#change(() => this.#stop());
  }

  /** {@link stop}, then {@link start}: clients lose the connection and keep the session. */
  restart(): Promise<void> {
    return this.#change(async () => {
      await this.#stop();
      await this.#start();
    });
  }

  /**
   * Ends a session as if its client had been silent for too long: its ephemerals go, its connection ends, and its client is
   * told of the expiry when it connects again.
   * @returns once it has ended; false if there was no such session
   * @throws TestingServerStateError when the server is not running
   */
  async expireSession(sessionId: SessionId): Promise<boolean> {
    const { server } = this.#running();
    const expires = server.expireSession(sessionId);
    await this.#until(() => !server.database.sessions.has(sessionId));
    return expires;
  }

  /**
   * Gives it the tree of a new server, with these znodes in it, between two tests: `await server.reset({ '/config/limit': '10' })`.
   *
   * Clients stay connected, in their sessions. They see what they would see if somebody deleted all znodes and created these, at once:
   * watches fire, whoever holds a lock or leads is told that it does no more (`NODE_DELETED`), and whoever waits or takes part in an
   * election begins anew. Faults end. Sequential znodes directly below `/` go on with their numbers; all others begin with 0.
   * @throws InvalidPathError; TestingServerStateError when the server is not running
   */
  reset(tree: TestingTree = {}): Promise<void> {
    return this.#replaceTree(() => znodesOf(tree));
  }

  /**
   * The tree as it is now, for {@link restore}.
   * @throws TestingServerStateError when the server is not running
   */
  snapshot(): TestingSnapshot {
    return { znodes: saveTree(this.#running().server.database.tree) };
  }

  /**
   * Gives it the tree that it had, or another server had, at a {@link snapshot}: data, ACLs and their versions. Clients stay connected, and
   * hear only of what has changed since. Ephemerals are their clients' own: those that are still there stay, so a lock that was held
   * then and still is remains held; those that came later are deleted, as {@link reset} does; those that have gone don't come back.
   * Sequential znodes go on with their numbers. Faults end.
   * @throws TestingServerStateError when the server is not running
   */
  restore({ znodes }: TestingSnapshot): Promise<void> {
    return this.#replaceTree(() => znodes);
  }

  #replaceTree(znodes: () => readonly SavedZnode[]): Promise<void> {
    return this.#change(async () => {
      const { server } = this.#running();
      this.#faults.endAll();
      const zxid = server.replaceTree(znodes());
      await this.#until(() => zxid === undefined || server.database.lastZxid >= zxid);
    });
  }

  /** Resolves when that is so, or the server has stopped. */
  async #until(isSo: () => boolean): Promise<void> {
    while (!isSo() && this.#state.kind === 'running') {
      await new Promise<void>((resolve) => this.#clock.soon(resolve));
    }
  }

  /**
   * Chooses the next such request, for a fault: `server.next('create').loseAnswer()`. Names are those of the client's methods; a
   * transaction counts as well as each operation in it. What was not met yet ends with {@link reset} and {@link restore}.
   */
  next(operation?: TestingOperation, requests: TestingRequests = {}): FaultyRequests {
    return this.#faults.choose(operation, requests, { isOnce: true });
  }

  /** Chooses all such requests from now on: `server.every('write').refuse('QUOTA_EXCEEDED')`. See {@link next}. */
  every(operation?: TestingOperation, requests: TestingRequests = {}): FaultyRequests {
    return this.#faults.choose(operation, requests, { isOnce: false });
  }

  /** Ends all connections at once, as a broken network does. Clients may connect again immediately. */
  dropConnections(): void {
    this.#running().machine.dropConnections();
  }

  /**
   * From now on the server neither reads, nor answers, nor lets a session expire, as a process that is stopped or collects
   * garbage. Connections stay, and new ones are still accepted by the system.
   * @throws TestingServerStateError when the server is not running
   */
  pause(): void {
    this.#running({ orPaused: true }).machine.pause();
  }

  /** Goes on, with all that has arrived meanwhile. Sessions that could not be heard get their time back. */
  resume(): void {
    this.#running({ orPaused: true }).machine.resume();
  }

  /** Stops it for good. What is in memory is gone; a `dataDir` stays. May be called twice. */
  close(): Promise<void> {
    return this.#change(
      async () => {
        await this.#stop();
        this.#state = { kind: 'closed' };
        this.#openFolders = () => Promise.reject(new TestingServerStateError('the testing server is closed'));
      },
      { orClosed: true },
    );
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #running({ orPaused = false } = {}): State & { readonly kind: 'running' } {
    const state = this.#state;
    if (state.kind !== 'running') throw new TestingServerStateError(`the testing server is ${state.kind}`);
    if (state.machine.isPaused && !orPaused) throw new TestingServerStateError('the testing server is paused');
    return state;
  }

  #change(change: () => Promise<void>, { orClosed = false } = {}): Promise<void> {
    const changed = this.#changes.then(() => {
      if (this.#state.kind === 'closed') {
        if (orClosed) return;
        throw new TestingServerStateError('the testing server is closed');
      }
      return change();
    });
    // A change that fails is its caller's business, and does not stand in the way of the next one.
    this.#changes = changed.catch(() => undefined);
    return changed;
  }

  async #start(): Promise<void> {
    if (this.#state.kind === 'running') return;
    const folders = await this.#openFolders();
    const machine = new PausableMachine({
      clock: this.#clock,
      network: withFaults(new TcpNetwork(), this.#faults, this.#newClock),
    });
    const server = new Server({
      config: { ...this.#config, clientPort: this.#address.port },
      clock: machine.clock,
      network: machine.network,
      ...folders.disks,
      gzip: nodeGzip,
      random: new SystemRandom(),
      hash: systemHash,
      runLog: this.#runLog,
      machine: new SystemMachine(),
      onFailure: (error) => {
        void folders.close();
        this.#reportFailure(error);
      },
    });
    try {
      this.#address = await new Promise<Address>((resolve, reject) => {
        server.start((outcome) => ('error' in outcome ? reject(outcome.error) : resolve(outcome.address)));
      });
    } catch (error) {
      await folders.close();
      throw error;
    }
    this.#state = { kind: 'running', server, machine, folders };
  }

  async #stop(): Promise<void> {
    const state = this.#state;
    if (state.kind !== 'running') return;
    this.#state = { kind: 'stopped' };
    state.machine.resume();
    try {
      await new Promise<void>((resolve, reject) => {
        state.server.close((error) => (error === null ? resolve() : reject(error)));
      });
    } finally {
      await state.folders.close();
    }
  }
}

shareClasses({ TestingServerStateError, TestingServer });

// On import: jest takes no hooks from inside a test.
endWithTestRun();
