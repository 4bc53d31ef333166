import { shareClasses } from 'zookeeper-protocol-ts';
import { completeConfig, type ServerConfig, type ServerConfigOptions } from '../config/config.ts';
import type { Address, RunLog } from '../ports.ts';
import { Server } from '../server.ts';
import { AdminServerError, type HttpEndpoint, startAdminServer, startPrometheus } from './admin-http.ts';
import { DataFolders } from './data-folders.ts';
import { nodeGzip } from './gzip.ts';
import { withoutFailures } from './run-log.ts';
import { systemHash } from './system-hash.ts';
import { SystemMachine } from './system-machine.ts';
import { SystemRandom } from './system-random.ts';
import { TcpNetwork } from './tcp.ts';
import { SystemClock } from './time/system-clock.ts';
import { SERVER_OPTIONS, warnOfUnknownOptions } from './unknown-options.ts';

/** The options of a server. Only `dataDir` is required. `clientPort` defaults to 2181, and 0 picks a free port. */
export type ZooKeeperServerOptions = Omit<ServerConfigOptions, 'clientPort'> &
  Partial<Pick<ServerConfig, 'clientPort'>> & {
    /** Receives the server's log lines. Default: they are discarded. */
    readonly runLog?: RunLog;
  };

/** Where a server listens. */
export type ServerAddress = Address;

const textOf = ({ host, port }: Address): string => `${host}:${port}`;

const isLoopback = ({ host }: Address): boolean => /^((::ffff:)?127\.|::1$)/.test(host);

const openAdminWarning = ({ port }: Address): string =>
  `the AdminServer's port ${port} is open to other machines, without a login: it shows settings, sessions and paths. ` +
  'Set admin.serverAddress=127.0.0.1 or admin.enableServer=false to close it';

const SILENT: RunLog = { info: () => undefined, warn: () => undefined, error: () => undefined };

/**
 * A ZooKeeper server that runs in this process, with real files, sockets and timers.
 *
 * ```ts
 * await using server = await ZooKeeperServer.start({ dataDir: './data', clientPort: 2181 });
 * ```
 */
export class ZooKeeperServer implements AsyncDisposable {
  readonly #server: Server;
  readonly #folders: DataFolders;
  readonly address: ServerAddress;
  /** Resolves when the server has stopped by itself, with the reason: its disk failed, or an invariant is broken. */
  readonly failed: Promise<Error>;
  #admin: HttpEndpoint | undefined;
  #prometheus: HttpEndpoint | undefined;
  #closing: Promise<void> | undefined;

  private constructor(started: {
    readonly server: Server;
    readonly folders: DataFolders;
    readonly address: ServerAddress;
    readonly failed: Promise<Error>;
  }) {
    this.#server = started.server;
    this.#folders = started.folders;
    this.address = started.address;
    this.failed = started.failed;
  }

  /**
   * Recovers the stored data and starts listening.
   * @returns once clients can connect
   * @throws ConfigError for an option that is out of range
   * @throws StorageError if the folder is unusable, is in use by another server, or holds damaged data
   * @throws AdminServerError if the admin or metrics port can't be opened; an ensemble member continues without its
   *   AdminServer
   * @throws Error with a system code (`EADDRINUSE`, …) if the client port can't be opened
   */
  static async start(given: ZooKeeperServerOptions): Promise<ZooKeeperServer> {
    warnOfUnknownOptions('ZooKeeperServer.start(options)', given, {
      names: SERVER_OPTIONS,
      start: ZooKeeperServer.start,
    });
    const { runLog: givenLog = SILENT, ...options } = given;
    const runLog = withoutFailures(givenLog);
    const config = completeConfig({ ...options, clientPort: options.clientPort ?? 2181 });
    let reportFailure: (error: Error) => void = () => undefined;
    const failed = new Promise<Error>((resolve) => {
      reportFailure = resolve;
    });
    const folders = await DataFolders.open(config, runLog);
    const server = new Server({
      config,
      clock: new SystemClock(),
      network: new TcpNetwork({
        backlog: config.listenBacklog,
        keepAlive: config.clientTcpKeepAlive,
        dialMsMax: config.cnxTimeoutMs,
      }),
      ...folders.disks,
      gzip: nodeGzip,
      random: new SystemRandom(),
      hash: systemHash,
      runLog,
      machine: new SystemMachine(),
      onFailure: (error) => {
        void folders.close();
        reportFailure(error);
      },
    });
    let address: Address;
    try {
      address = await new Promise((resolve, reject) => {
        server.start((outcome) => ('error' in outcome ? reject(outcome.error) : resolve(outcome.address)));
      });
    } catch (error) {
      await folders.close();
      throw error;
    }
    const started = new ZooKeeperServer({ server, folders, address, failed });
    try {
      await started.#startEndpoints(config, runLog);
    } catch (error) {
      await started.close();
      throw error;
    }
    return started;
  }

  async #startEndpoints({ admin, ensemble, prometheus }: ServerConfig, runLog: RunLog): Promise<void> {
    const view = () => this.#server.view();
    if (admin !== undefined) {
      try {
        this.#admin = await startAdminServer(admin, view);
        runLog.info(`AdminServer on ${textOf(this.#admin.address)}${admin.commandUrl}`);
        if (!isLoopback(this.#admin.address)) runLog.warn(openAdminWarning(this.#admin.address));
      } catch (error) {
        // The member matters more than its AdminServer. Another member on this machine may be using the port.
        if (ensemble === undefined || !(error instanceof AdminServerError)) throw error;
        runLog.warn(`${error.message}; this server goes on without it`);
      }
    }
    if (prometheus !== undefined) {
      this.#prometheus = await startPrometheus(prometheus, view);
      runLog.info(`metrics for Prometheus on ${textOf(this.#prometheus.address)}/metrics`);
    }
  }

  /** The AdminServer's address, if it is running. */
  get adminAddress(): ServerAddress | undefined {
    return this.#admin?.address;
  }

  /** The address of the Prometheus endpoint, if it is enabled. */
  get prometheusAddress(): ServerAddress | undefined {
    return this.#prometheus?.address;
  }

  /** The connect string for clients on this machine. */
  get connectString(): string {
    const { host, port } = this.address;
    const reachable = host === '::' || host === '0.0.0.0' ? '127.0.0.1' : host;
    return reachable.includes(':') ? `[${reachable}]:${port}` : `${reachable}:${port}`;
  }

  /** Stops accepting requests, closes the connections and syncs all data. Sessions survive a restart. */
  close(): Promise<void> {
    this.#admin?.close();
    this.#prometheus?.close();
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    try {
      await new Promise<void>((resolve, reject) => {
        this.#server.close((error) => (error === null ? resolve() : reject(error)));
      });
    } finally {
      await this.#folders.close();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

shareClasses({ ZooKeeperServer });
