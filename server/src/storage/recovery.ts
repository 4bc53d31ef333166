import { toHex, ZERO_ZXID, type Zxid } from 'zookeeper-protocol-ts';
import { isError } from 'zookeeper-protocol-ts/internal';
import { ByteRange } from '../byte-range.ts';
import { Database } from '../database.ts';
import { Fifo } from '../fifo.ts';
import type { Disk, Done } from '../ports.ts';
import { Stamp } from '../tree/stamp.ts';
import { DIGEST_VERSION } from '../tree/tree-digest.ts';
import type { TxnRecord } from '../txn-record.ts';
import { memoryOf, RECENT_BYTES_MAX } from '../zab/proposal.ts';
import { howToMoveLogs } from './log-note.ts';
import { logsInOrder, type Replay, type Replayed, type ReplayStart, repairLogs, replayLogs } from './log-replay.ts';
import {
  type Gzip,
  isUnfinishedSnapshotName,
  type SnapshotName,
  snapshotName,
  snapshotsIn,
} from './snapshot-format.ts';
import { type NamedSnapshot, passedOverBackups, readNamedSnapshot } from './snapshot-naming.ts';
import type { SnapshotDigest } from './snapshot-reader.ts';
import { inOrder, onFile, type Step } from './steps.ts';
import { StorageError } from './storage-error.ts';
import { fingerprintOfRecord, zxidOfRecord } from './txn-log-format.ts';

export interface RecoveryOptions {
  readonly logDisk: Disk;
  /** May be the same as `logDisk`. */
  readonly snapshotDisk: Disk;
  readonly gzip?: Gzip | undefined;
  /** Compare the tree with the digest of the snapshot (`digest.enabled`). */
  readonly checkDigest: boolean;
  /** How many of the last log entries to return, for synchronizing other servers. Default: none. */
  readonly recentMax?: number;
  /** They take at most half of this. Default: {@link RECENT_BYTES_MAX}. */
  readonly recentBytesMax?: number;
  /** Without a snapshot, believe that the logs are the whole history (`snapshot.trust.empty`). */
  readonly trustEmpty: boolean;
  /** Called before a snapshot is read; the function that it returns is called afterwards. */
  readonly timeSnapshotLoad?: () => () => void;
  /** Only for {@link readHistory}: the history ends before a log that is damaged, cut or missing, and this is told. */
  readonly onLoss?: ((problem: StorageError) => void) | undefined;
}

export interface Recovered extends Replayed {
  /** The snapshot that the history starts with; undefined if there is none. */
  readonly snapshot: SnapshotName | undefined;
  /** The name that the snapshot had, if that was wrong. Recovery renames it. */
  readonly formerName: string | undefined;
  /** About files that look like a restored backup. */
  readonly warnings: readonly string[];
  /** The last transactions, oldest first, without a gap up to the end. */
  readonly recent: readonly RecentEntry[];
  /** Newer snapshots that can't be used, newest first. */
  readonly unusableSnapshots: readonly UnusableSnapshot[];
  /** Snapshots that were never completed. Recovery removes them. */
  readonly unfinishedSnapshots: readonly string[];
}

export interface UnusableSnapshot {
  readonly file: string;
  readonly problem: string;
}

/**
 * A whole history, replayed and durable; or why the server can't start from these files, with nothing on the disk
 * changed.
 */
export type RecoveryOutcome =
  { readonly recovered: Recovered; readonly database: Database } | { readonly error: Error };

/** Older snapshots are ignored, as in Apache ZooKeeper. */
const CANDIDATES_MAX = 100;

/**
 * Synchronously rebuilds the database from the newest usable snapshot and the logs after it (Apache ZooKeeper's
 * `FileTxnSnapLog.restore`). Then it repairs the folders. Do not append or serve recovered data before `done`.
 *
 * A snapshot is usable if its checksums match and the logs continue from its zxid without a gap. The logs must also
 * reach the zxid of its digest, because until then it may hold partial transactions. At that zxid, the tree must have
 * that digest (SNAP-2). Apache ZooKeeper notes a digest only after it has changed the tree, so its snapshot may also
 * hold parts of the next transaction. Then the tree must have the digest of that one. Otherwise the next older snapshot
 * is tried. If none is usable, the server refuses to start, because treating the folder as empty would lose data
 * (ZOOKEEPER-2325). Logs that start at transaction 1 need no snapshot.
 *
 * @param done called once; synchronously if the files are refused, and later otherwise
 */
export function recover(options: RecoveryOptions, done: (outcome: RecoveryOutcome) => void): void {
  let restored: { recovered: Recovered; database: Database };
  try {
    restored = readHistory(options);
  } catch (error) {
    if (!isError(error)) throw error;
    return done({ error });
  }
  repair(options, restored.recovered, (error) => done(error === null ? restored : { error }));
}

/** The first half of {@link recover}. It changes no file. @throws StorageError */
export function readHistory(options: RecoveryOptions): { recovered: Recovered; database: Database } {
  refuseMixedFolders(options);
  const { logDisk, snapshotDisk, trustEmpty } = options;
  const names = snapshotDisk.list();
  const candidates = snapshotsIn(names).slice(0, CANDIDATES_MAX);
  const unfinishedSnapshots = names.filter(isUnfinishedSnapshotName);
  const unusableSnapshots: UnusableSnapshot[] = [];
  const warnings = passedOverBackups(options);
  const findings = { unusableSnapshots, unfinishedSnapshots, warnings };
  let problem: StorageError | undefined;
  for (const candidate of candidates) {
    const attempt = restoreFrom(candidate, options);
    if (!(attempt instanceof StorageError)) {
      const { replayed, database, recent, proper, warning } = attempt;
      if (warning !== undefined) warnings.push(warning);
      // Only the ending is wrong if that name is taken.
      const snapshot = names.includes(proper.name) ? candidate : proper;
      const formerName = snapshot === candidate ? undefined : candidate.name;
      return { recovered: { ...replayed, ...findings, recent, snapshot, formerName }, database };
    }
    problem ??= attempt;
    unusableSnapshots.push({ file: candidate.name, problem: attempt.message });
  }
  const start: ReplayStart = candidates.length === 0 && trustEmpty ? { kind: 'trust' } : { kind: 'beginning' };
  const database = new Database();
  const recent = new RecentEntries(options);
  const apply = (record: TxnRecord): void => {
    database.applyRecord(record);
    recent.push(record.range);
  };
  const replayed = withoutSnapshot(logDisk, start, { apply, onLoss: options.onLoss }, problem);
  if (problem !== undefined && replayed.transactions === 0) throw problem;
  return {
    recovered: { ...replayed, ...findings, recent: recent.entries, snapshot: undefined, formerName: undefined },
    database,
  };
}

/** Replays the logs alone. If they need a snapshot, throws the snapshots' own problem, which is more informative. */
function withoutSnapshot(
  disk: Disk,
  start: ReplayStart,
  database: Replay,
  problem: StorageError | undefined,
): Replayed {
  try {
    return replayLogs(disk, start, database);
  } catch (error) {
    throw error instanceof StorageError && error.code === 'SNAPSHOT_NEEDED' ? (problem ?? error) : error;
  }
}

interface Restored extends Pick<NamedSnapshot, 'proper' | 'warning'> {
  readonly replayed: Replayed;
  readonly database: Database;
  readonly recent: readonly RecentEntry[];
}

/** Restores from one snapshot. Returns the result, or the reason why the snapshot is unusable. */
function restoreFrom(candidate: SnapshotName, options: RecoveryOptions): Restored | StorageError {
  let snapshot: NamedSnapshot | undefined;
  try {
    const onLoaded = options.timeSnapshotLoad?.();
    snapshot = readNamedSnapshot(candidate, options);
    onLoaded?.();
    return replayOver(snapshot, candidate.name, options);
  } catch (error) {
    if (!(error instanceof StorageError)) throw error;
    if (snapshot?.advice !== undefined) error.message += `. ${snapshot.advice}`;
    // An older snapshot cannot fix a problem in the logs.
    if (/^(SNAPSHOT_|DIGEST_)/.test(error.code)) return error;
    throw error;
  }
}

function replayOver(snapshot: NamedSnapshot, file: string, options: RecoveryOptions): Restored {
  const { logDisk, checkDigest } = options;
  const { tree, sessions, digest, proper, endsAt, warning } = snapshot;
  const { zxid } = proper;
  const recent = new RecentEntries(options);
  const expected = checkDigest ? digest : undefined;
  // Nothing is half applied before the first transaction, or in a file that ends before its name.
  const digestsCountFrom = checkDigest && (zxid === ZERO_ZXID || endsAt !== undefined) ? zxid : expected?.zxid;
  const database = new Database({ tree, sessions, lastZxid: zxid, digestsCountFrom });
  const checkedAt = expected && Stamp.of(expected.zxid);
  const check = (): StorageError | undefined =>
    expected && checkedAt?.compare(database.last) === 0 ? mismatchOf(database, expected, file) : undefined;
  let mismatch = check();
  const end = endsAt === undefined ? undefined : Stamp.of(endsAt);
  let lacksTransactions = false;
  const onSkipped = (stamp: Stamp, record: ByteRange): void => {
    if (stamp.compare(database.last) === 0) database.lastFingerprint = fingerprintOfRecord(record.toBytes());
    lacksTransactions ||= end !== undefined && stamp.compare(end) > 0;
  };
  let hasDigests = false;
  const apply = (record: TxnRecord): void => {
    hasDigests ||= record.digest !== undefined;
    database.applyRecord(record);
    recent.push(record.range);
    if (mismatch && (record.digest?.version !== DIGEST_VERSION || database.digestMismatches > 0)) throw mismatch;
    mismatch = check();
  };
  const replayed = replayLogs(logDisk, { kind: 'snapshot', zxid }, { apply, onSkipped, onLoss: options.onLoss });
  if (mismatch) throw mismatch;
  if (digest !== undefined && digest.zxid > replayed.lastZxid) throw halfReplayed(file, digest, replayed.lastZxid);
  // Later transactions whose digests fit show that a server has gone on from this file.
  const isContinued = checkDigest && hasDigests && database.digestMismatches === 0;
  if (lacksTransactions && endsAt !== undefined && !isContinued) throw overnamed(file, endsAt);
  return { replayed, database, recent: recent.entries, proper, warning };
}

const overnamed = (file: string, endsAt: Zxid): StorageError =>
  new StorageError(
    'FOLDERS_MIXED',
    `it ends at zxid ${toHex(endsAt)}, and its name hides later transactions in the logs. ` +
      `To apply them to it, rename it to ${snapshotName(endsAt)}`,
    { file },
  );

/** A transaction as stored in the log. */
export interface RecentEntry {
  readonly zxid: Zxid;
  readonly bytes: Uint8Array;
}

/** The last transactions of a replay. */
class RecentEntries {
  readonly #max: number;
  readonly #bytesMax: number;
  readonly #ranges = new Fifo<ByteRange>();
  #bytes = 0;

  constructor({ recentMax = 0, recentBytesMax = RECENT_BYTES_MAX }: RecoveryOptions) {
    this.#bytesMax = recentBytesMax / 2;
    this.#max = recentMax;
  }

  push({ bytes, view, start, length }: ByteRange): void {
    if (this.#max === 0) return;
    this.#bytes += memoryOf(length);
    let oldest: ByteRange | undefined;
    while (this.#ranges.length >= this.#max || (this.#bytes > this.#bytesMax && this.#ranges.length > 0)) {
      oldest = this.#ranges.shift();
      this.#bytes -= memoryOf(oldest?.length ?? 0);
    }
    this.#ranges.push((oldest ?? new ByteRange()).set(bytes, view, start, length));
  }

  /** Copies, which keep no chunk of the log alive. */
  get entries(): readonly RecentEntry[] {
    return Array.from(this.#ranges, (range) => {
      const bytes = Buffer.from(range.toBytes());
      return { zxid: zxidOfRecord(bytes), bytes };
    });
  }
}

function mismatchOf({ tree }: Database, { zxid, digest }: SnapshotDigest, file: string): StorageError | undefined {
  if (tree.digest === digest) return undefined;
  const what = `the tree at zxid ${toHex(zxid)} has the digest ${toHex(tree.digest)}, and should have ${toHex(digest)}`;
  return new StorageError('DIGEST_MISMATCH', `${what} (digest.enabled=false skips this check)`, { file });
}

const halfReplayed = (name: string, digest: SnapshotDigest, last: Zxid): StorageError =>
  new StorageError(
    'SNAPSHOT_UNREADABLE',
    `it may hold parts of transactions up to zxid ${toHex(digest.zxid)}, and the logs end at ${toHex(last)}`,
    { file: name },
  );

/** Comes before the search for a missing log, which may only be in the wrong folder. @throws StorageError */
export function refuseMixedFolders({ logDisk, snapshotDisk }: Pick<RecoveryOptions, 'logDisk' | 'snapshotDisk'>): void {
  if (logDisk === snapshotDisk) return;
  const [log] = logsInOrder(snapshotDisk.list());
  const [snapshot] = snapshotsIn(logDisk.list());
  const wrong = (file: string, what: string): StorageError => new StorageError('FOLDERS_MIXED', what, { file });
  if (log !== undefined) {
    const remedy = howToMoveLogs(snapshotDisk.name, logDisk.name);
    throw wrong(`${snapshotDisk.name}/${log}`, `a log in the folder of the snapshots (dataDir). ${remedy}`);
  }
  if (snapshot !== undefined) {
    const remedy = `Move snapshot.* from ${logDisk.name} to ${snapshotDisk.name}. Delete none: the logs may need them`;
    throw wrong(`${logDisk.name}/${snapshot.name}`, `a snapshot in the folder of the logs (dataLogDir). ${remedy}`);
  }
}

function repair({ logDisk, snapshotDisk }: RecoveryOptions, recovered: Recovered, done: Done): void {
  const steps: Step[] = recovered.unfinishedSnapshots.map((name) => (next) => snapshotDisk.remove(name, next));
  const { snapshot, formerName } = recovered;
  if (snapshot !== undefined && formerName !== undefined)
    steps.push((next) => snapshotDisk.rename(formerName, snapshot.name, next));
  // Apache ZooKeeper renames snapshots without syncing. This one must be durable before the logs that it covers are
  // purged.
  if (snapshot !== undefined) steps.push(onFile(snapshotDisk, snapshot.name, (file, next) => file.sync(next), 'read'));
  if (steps.length > 0) steps.push((next) => snapshotDisk.syncDirectory(next));
  inOrder([...steps, (next) => repairLogs(logDisk, recovered, next)], done);
}
