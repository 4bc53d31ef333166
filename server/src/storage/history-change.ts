import { JuteWriter, toHex, toZxid, ZERO_ZXID, type Zxid } from 'zookeeper-protocol-ts';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { Disk, DiskFile, Done } from '../ports.ts';
import { ADLER32_EMPTY, adler32 } from './adler32.ts';
import { logsFrom, logsInOrder } from './log-replay.ts';
import {
  isUnfinishedSnapshotName,
  SECTION_END,
  SNAPSHOT_DBID,
  SNAPSHOT_MAGIC,
  SNAPSHOT_VERSION,
  snapshotName,
  snapshotsIn,
  unfinishedSnapshotName,
} from './snapshot-format.ts';
import { inOrder, onFile, planned, replaceFile, type Step } from './steps.ts';
import { StorageError } from './storage-error.ts';
import { SYNCED_MARK_NAME } from './synced-mark.ts';
import { LOG_HEADER_BYTES, logName, writeLogEntry, writeLogHeader } from './txn-log-format.ts';
import { readTxnLog } from './txn-log-reader.ts';

/**
 * Aligns a learner's files with its leader, by truncating the log or installing a snapshot (`FileTxnLog.truncate`, and
 * the SNAP branch of `Learner.syncWithLeader`). The log must not be written meanwhile. Afterwards the server recovers
 * from the folder again.
 *
 * Invariants: a crash leaves either an earlier history of this server or the new one (ZOOKEEPER-2832). Snapshots that
 * contain dropped transactions are removed too.
 */
export interface Folders {
  readonly logDisk: Disk;
  /** May be the same as `logDisk`. */
  readonly snapshotDisk: Disk;
}

/**
 * Whether the files hold the history up to `zxid`, so that it can be truncated there. Files older than a snapshot from
 * a leader can only be leftovers of a crash. Truncating there would leave a different history.
 * @throws StorageError when the log that should have the transaction can't be read
 */
export function goesBackTo({ logDisk, snapshotDisk }: Folders, zxid: Zxid): boolean {
  const snapshots = snapshotsIn(snapshotDisk.list());
  if (snapshots.some((snapshot) => snapshot.zxid === zxid)) return true;
  const logs = logsInOrder(logDisk.list());
  const [first] = logs;
  const isFromTheBeginning = first === logName(FIRST_ZXID);
  if (zxid === ZERO_ZXID) return isFromTheBeginning;
  if (!isFromTheBeginning && !snapshots.some((snapshot) => snapshot.zxid < zxid)) return false;
  const [log] = logsFrom(logs, zxid);
  return log !== undefined && hasTransaction(logDisk, log, zxid);
}

function hasTransaction(disk: Disk, log: string, wanted: Zxid): boolean {
  const file = disk.open(log);
  try {
    for (const { zxid } of readTxnLog(file, log)) if (zxid === wanted) return true;
    return false;
  } finally {
    file.close();
  }
}

/**
 * Moves all transactions after `after` into logs whose names begin with `prefix`. Check {@link goesBackTo} first.
 * @param done called when that is durable
 */
export function truncateHistory({ logDisk, snapshotDisk }: Folders, after: Zxid, prefix: string, done: Done): void {
  const logs = logsInOrder(logDisk.list());
  const [first, ...later] = logsFrom(logs, after);
  const snapshots = snapshotsIn(snapshotDisk.list()).filter(({ zxid }) => zxid > after);
  const steps: Step[] = [
    ...forgetMark(logDisk),
    ...snapshots.map(({ name }) => remove(snapshotDisk, name)),
    (next) => snapshotDisk.syncDirectory(next),
    ...removeFromTheEnd(logDisk, later, keepAs(prefix)),
  ];
  if (first !== undefined) steps.push((next) => planned(() => cutLog(logDisk, first, after, prefix), next));
  steps.push((next) => logDisk.syncDirectory(next));
  inOrder(steps, done);
}

/** Takes a log or a snapshot out of the history. */
export type Discard = (disk: Disk, name: string) => Step;

export const remove: Discard = (disk, name) => (next) => disk.remove(name, next);

/** Keeps the files under names that no server reads. */
const keepAs =
  (prefix: string): Discard =>
  (disk, name) =>
  (next) =>
    disk.rename(name, `${prefix}${name}`, next);

/** @param zxid of the snapshot that replaces the files */
export const setAside = (zxid: Zxid): Discard => keepAs(asidePrefix(zxid));

/** Keeps only the files that show the last state: the newest snapshot, and the logs after it. */
export function keepLastState({ logDisk, snapshotDisk }: Folders, prefix: string): Discard {
  const [newest] = snapshotsIn(snapshotDisk.list());
  const kept = [newest?.name, ...logsFrom(logsInOrder(logDisk.list()), newest?.zxid ?? ZERO_ZXID)];
  return (disk, name) => (kept.includes(name) ? keepAs(prefix) : remove)(disk, name);
}

const asidePrefix = (zxid: Zxid): string => `aside-${zxid.toString(16)}-`;

export function asideNotice({ logDisk, snapshotDisk }: Folders, zxid: Zxid): string {
  const files = [...new Set([snapshotDisk.name, logDisk.name])].map((folder) => `${folder}/${asidePrefix(zxid)}*`);
  return `the former logs and snapshots are kept as ${files.join(' and ')}: delete them when you don't need them`;
}

/** The steps that discard all present logs and snapshots, once a snapshot with a later zxid has replaced them. */
export const removeHistory = ({ logDisk, snapshotDisk }: Folders, discard = remove): Step[] => [
  ...forgetMark(logDisk),
  ...snapshotsIn(snapshotDisk.list()).map(({ name }) => discard(snapshotDisk, name)),
  (next) => snapshotDisk.syncDirectory(next),
  ...removeFromTheEnd(logDisk, logsInOrder(logDisk.list()), discard),
];

/** Removes the newest log first and syncs after each removal, so that a crash leaves no gap. */
const removeFromTheEnd = (disk: Disk, logs: readonly string[], discard = remove): Step[] =>
  logs.toReversed().flatMap((name): Step[] => [discard(disk, name), (next) => disk.syncDirectory(next)]);

const FIRST_ZXID = toZxid(1n);

/** @throws StorageError when the log can't be read */
function cutLog(disk: Disk, name: string, after: Zxid, prefix: string): Step[] {
  const dropped = new JuteWriter();
  writeLogHeader(dropped);
  let first: { readonly zxid: Zxid; readonly offset: number } | undefined;
  const file = disk.open(name);
  try {
    for (const { zxid, offset, bytes } of readTxnLog(file, name)) {
      if (zxid <= after) continue;
      first ??= { zxid, offset };
      if (first.offset === LOG_HEADER_BYTES) return [keepAs(prefix)(disk, name)];
      writeLogEntry(dropped, bytes);
    }
  } finally {
    file.close();
  }
  if (first === undefined) return [];
  const { zxid, offset } = first;
  return [
    (next) => replaceFile(disk, `${prefix}${logName(zxid)}`, dropped.take(), next),
    onFile(disk, name, (log, next) => inOrder([(then) => log.truncate(offset, then), (then) => log.sync(then)], next)),
  ];
}

/** Removes the synced mark, which is meaningless for a discarded history. */
const forgetMark = (disk: Disk): Step[] =>
  disk.list().includes(SYNCED_MARK_NAME)
    ? [(next) => disk.remove(SYNCED_MARK_NAME, next), (next) => disk.syncDirectory(next)]
    : [];

/** Writes a snapshot from the leader into the folder as it arrives. */
export class ReceivedSnapshot {
  readonly #folders: Folders;
  readonly #zxid: Zxid;
  /** Undefined until the remains of the former transfer are gone. */
  #file: DiskFile | undefined;
  readonly #onWritten: () => void;
  #checksum = ADLER32_EMPTY;
  #position = 0;
  /** Received chunks that wait to be written. */
  #queue: Uint8Array[] = [];
  #queuedBytes = 0;
  #isWriting = false;
  #failure: Error | undefined;
  /** Set when all has arrived. */
  #done: Done | undefined;
  #discardFormer = remove;
  #discardsNamesake = false;

  /**
   * @param onWritten called when {@link queuedBytes} has decreased
   * @param former a transfer that broke off. Its file is removed first: it takes room, and may have the same name
   * @throws when the file can't be opened at once
   */
  constructor(
    folders: Folders,
    zxid: Zxid,
    onWritten: () => void = () => undefined,
    former?: Pick<ReceivedSnapshot, 'discard'>,
  ) {
    this.#folders = folders;
    this.#onWritten = onWritten;
    this.#zxid = zxid;
    if (former === undefined) this.#opened();
    const writer = new JuteWriter(64);
    writer.writeInt(SNAPSHOT_MAGIC);
    writer.writeInt(SNAPSHOT_VERSION);
    writer.writeLong(SNAPSHOT_DBID);
    // Queue the header first, because data may arrive while the file is being truncated.
    this.#queue.push(writer.take());
    this.#isWriting = true;
    const begun: Done = (error) => {
      this.#isWriting = false;
      if (error !== null) this.#failure = error;
      this.#writeNext();
    };
    if (former === undefined) this.#empty(begun);
    else inOrder([(next) => former.discard(next), (next) => this.#empty(next)], begun);
  }

  #opened(): DiskFile {
    this.#file ??= this.#folders.snapshotDisk.open(unfinishedSnapshotName(this.#zxid));
    return this.#file;
  }

  #empty(done: Done): void {
    planned(() => {
      const file = this.#opened();
      return [(next) => file.truncate(0, next)];
    }, done);
  }

  /** Waits for the write in flight, and removes the file. A recovery may have done that already. */
  discard(done: Done): void {
    const { snapshotDisk } = this.#folders;
    const name = unfinishedSnapshotName(this.#zxid);
    this.#done = () =>
      planned(() => (snapshotDisk.list().includes(name) ? [(next) => snapshotDisk.remove(name, next)] : []), done);
    this.abandon();
  }

  /** Received bytes that wait to be written. The caller must check this to apply backpressure. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Appends the next part of the contents. */
  write(bytes: Uint8Array): void {
    // Copy the bytes, because the stream may share its chunk with other data.
    this.#queue.push(Buffer.from(bytes));
    this.#queuedBytes += bytes.length;
    this.#writeNext();
  }

  /**
   * Makes the complete snapshot the folder's history.
   * @param done called when the snapshot is durable and the old history is removed
   * @param discardsNamesake whether a snapshot with the same zxid may hold another tree
   */
  install(done: Done, discard = remove, discardsNamesake = false): void {
    this.#discardsNamesake = discardsNamesake;
    this.#discardFormer = discard;
    this.#done = done;
    this.#writeNext();
  }

  /** Gives up an incomplete snapshot. */
  abandon(): void {
    this.#failure ??= new Error(`snapshot ${toHex(this.#zxid)} did not arrive whole`);
    if (!this.#isWriting) this.#finish();
  }

  #writeNext(): void {
    if (this.#isWriting) return;
    if (this.#failure !== undefined) return this.#finish();
    const next = this.#queue.length > 1 ? Buffer.concat(this.#queue) : this.#queue[0];
    this.#queue = [];
    this.#queuedBytes = 0;
    if (next === undefined) {
      if (this.#done !== undefined) this.#seal(this.#done);
      return;
    }
    this.#checksum = adler32(next, this.#checksum);
    this.#writeBytes(next, () => this.#writeNext());
  }

  #writeBytes(bytes: Uint8Array, then: () => void): void {
    this.#isWriting = true;
    this.#opened().write(this.#position, bytes, (error) => {
      this.#isWriting = false;
      this.#position += bytes.length;
      if (error !== null) this.#failure = error;
      if (this.#failure === undefined) then();
      else this.#finish();
      this.#onWritten();
    });
  }

  #finish(): void {
    this.#file?.close();
    this.#queue = [];
    const done = this.#done;
    this.#done = undefined;
    done?.(this.#failure ?? null);
  }

  #seal(done: Done): void {
    const writer = new JuteWriter(64);
    writer.writeLongFromNumber(this.#checksum);
    writer.writeString(SECTION_END);
    this.#writeBytes(writer.take(), () => {
      this.#done = undefined;
      try {
        this.#publish(done);
      } catch (error) {
        // The folder can't be read: nothing of it has been changed.
        done(toError(error));
      }
    });
  }

  /**
   * The rename switches the folder to the leader's history. The old files must go, or they could pass for its
   * continuation.
   */
  #publish(done: Done): void {
    const { logDisk, snapshotDisk } = this.#folders;
    const name = snapshotName(this.#zxid);
    const discard = this.#discardFormer;
    const names = snapshotDisk.list();
    const former = snapshotsIn(names).filter((snapshot) => snapshot.name !== name);
    const unfinished = names.filter(
      (other) => isUnfinishedSnapshotName(other) && other !== unfinishedSnapshotName(this.#zxid),
    );
    inOrder(
      [
        (next) => this.#opened().sync(next),
        ...forgetMark(logDisk),
        // Otherwise the rename replaces that file, in one step.
        ...(this.#discardsNamesake && names.includes(name) ? [discard(snapshotDisk, name)] : []),
        (next) => {
          this.#file?.close();
          snapshotDisk.rename(unfinishedSnapshotName(this.#zxid), name, next);
        },
        (next) => snapshotDisk.syncDirectory(next),
        ...removeFromTheEnd(logDisk, logsInOrder(logDisk.list()), discard),
        ...former.map((snapshot) => discard(snapshotDisk, snapshot.name)),
        ...unfinished.map((other) => remove(snapshotDisk, other)),
        (next) => snapshotDisk.syncDirectory(next),
      ],
      done,
    );
  }
}

export const notReached = (folder: string, after: Zxid, last: Zxid): StorageError =>
  new StorageError(
    'LOG_GAP',
    `the leader has the history up to zxid ${toHex(after)}, and here it ends at ${toHex(last)}`,
    {
      file: folder,
      zxid: last,
    },
  );
