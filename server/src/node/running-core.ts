import { promisify } from 'node:util';
import { toHex } from 'zookeeper-protocol-ts';
import { toError } from 'zookeeper-protocol-ts/internal';
import { CommandRefusal } from '../admin/backup-access.ts';
import { ServerMetrics } from '../admin/metrics.ts';
import { type Backup, installBackup, requireRestorable } from '../admin/restore.ts';
import { NOT_SERVING } from '../admin/server-view.ts';
import type { ServerConfig } from '../config/config.ts';
import type { Address } from '../ports.ts';
import { Server } from '../server.ts';
import type { ServerOptions } from '../server-options.ts';
import { recoveryEpoch } from '../storage/identity/recovery-epoch.ts';
import type { WrittenSnapshot } from '../storage/snapshots.ts';
import type { DataFolders } from './data-folders.ts';
import { SystemClock } from './time/system-clock.ts';

export type RunningCoreOptions = Omit<ServerOptions, 'config' | 'clock' | keyof DataFolders['disks']> & {
  readonly config: ServerConfig;
  readonly folders: DataFolders;
};

/**
 * The core `Server` of a process. A restore closes it, changes its files and starts a new one, so that no session,
 * watch or proposal of the old history remains. The folders stay locked meanwhile.
 */
export class RunningCore {
  readonly #options: RunningCoreOptions;
  #server: Server;

  constructor(options: RunningCoreOptions) {
    this.#options = { ...options, metrics: new ServerMetrics() };
    this.#server = this.#newServer(options.config);
  }

  /** Don't keep the result: a restore replaces it. */
  get server(): Server {
    return this.#server;
  }

  /** What marks the backups of its data. */
  get dataMark(): string | undefined {
    return this.#options.folders.mark;
  }

  start(): Promise<Address> {
    return new Promise((resolve, reject) => {
      this.#server.start((outcome) => ('error' in outcome ? reject(outcome.error) : resolve(outcome.address)));
    });
  }

  /** Must not be called during a restore. */
  close(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#server.close((error) => (error === null ? resolve() : reject(error)));
    });
  }

  /** @throws CommandRefusal without a leader, because the database may then hold uncommitted writes */
  takeSnapshot(): Promise<WrittenSnapshot> {
    return new Promise((resolve, reject) => {
      const { maintenance } = this.#server;
      if (maintenance === undefined) return reject(new CommandRefusal(503, NOT_SERVING));
      maintenance.requestSnapshot((outcome) => ('error' in outcome ? reject(outcome.error) : resolve(outcome)));
    });
  }

  /** Resolves when the backup is durable and the server runs again. After a failure it restarts from its files. */
  async restore(backup: Backup): Promise<void> {
    const { folders, runLog, config } = this.#options;
    const view = this.#server.view();
    requireRestorable(view);
    folders.requireOpen();
    runLog.warn(`a backup of zxid ${toHex(backup.lastZxid)} replaces all data, and all sessions end`);
    try {
      await this.close();
      await folders.renewDisks();
      const disks = { snapshotDisk: folders.disks.logDisk, ...folders.disks };
      const known = [backup.lastZxid, view.database.lastZxid];
      const epoch = recoveryEpoch(known, { ...disks, runLog, wallTime: view.wallTime });
      // The backup may come from another ensemble. The latest list of this one may be only in the log, which is discarded.
      const members = view.ensemble?.proposed ?? view.ensemble?.ensemble;
      folders.renewMark();
      await promisify(installBackup)(backup, { ...this.#options, ...disks, epoch, members, former: 'replace' });
    } finally {
      // Keep the ports that the system has chosen.
      const clientPort = config.clientPort || view.clientPort;
      await this.#restart({ ...config, clientPort, secureClientPort: view.secureClientPort });
    }
  }

  async #restart(config: ServerConfig): Promise<void> {
    try {
      this.#server = this.#newServer(config);
      await this.start();
    } catch (error) {
      this.#options.runLog.error(`this server stops: it can't start after a restore: ${toError(error).message}`);
      this.#options.onFailure(toError(error));
      throw error;
    }
  }

  #newServer(config: ServerConfig): Server {
    return new Server({ ...this.#options, ...this.#options.folders.disks, config, clock: new SystemClock() });
  }
}
