import type { Zxid } from 'zookeeper-protocol-ts';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { Database } from '../database.ts';
import type { Disk, Done, RunLog } from '../ports.ts';
import { PERSISTED_STAT_BYTES } from '../tree/znode.ts';
import { type Listings, listFolders } from './background.ts';
import { oldestDroppedTree } from './dropped-files.ts';
import type { FoundFiles } from './found-files.ts';
import { type Obsolete, obsoleteFiles, oldestFiles, removeObsolete } from './retention.ts';
import type { SnapshotCompressor } from './snapshot-format.ts';
import { SnapshotWriter } from './snapshot-writer.ts';

export interface SnapshotsOptions {
  readonly logDisk: Disk;
  /** May be the same as `logDisk`. */
  readonly snapshotDisk: Disk;
  readonly compressor: SnapshotCompressor;
  readonly withDigest: boolean;
  readonly withLastZxid: boolean;
  /** How many snapshots a purge keeps. */
  readonly retained: number;
  /** The zxid from which readers still need the logs, or undefined if there is no reader. Default: no readers. */
  readonly neededFrom?: () => Zxid | undefined;
  /** Default: no files are spared. */
  readonly found?: Pick<FoundFiles, 'spare' | 'areKeptIn'> | undefined;
  /** The snapshot that the server recovered from; undefined if there was none. */
  readonly recoveredFrom: Zxid | undefined;
  readonly runLog: RunLog;
}

export interface PurgeOptions {
  /** How many snapshots to keep. Default: as configured. */
  readonly retained?: number;
  /** Removes the oldest files, however few snapshots are left. Default: false. */
  readonly isUrgent?: boolean;
  /** Also removes logs that learners are being sent. Default: false. */
  readonly despiteLearners?: boolean;
  /** Also removes the files that the first start has found. Default: false. */
  readonly despiteFound?: boolean;
  /** Removes only the oldest tree that a leader's snapshot has replaced. Default: false. */
  readonly isForDropped?: boolean;
  /** Called when files have been removed, or the purge has failed. */
  readonly done?: Done;
}

export type WrittenSnapshot = Pick<SnapshotWriter, 'name' | 'zxid'>;
export type SnapshotOutcome = WrittenSnapshot | { readonly error: Error };

/**
 * The snapshots of a server: writes them, one at a time, and purges old ones. A failed snapshot only causes a warning,
 * because the transaction log has everything, and the next one may succeed (ZOOKEEPER-3082).
 */
export class Snapshots {
  readonly #options: SnapshotsOptions;
  #writing: SnapshotWriter | undefined;
  /** Requests that wait for the current writer. */
  readonly #waiting: (() => void)[] = [];
  #purging = false;
  #isListing = false;
  readonly #onIdle: (() => void)[] = [];
  #isClosed = false;
  /** The newest snapshot that is known to be good. */
  #good: Zxid | undefined;
  /** The size of a snapshot's file, and what `plainBytesOf` had said. */
  #sample = { fileBytes: 1, plainBytes: 1 };
  /** Called when a snapshot begins. The function that it returns is called when the snapshot is durable. */
  timeWriting: (() => () => void) | undefined;

  constructor(options: SnapshotsOptions) {
    this.#options = options;
    this.#good = options.recoveredFrom;
  }

  /** The newest snapshot that is known to be whole and durable; undefined if there is none. */
  get newest(): Zxid | undefined {
    return this.#good;
  }

  get isWriting(): boolean {
    return this.#writing !== undefined;
  }

  get isPurging(): boolean {
    return this.#purging;
  }

  get isBusy(): boolean {
    return this.isWriting || this.#purging;
  }

  /** How far the snapshot in progress is; 0 without one. */
  get writtenBytes(): number {
    return this.#writing?.bytes ?? 0;
  }

  /** The size that a snapshot would have now. What the tree has gained since the last one may not compress. */
  expectedBytes(database: Database): number {
    const { fileBytes, plainBytes } = this.#sample;
    const now = plainBytesOf(database);
    return now > plainBytes ? fileBytes + now - plainBytes : (fileBytes * now) / plainBytes;
  }

  /** Notes that a snapshot of this database has about so many bytes. */
  noteSize(database: Database, fileBytes: number): void {
    this.#sample = { fileBytes, plainBytes: plainBytesOf(database) };
  }

  /**
   * Begins a snapshot of the database as it is now, unless one is being written.
   * @param done called when the snapshot is durable or has failed; not called if none was started
   */
  take(database: Database, done: Done = () => undefined): void {
    if (!this.isWriting) this.request(database, (outcome) => done('error' in outcome ? outcome.error : null));
  }

  /** Like {@link take}, but waits for a snapshot in progress, which may lack the latest writes. Always calls `done`. */
  request(database: Database, done: (outcome: SnapshotOutcome) => void): void {
    if (this.isWriting) return void this.#waiting.push(() => this.request(database, done));
    if (this.#isClosed) return done({ error: new Error('the data folder is being closed') });
    const { snapshotDisk: disk, runLog, compressor, withDigest, withLastZxid } = this.#options;
    const writer = new SnapshotWriter({ disk, database, compressor, withDigest, withLastZxid });
    const plainBytes = plainBytesOf(database);
    const onDurable = this.timeWriting?.();
    this.#writing = writer;
    writer.write((error) => {
      this.#writing = undefined;
      if (error === null) {
        this.#good = writer.zxid;
        this.#sample = { fileBytes: writer.bytes, plainBytes };
        onDurable?.();
        runLog.info(`${writer.name} written: ${writer.bytes} bytes`);
      } else if (!this.#isClosed) {
        runLog.warn(`${writer.name} could not be written: ${error.message}`);
      }
      done(error === null ? writer : { error });
      for (const next of this.#waiting.splice(0)) next();
      this.#notifyIfIdle();
    });
  }

  /** Lists the folders in the background, and then purges. Does nothing while an earlier call waits for a volume. */
  purge(): void {
    if (this.#isListing) return;
    this.#isListing = true;
    listFolders(this.#options, (outcome) => {
      this.#isListing = false;
      if ('result' in outcome) this.purgeIn(outcome.result);
      else if (!this.#isClosed) this.#warnOfPurge(outcome.error);
    });
  }

  /** Whether there are files that only `despiteFound` removes. @throws when the folders can't be read */
  keepsFoundFiles(folders: Listings): boolean {
    return this.#options.found?.areKeptIn(folders) ?? false;
  }

  /**
   * Removes the snapshots beyond those that are kept, and the logs that only they need. Does nothing during another
   * purge. The listings may be outdated: later files only make more of the listed ones obsolete.
   * @returns whether it has begun to remove files
   */
  purgeIn(folders: Listings, asked: PurgeOptions = {}): boolean {
    const {
      retained = this.#options.retained,
      isUrgent,
      despiteLearners,
      despiteFound,
      done = () => undefined,
    } = asked;
    let good = this.#good;
    if (this.#purging || this.#isClosed || good === undefined) return false;
    const { found, neededFrom, runLog } = this.#options;
    const needed = despiteLearners ? undefined : neededFrom?.();
    if (needed !== undefined && needed < good) good = needed;
    const options = { ...folders, snapshots: retained, good };
    const failed = (error: Error): void => {
      this.#warnOfPurge(error);
      done(error);
    };
    let obsolete: Obsolete;
    try {
      obsolete = (asked.isForDropped ? oldestDroppedTree : isUrgent ? oldestFiles : obsoleteFiles)(options);
      if (!despiteFound) obsolete = found?.spare(obsolete, folders) ?? obsolete;
    } catch (error) {
      failed(toError(error));
      return false;
    }
    const { snapshots, logs } = obsolete;
    if (snapshots.length + logs.length === 0) return false;
    this.#purging = true;
    removeObsolete(this.#options, obsolete, (error) => {
      this.#purging = false;
      if (error === null) {
        runLog.info(`purged ${snapshots.length} snapshots and ${logs.length} logs`);
        done(null);
      } else failed(error);
      this.#notifyIfIdle();
    });
    return true;
  }

  /** Calls `run` when no write or purge is running, synchronously if none is. */
  whenIdle(run: () => void): void {
    this.#onIdle.push(run);
    this.#notifyIfIdle();
  }

  /** Abandons any snapshot in progress, and begins nothing more. Calls `closed` as {@link whenIdle} does. */
  close(closed: () => void): void {
    this.#isClosed = true;
    this.#writing?.abandon();
    this.whenIdle(closed);
  }

  #warnOfPurge({ message }: Error): void {
    this.#options.runLog.warn(`old snapshots and logs could not be removed: ${message}`);
  }

  #notifyIfIdle(): void {
    while (!this.isBusy && this.#onIdle.length > 0) this.#onIdle.shift()?.();
  }
}

/** The size of a snapshot without compression and ACLs. A znode has its stat, its ACL's number and two lengths. */
const plainBytesOf = ({ tree, sessions }: Database): number =>
  tree.approximateDataSize + tree.nodeCount * (PERSISTED_STAT_BYTES + 16) + sessions.size * 12;
