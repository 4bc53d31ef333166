/** What `TestingServer` and the members of `TestingCluster` share: their defaults, and one run from start to stop. */
import type { ServerConfig } from '../config/config.ts';
import { DataFolders, type OpenFolders, withTypedFolders } from '../node/data-folders.ts';
import { finishRequests } from '../node/finish-requests.ts';
import { nodeGzip } from '../node/gzip.ts';
import { withoutFailures } from '../node/run-log.ts';
import { systemHash } from '../node/system-hash.ts';
import { SystemMachine } from '../node/system-machine.ts';
import { SystemRandom } from '../node/system-random.ts';
import { TcpNetwork } from '../node/tcp.ts';
import { TlsContexts } from '../node/tls/tls-contexts.ts';
import type { Address, Clock, Network, RunLog } from '../ports.ts';
import { Server } from '../server.ts';
import { IN_MEMORY } from './memory-folders.ts';
import { PausableMachine } from './pausable-machine.ts';

/** The settings in which a server for tests differs from a normal one. Without a `dataDir`, its data is in memory. */
export const testingDefaults = (dataDir: string | undefined) => ({
  dataDir: dataDir ?? 'memory',
  clientPort: 0,
  clientPortAddress: '127.0.0.1',
  tickTimeMs: 100,
  maxSessionTimeoutMs: 60_000,
  maxClientCnxns: 0,
  fourLetterWords: new Set(['*']),
  ...(dataDir === undefined ? IN_MEMORY : {}),
});

export interface ServerRunOptions {
  readonly config: ServerConfig;
  /** Default: log lines are discarded. */
  readonly runLog: RunLog | undefined;
  readonly clock: Clock;
  /** The data in memory. Undefined for the folders that `config` names. */
  readonly memory: OpenFolders | undefined;
  /** Makes the server's network out of the real one. */
  readonly toNetwork: (tcp: Network) => Network;
  /** The server has stopped by itself. */
  readonly onFailure: (error: Error, server: Server) => void;
}

export interface ServerRun {
  readonly server: Server;
  readonly machine: PausableMachine;
  /** Where clients connect. */
  readonly address: Address;
  /** Closes the server, also a paused one, and then its certificates and folders. */
  stop(): Promise<void>;
}

const SILENT: RunLog = { info: () => undefined, warn: () => undefined, error: () => undefined };

/**
 * @returns once the server listens
 * @throws ConfigError, StorageError as a server does; Error with a system code when the port can't be opened
 */
export async function startServerRun(options: ServerRunOptions): Promise<ServerRun> {
  const { config } = options;
  const runLog = withoutFailures(options.runLog ?? SILENT);
  const tls = await TlsContexts.load(config, runLog);
  const folders = options.memory ?? (await DataFolders.open(withTypedFolders(config), runLog));
  const release = (): Promise<void> => {
    tls.close();
    return folders.close();
  };
  const machine = new PausableMachine({ clock: options.clock, network: options.toNetwork(new TcpNetwork({ tls })) });
  const server: Server = new Server({
    config,
    clock: machine.clock,
    network: machine.network,
    ...folders.disks,
    gzip: nodeGzip,
    random: new SystemRandom(),
    hash: systemHash,
    runLog,
    machine: new SystemMachine(),
    onFailure: (error) => {
      void release();
      options.onFailure(error, server);
    },
  });
  const stop = async (): Promise<void> => {
    machine.resume();
    try {
      if (!server.finish()) await finishRequests(server);
      await new Promise<void>((resolve, reject) => {
        server.close((error) => (error === null ? resolve() : reject(error)));
      });
    } finally {
      await release();
    }
  };
  try {
    const address = await new Promise<Address>((resolve, reject) => {
      server.start((outcome) => ('error' in outcome ? reject(outcome.error) : resolve(outcome.address)));
    });
    return { server, machine, address, stop };
  } catch (error) {
    await release();
    throw error;
  }
}
