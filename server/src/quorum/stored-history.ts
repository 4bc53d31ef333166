import { epochOf, toHex, ZERO_ZXID, type Zxid } from 'zookeeper-protocol-ts';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { ServerMetrics } from '../admin/metrics.ts';
import { bufferSizesFor } from '../config/buffer-sizes.ts';
import type { ServerConfig } from '../config/config.ts';
import { Database } from '../database.ts';
import { HOW_TO_REJOIN } from '../identity.ts';
import { assert } from '../invariant.ts';
import type { Clock, Disk, Done, Millis, RunLog } from '../ports.ts';
import { planDropping } from '../storage/dropped-files.ts';
import { FoundFiles } from '../storage/found-files.ts';
import {
  asideNotice,
  type Folders,
  goesBackTo,
  keepLastState,
  notReached,
  ReceivedSnapshot,
  setAside,
  truncateHistory,
} from '../storage/history-change.ts';
import { LogCursor } from '../storage/log-cursor.ts';
import { LogNote } from '../storage/log-note.ts';
import { type Opened, type OpeningOptions, openStorage } from '../storage/opening.ts';
import { type Recovered, refuseMixedFolders } from '../storage/recovery.ts';
import { type Gzip, snapshotsIn } from '../storage/snapshot-format.ts';
import type { Snapshots } from '../storage/snapshots.ts';
import { Room } from '../storage/space/room.ts';
import { inOrder, planned, type Step } from '../storage/steps.ts';
import { StorageError } from '../storage/storage-error.ts';
import { TxnLog } from '../storage/txn-log.ts';
import { toVitalDisk } from '../storage/vital-disk.ts';
import { proposalBytesMax } from '../zab/proposal.ts';
import { HistoryFeed } from './history-feed.ts';

export interface StoredHistoryOptions {
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly runLog: RunLog;
  readonly metrics: ServerMetrics;
  readonly logDisk: Disk;
  /** May be the same as `logDisk`. */
  readonly snapshotDisk: Disk;
  /** Holds the note that a log exists. Without it, the server can't detect a missing log. */
  readonly noteDisk?: Disk | undefined;
  readonly gzip: Gzip | undefined;
  /** See `TxnLogOptions`. */
  readonly marksEachSync?: boolean | undefined;
  /** Runs before each new log file, and so before the first write. */
  readonly beforeLog?: Step;
  /** The log is durable up to here. */
  readonly onSynced: (zxid: Zxid) => void;
  readonly onSlowSync: (ms: Millis, fileBytes: number) => void;
  /** A disk operation failed, or the stored data is inconsistent. The server must stop. */
  readonly onFailure: (error: Error) => void;
}

/** The open storage. It is recreated after the history is truncated or replaced. */
interface Open {
  readonly database: Database;
  readonly snapshots: Snapshots;
  readonly log: TxnLog;
  /** Undefined if the server does not purge. */
  readonly room: Room | undefined;
  /** Where recovery began to replay the logs. */
  readonly replayedFrom: Zxid;
}

/**
 * A server's snapshots and logs, and the database recovered from them. Recovery runs at the start, and again after a
 * leader truncates or replaces the history. During such a change, `QuorumPeer` must not append or deliver anything.
 */
export class StoredHistory {
  readonly #options: StoredHistoryOptions;
  /** For all work on behalf of a leader or a learner. Any error of these disks stops the server. */
  readonly #folders: Folders;
  readonly #note: LogNote | undefined;
  readonly #found: FoundFiles;
  /** Undefined before it is recovered, and while it is being changed. */
  #open: Open | undefined;
  /** The result of the latest recovery. */
  #database = new Database();
  /** The feeds of learners that had to catch up. */
  readonly #feeds = new Set<HistoryFeed>();

  /** The last snapshot that a leader began to send, until it is installed. */
  #unfinished: ReceivedSnapshot | undefined;
  #hasFailed = false;

  constructor(options: StoredHistoryOptions) {
    this.#options = options;
    const { noteDisk: disk, logDisk, snapshotDisk, runLog, clock } = options;
    const vital = (each: Disk): Disk => toVitalDisk(each, clock, this.#fail);
    this.#folders = { logDisk: vital(logDisk), snapshotDisk: vital(snapshotDisk) };
    this.#note = disk && new LogNote({ disk, logDisk, runLog, isLogApart: logDisk !== snapshotDisk });
    const isKept = options.config.purgeIntervalMs === undefined;
    this.#found = new FoundFiles({ logDisk, snapshotDisk, runLog, isKept });
  }

  /** Reports only the first error. */
  readonly #fail = (error: Error): void => {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#options.onFailure(error);
  };

  /** The replicated state. Empty until it is recovered. */
  get database(): Database {
    return this.#database;
  }

  /** False before it is recovered, and while it is being cut or replaced. */
  get isOpen(): boolean {
    return this.#open !== undefined;
  }

  /** Whether input should pause, because the history is being changed or the log has a backlog. */
  get isBusy(): boolean {
    return this.#open === undefined || this.#open.log.queuedBytes > this.#options.config.logQueuedBytesMax;
  }

  /** See {@link Room.isReclaimable}. */
  get isReclaimable(): boolean {
    return this.#open?.room?.isReclaimable ?? false;
  }

  get snapshots(): Snapshots {
    return this.#opened().snapshots;
  }

  get log(): TxnLog {
    return this.#opened().log;
  }

  /** @param opened called once, with the result of recovery or its error */
  open(opened: (outcome: Recovered | { readonly error: Error }) => void): void {
    try {
      refuseMixedFolders(this.#options);
      this.#note?.requireLog({ hasPeers: this.#hasPeers });
    } catch (error) {
      return opened({ error: this.#withRemedy(toError(error)) });
    }
    this.#recover((outcome) => {
      if ('error' in outcome) return opened({ error: this.#withRemedy(outcome.error) });
      this.#warnOfMissingLog(outcome.recovered);
      this.#begin(outcome);
      const { room } = this.#opened();
      this.#found.open(outcome.database.lastZxid, () => {
        if (room === undefined) return opened(outcome.recovered);
        room.reclaim(this.#note, (error) => opened(error === null ? outcome.recovered : { error }));
      });
    });
  }

  get #hasPeers(): boolean {
    const { ensemble, serverId } = this.#options.config;
    return ensemble?.voters.some((voter) => voter !== serverId) ?? false;
  }

  #withRemedy(error: Error): Error {
    if (this.#hasPeers && error instanceof StorageError && /^(LOG|SNAPSHOT|DIGEST)_/.test(error.code))
      error.message += `\nTo copy the data from the leader, ${HOW_TO_REJOIN}. If they can't serve, see "Recover" in the manual`;
    return error;
  }

  /** Without a note, a missing log may be legitimate: the snapshot may come from a leader or from a backup. */
  #warnOfMissingLog({ snapshot, files, emptyFiles }: Recovered): void {
    const { logDisk, snapshotDisk, runLog } = this.#options;
    if (logDisk === snapshotDisk || snapshot === undefined || snapshot.zxid === ZERO_ZXID) return;
    if (files.length + emptyFiles.length > 0) return;
    const what = `if its disk is not mounted, all writes since ${snapshot.name} are missing`;
    runLog.warn(`${logDisk.name}: there is no transaction log: ${what}`);
  }

  #recover(opened: (outcome: Opened | { readonly error: Error }) => void): void {
    openStorage(this.#openingOptions(), (outcome) => {
      // A stored log may have no note.
      if (this.#note === undefined || 'error' in outcome || outcome.recovered.files.length === 0)
        return opened(outcome);
      this.#note.keep(() => opened(outcome));
    });
  }

  /** Creates the history feed for one learner. Close it when the learner disconnects. */
  feed(): HistoryFeed {
    const { clock, runLog } = this.#options;
    const feed = new HistoryFeed({
      database: this.#database,
      cursor: new LogCursor({
        disk: this.#found.afterGap(this.#folders).logDisk,
        provenFrom: this.#opened().replayedFrom,
      }),
      logBytesMax: () => this.#logBytesMax(),
      proposalBytesMax: proposalBytesMax(this.#options.config.frameBytesMax),
      ...{ clock, runLog },
      onClosed: () => this.#feeds.delete(feed),
    });
    this.#feeds.add(feed);
    return feed;
  }

  /**
   * Apache ZooKeeper's rule: a fraction of the newest snapshot's file size. With factor 0 or without a snapshot, only
   * `LOG_BYTES_MAX` applies.
   */
  #logBytesMax(): number | undefined {
    const { snapshotDisk } = this.#folders;
    const { snapshotSizeFactor: factor } = this.#options.config;
    if (factor < 0) return undefined;
    const [newest] = snapshotsIn(snapshotDisk.list());
    if (factor === 0 || newest === undefined) return LOG_BYTES_MAX;
    const file = snapshotDisk.open(newest.name);
    const bytesMax = Math.floor(file.size * factor);
    file.close();
    return Math.min(bytesMax, LOG_BYTES_MAX);
  }

  /** The logs that learners are being sent may not be purged. */
  #neededFrom(): Zxid | undefined {
    let needed: Zxid | undefined;
    for (const { neededFrom } of this.#feeds) {
      if (neededFrom !== undefined && (needed === undefined || neededFrom < needed)) needed = neededFrom;
    }
    return needed;
  }

  /** Whether the files reach back far enough to truncate the history at `zxid`. */
  goesBackTo(zxid: Zxid): boolean {
    // A snapshot that was taken for room may hold uncommitted transactions. Its purge may be removing the older ones.
    const { isPurging, newest = ZERO_ZXID } = this.snapshots;
    return !(isPurging && newest > zxid) && goesBackTo(this.#found.afterGap(this.#folders), zxid);
  }

  /** Drops all transactions after `after`, which must pass `goesBackTo`. Calls `done` after syncing and recovering. */
  truncate(after: Zxid, done: () => void): void {
    const what = `the history is truncated to zxid ${toHex(after)}: the leader does not have what follows`;
    const truncate =
      (prefix: string): Step =>
      (next) =>
        truncateHistory(this.#folders, after, prefix, next);
    this.#change((changed) => this.#drop(what, { hasTree: false }, truncate, changed), after, done);
  }

  /**
   * Starts to receive a snapshot from the leader. Returns undefined after a disk error, which stops the server.
   * @param onWritten called when the write backlog shrinks
   */
  receive(zxid: Zxid, onWritten: () => void): ReceivedSnapshot | undefined {
    const { runLog } = this.#options;
    runLog.info(`the leader sends a snapshot at zxid ${toHex(zxid)}`);
    const [room, unfinished] = [this.#open?.room, this.#unfinished];
    const discard = (done: Done): void =>
      room?.clearForTransfer(() => (unfinished === undefined ? done(null) : unfinished.discard(done)));
    try {
      this.#unfinished = new ReceivedSnapshot(this.#folders, zxid, onWritten, room ? { discard } : unfinished);
      return this.#unfinished;
    } catch (error) {
      this.#fail(toError(error));
      return undefined;
    }
  }

  /** Replaces the history with the snapshot. Calls `done` after syncing and recovering. */
  install(
    snapshot: ReceivedSnapshot,
    { zxid, keepsFiles }: { zxid: Zxid; keepsFiles: boolean },
    done: () => void,
  ): void {
    this.#unfinished = undefined;
    const last = this.log.lastAppended;
    // A later epoch may have begun without this history's end, and a snapshot does not show that.
    const isContinued = last === ZERO_ZXID || (epochOf(last) === epochOf(zxid) && last <= zxid);
    const what = `the leader's snapshot may lack the end of the history up to zxid ${toHex(last)}`;
    const replace =
      (prefix: string): Step =>
      (next) =>
        snapshot.install(next, keepLastState(this.#folders, prefix));
    const change: Step = (changed) => {
      if (keepsFiles) snapshot.install(changed, setAside(zxid), true);
      else if (isContinued) snapshot.install(changed);
      else this.#drop(what, { hasTree: true }, replace, changed);
    };
    if (keepsFiles) this.#options.runLog.warn(asideNotice(this.#folders, zxid));
    this.#change(change, zxid, done);
  }

  #drop(what: string, kind: { hasTree: boolean }, change: (prefix: string) => Step, done: Done): void {
    const { prefix, steps, notice } = planDropping([this.#folders.snapshotDisk, this.#folders.logDisk], kind);
    this.#options.runLog.warn(`${what}; ${notice}`);
    inOrder([...steps, (next) => planned(() => [change(prefix)], next)], done);
  }

  /** Syncs the log and abandons any snapshot that is being written. */
  close(closed: Done): void {
    const open = this.#open;
    if (open === undefined) return closed(null);
    open.log.close((error) => open.snapshots.close(() => closed(error)));
  }

  /** The server has failed: nothing more is made durable. */
  abandon(): void {
    this.#open?.snapshots.close(() => undefined);
  }

  /** Closes the files, runs `change` and recovers again. The history must then end at `zxid`. */
  #change(change: (changed: Done) => void, zxid: Zxid, done: () => void): void {
    const { logDisk } = this.#options;
    const onFailure = this.#fail;
    const { log, snapshots } = this.#opened();
    this.#open = undefined;
    const reopened = (outcome: Opened | { readonly error: Error }): void => {
      if ('error' in outcome) return onFailure(outcome.error);
      const { lastZxid } = outcome.database;
      if (lastZxid !== zxid) return onFailure(notReached(logDisk.name, zxid, lastZxid));
      this.#begin(outcome);
      done();
    };
    const changed: Done = (error) => (error === null ? this.#recover(reopened) : onFailure(error));
    const begin = (): void => {
      try {
        change(changed);
      } catch (error) {
        // The folder can't be read.
        onFailure(toError(error));
      }
    };
    // The change may remove all logs, so drop the note first.
    const dropNote = (): void => {
      if (this.#note === undefined) begin();
      else this.#note.drop((error) => (error === null ? begin() : onFailure(error)));
    };
    log.close((error) => (error === null ? snapshots.close(dropNote) : onFailure(error)));
  }

  #begin({ database, snapshots, recovered }: Opened): void {
    this.#database = database;
    const replayedFrom = recovered.snapshot?.zxid ?? ZERO_ZXID;
    const { config, clock, runLog, logDisk, snapshotDisk } = this.#options;
    const parts = { database, snapshots, clock, runLog, logDisk, snapshotDisk, serverId: config.serverId };
    const room = config.purgeIntervalMs === 0 ? undefined : new Room(parts);
    this.#open = { database, snapshots, room, log: this.#newLog(database.lastZxid, room), replayedFrom };
  }

  #opened(): Open {
    assert(this.#open !== undefined, 'LOG-5: a history is not used while it is being changed');
    return this.#open;
  }

  #openingOptions(): OpeningOptions {
    const { config, clock, metrics, logDisk, snapshotDisk, gzip, runLog } = this.#options;
    return {
      ...{ logDisk, snapshotDisk, gzip, runLog },
      compression: config.snapshotCompression,
      checkDigest: config.digestEnabled,
      trustEmpty: config.trustEmptySnapshot,
      recentMax: config.ensemble === undefined ? 0 : config.commitLogCount,
      recentBytesMax: bufferSizesFor(config).recentBytesMax,
      withDigest: config.digestEnabled,
      withLastZxid: config.serializeLastZxid,
      retained: config.snapshotRetainCount,
      found: this.#found,
      neededFrom: () => this.#neededFrom(),
      timeSnapshotLoad: () => {
        const start = clock.now();
        return () => metrics.summaries.startup_snap_load_time.record(clock.now() - start);
      },
    };
  }

  /** If the log goes on after a transfer that broke off, nothing else would remove that file before the next start. */
  #admit(room: Room, bytes: number, write: () => void): void {
    const unfinished = this.#unfinished;
    if (unfinished === undefined) return room.admit(bytes, write);
    this.#unfinished = undefined;
    unfinished.discard((error) => (error === null ? room.admit(bytes, write) : this.#fail(error)));
  }

  #newLog(lastZxid: Zxid, room: Room | undefined): TxnLog {
    const { config, clock, metrics, logDisk, onSynced, onSlowSync, onFailure, beforeLog } = this.#options;
    const keepNote: Step = (done) => (this.#note === undefined ? done(null) : this.#note.keep(done));
    const noteFound: Step = (done) => this.#found.note(() => done(null));
    return new TxnLog({
      disk: logDisk,
      lastZxid,
      preallocateBytes: config.preallocateBytes,
      fileBytesMax: config.logFileBytesMax,
      room: room && {
        get fileBytes() {
          return room.fileBytes;
        },
        admit: (bytes, write) => this.#admit(room, bytes, write),
      },
      forceSync: config.forceSync,
      marksEachSync: this.#options.marksEachSync,
      beforeFile: (done) => inOrder([...(beforeLog === undefined ? [] : [beforeLog]), keepNote, noteFound], done),
      clock,
      syncWarningMs: config.syncWarningMs,
      onSyncTime: (ms) => metrics.summaries.fsynctime.record(ms),
      ...{ onSlowSync, onSynced, onFailure },
    });
  }
}

/**
 * The most bytes of log to send instead of a snapshot, because an Apache ZooKeeper learner holds them in memory until
 * it serves. Its leader has no such limit.
 */
const LOG_BYTES_MAX = 256 * 1024 * 1024;
