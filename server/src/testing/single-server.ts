import type { SessionId } from 'zookeeper-protocol-ts';
import { shareClasses } from 'zookeeper-protocol-ts/internal';
import type { CertificateAuthority } from 'zookeeper-protocol-ts/tls';
import { completeConfig, type ServerConfig } from '../config/config.ts';
import type { ServerTlsOptions } from '../config/tls-options.ts';
import type { OpenFolders } from '../node/data-folders.ts';
import { endWithTestRun } from '../node/test-run.ts';
import { checkOptions, SERVER_OPTIONS } from '../node/unknown-options.ts';
import type { Address, Clock, RunLog } from '../ports.ts';
import { type SavedZnode, saveTree } from '../request/prepare-tree.ts';
import { Faults, type FaultyRequests, type TestingOperation, type TestingRequests } from './faults.ts';
import { withFaults } from './faulty-clients.ts';
import { foldersInMemory } from './memory-folders.ts';
import { clocksFor, type ServerClocks } from './server-clocks.ts';
import { type ServerRun, startServerRun, testingDefaults } from './server-run.ts';
import { type TestingTls, withCertificate } from './testing-certificates.ts';
import type { TestingClock } from './testing-clock.ts';
import { type TestingSnapshot, type TestingTree, znodesOf } from './testing-tree.ts';

/** The options of a testing server: the settings of a normal server, all optional. */
export type TestingServerOptions = Partial<Omit<ServerConfig, 'dataLogDir' | 'tls'>> & {
  /** With `true`, or options without a certificate, the server creates one: see {@link TestingServer.certificateAuthority}. */
  readonly tls?: boolean | ServerTlsOptions | undefined;
  /** Receives the server's log lines. Default: they are discarded. */
  readonly runLog?: RunLog;
  /** A clock that the test advances; not with a `dataDir`. Default: the real one. */
  readonly clock?: TestingClock | undefined;
};

/** The call is not possible because the server is closed, stopped or paused. */
export class TestingServerStateError extends Error {
  override readonly name = 'TestingServerStateError';
  readonly code = 'TESTING_SERVER_STATE';
}

type State =
  | ({ readonly kind: 'running'; readonly leaveClock: () => void } & ServerRun)
  | { readonly kind: 'stopped' }
  | { readonly kind: 'closed' };

/**
 * A ZooKeeper server for tests (Curator's `TestingServer`). It runs the real server in this process on a free loopback
 * port, and starts within milliseconds. A test can stop, restart or pause it, drop connections and expire sessions.
 *
 * ```ts
 * await using server = await TestingServer.start();
 * await using client = await connect(server.connectString);
 * ```
 *
 * An empty server can take the port of an earlier one. That server's clients report LOST and continue in a new session.
 *
 * Some defaults differ from a normal server's. Data is in memory unless a `dataDir` is given. A tick is 100 ms, and
 * session timeouts range from 200 ms to a minute. Connections are unlimited, and all four-letter words are enabled.
 *
 * A failed test may leave servers and clients open: they end with the run, also if the runner is killed. A killed runner
 * may still leave a worker of its own: vitest 3 one that was reporting, and `node:test` one whose test hangs without a timeout.
 */
export class TestingServer implements AsyncDisposable {
  readonly #config: ServerConfig;
  readonly #runLog: RunLog | undefined;
  readonly #clocks: ServerClocks;
  readonly #clock: Clock;
  readonly #authority: CertificateAuthority | undefined;
  readonly #faults = new Faults();
  /** In-memory data, which survives restarts. Undefined with a `dataDir`, and after the server is closed. */
  #memory: OpenFolders | undefined;
  #state: State = { kind: 'stopped' };
  #address: Address;
  /** Serializes state changes. */
  #changes: Promise<void> = Promise.resolve();
  #reportFailure: (error: Error) => void = () => undefined;

  /** Resolves with the error if the server fails. Otherwise it stays pending. */
  readonly failed: Promise<Error> = new Promise((resolve) => {
    this.#reportFailure = resolve;
  });

  private constructor({ runLog, clock, ...options }: TestingServerOptions, { tls, authority }: TestingTls) {
    this.#authority = authority;
    this.#clocks = clocksFor({ clock, dataDir: options.dataDir });
    this.#clock = this.#clocks.forServer();
    this.#config = completeConfig({ ...testingDefaults(options.dataDir), endsSessionsAhead: true, ...options, tls });
    this.#runLog = runLog;
    this.#memory = options.dataDir === undefined ? foldersInMemory(this.#clock) : undefined;
    this.#address = { host: this.#config.clientPortAddress, port: this.#config.clientPort };
  }

  /**
   * @returns once clients can connect
   * @throws ConfigError, StorageError as a server does; Error with a system code when the port can't be opened
   */
  static async start(options: TestingServerOptions = {}): Promise<TestingServer> {
    checkOptions('TestingServer.start(options)', options, new Set([...SERVER_OPTIONS, 'clock']));
    const server = new TestingServer(options, await withCertificate(options.tls, options.clientPortAddress));
    await server.start();
    return server;
  }

  /**
   * The issuer of the server's certificate. `issue({ subject: 'CN=app' })` returns the option `tls` for a client.
   * @throws TestingServerStateError unless the server has created its own certificate
   */
  get certificateAuthority(): CertificateAuthority {
    if (this.#authority !== undefined) return this.#authority;
    throw new TestingServerStateError('the testing server has no certificate authority: start it with tls: true');
  }

  /** The client port, which stays the same across restarts. */
  get port(): number {
    return this.#address.port;
  }

  /** The connect string for clients. */
  get connectString(): string {
    const { host, port } = this.#address;
    return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
  }

  /** The open sessions, oldest first; none while the server is stopped. */
  get sessions(): SessionId[] {
    return this.#state.kind === 'running' ? [...this.#state.server.database.sessions.keys()] : [];
  }

  /**
   * Starts a stopped server with the same port and data. Does nothing if it is running.
   * @throws the same errors as the first start
   */
  start(): Promise<void> {
    return this.#change(() => this.#start());
  }

  /**
   * Closes the connections and the port, and keeps the data. Does nothing if the server is stopped. No session expires
   * while it is stopped, and a start gives each its full timeout again.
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
   * Expires a session as if it had timed out. The server deletes its ephemerals and closes its connection. The client
   * learns of the expiry when it reconnects.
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
   * Replaces the tree with a fresh one that holds the given znodes. Use it between tests:
   * `await server.reset({ '/config/limit': '10' })`.
   *
   * Clients keep their connections and sessions. They see one transaction that deletes all znodes and creates the new
   * ones, so watches fire. Lock holders and leaders lose ownership (`NODE_DELETED`). Waiters and election participants
   * start again. All faults end. Sequence numbers continue directly below `/`, and restart at 0 elsewhere.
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
   * Restores data, ACLs and their versions from a {@link snapshot} of this or another server. Clients stay connected,
   * and get events only for znodes that changed. Sequence numbers continue, and all faults end.
   *
   * Ephemerals from the snapshot stay if they still exist, so a lock held since then remains held. Newer ephemerals are
   * deleted, as in {@link reset}. Deleted ones don't come back.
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

  /** Waits until the condition holds or the server has stopped. */
  async #until(condition: () => boolean): Promise<void> {
    while (!condition() && this.#state.kind === 'running') {
      await new Promise<void>((resolve) => this.#clock.soon(resolve));
    }
  }

  /**
   * Selects the next matching request for a fault: `server.next('create').loseAnswer()`. Operations are named like the
   * client's methods. A transaction also matches each operation in it. {@link reset} and {@link restore} cancel unused
   * faults.
   */
  next(operation?: TestingOperation, requests: TestingRequests = {}): FaultyRequests {
    return this.#faults.choose(operation, requests, { isOnce: true });
  }

  /** Selects all matching requests from now on: `server.every('write').refuse('QUOTA_EXCEEDED')`. See {@link next}. */
  every(operation?: TestingOperation, requests: TestingRequests = {}): FaultyRequests {
    return this.#faults.choose(operation, requests, { isOnce: false });
  }

  /** Ends all connections at once, as a broken network does. Clients may connect again immediately. */
  dropConnections(): void {
    this.#running().machine.dropConnections();
  }

  /**
   * Freezes the server, like SIGSTOP or a long garbage collection. It doesn't read, reply or expire sessions.
   * Connections stay, and new ones are still accepted by the system.
   * @throws TestingServerStateError when the server is not running
   */
  pause(): void {
    this.#running({ orPaused: true }).machine.pause();
  }

  /** Resumes the server, which then processes its queued input. Session deadlines are extended for the pause. */
  resume(): void {
    this.#running({ orPaused: true }).machine.resume();
  }

  /** Stops the server permanently. In-memory data is lost, and a `dataDir` stays. May be called twice. */
  close(): Promise<void> {
    return this.#change(
      async () => {
        await this.#stop();
        this.#state = { kind: 'closed' };
        this.#memory = undefined;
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
    // The caller receives the error. A failed change must not block the next one.
    this.#changes = changed.catch(() => undefined);
    return changed;
  }

  async #start(): Promise<void> {
    if (this.#state.kind === 'running') return;
    const run = await startServerRun({
      config: { ...this.#config, clientPort: this.#address.port },
      runLog: this.#runLog,
      clock: this.#clock,
      memory: this.#memory,
      toNetwork: (tcp) => withFaults(tcp, this.#faults, this.#clocks.forTest),
      onFailure: (error) => this.#reportFailure(error),
    });
    this.#address = run.address;
    const leaveClock = this.#clocks.add({
      running: () => [run.server],
      areSteady: () => !run.machine.isPaused,
      holdsAnswers: () => this.#faults.delaysAnswers,
    });
    this.#state = { kind: 'running', leaveClock, ...run };
  }

  async #stop(): Promise<void> {
    const state = this.#state;
    if (state.kind !== 'running') return;
    this.#state = { kind: 'stopped' };
    state.leaveClock();
    await state.stop();
  }
}

shareClasses({ TestingServerStateError, TestingServer });

// This runs on import, because Jest accepts no hooks from inside a test.
endWithTestRun();
