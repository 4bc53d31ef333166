import { counterOf, epochOf, OpCode, toHex, ZERO_ZXID, type Zxid } from 'zookeeper-protocol-ts';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { ByteRange } from '../byte-range.ts';
import { InvariantError } from '../invariant.ts';
import type { Disk, DiskFile, Done } from '../ports.ts';
import { Stamp } from '../tree/stamp.ts';
import { type TxnFields, TxnRecord } from '../txn-record.ts';
import { adler32 } from './adler32.ts';
import { inOrder, onFile, type Step } from './steps.ts';
import { StorageError } from './storage-error.ts';
import { readSyncedMark, SYNCED_MARK_NAME, type Synced } from './synced-mark.ts';
import { zxidOfLogName } from './txn-log-format.ts';
import { readTxnLog, type TxnLogEnd, type TxnLogEntry, TxnLogScanner } from './txn-log-reader.ts';

/** What the logs are replayed into. */
export interface Replay {
  /** Applies the next transaction. The record moves on afterwards; its bytes stay as they are. */
  apply(record: TxnRecord): void;
  /** Called for each transaction that is left out, because the snapshot should have it. */
  readonly onSkipped?: ((stamp: Stamp, record: ByteRange) => void) | undefined;
  /** With it, a log that is damaged, cut or missing only ends the replay. The result is then no basis for repairs. */
  readonly onLoss?: ((problem: StorageError) => void) | undefined;
}

/** What comes before the first transaction that is replayed. */
export type ReplayStart =
  /** A snapshot of that zxid. */
  | { readonly kind: 'snapshot'; readonly zxid: Zxid }
  /** Nothing: the logs must have the history from its beginning. */
  | { readonly kind: 'beginning' }
  /** Nothing, and the logs are trusted to begin where they do (`snapshot.trust.empty`). */
  | { readonly kind: 'trust' };

/** The remains of a write that a crash interrupted. They were never acknowledged. */
export interface TornTail {
  readonly file: string;
  /** The size that the file should have. */
  readonly offset: number;
  readonly problem: string;
}

/** A part of a log that is readable but may not be durable. */
export interface UnprovenTail {
  readonly file: string;
  /** Bytes from here on, up to the end of the last transaction. */
  readonly from: number;
  readonly to: number;
}

export interface Replayed {
  /** The last transaction of the history, in the logs or before them; 0 if there is none. */
  readonly lastZxid: Zxid;
  /** How many transactions were replayed. */
  readonly transactions: number;
  /** The logs that were read and hold transactions, in order. */
  readonly files: readonly string[];
  readonly tornTails: readonly TornTail[];
  /** Logs without a single transaction, as a crash right after a roll leaves them. */
  readonly emptyFiles: readonly string[];
  /** The tail of the last log that holds transactions. */
  readonly unprovenTail: UnprovenTail | undefined;
}

/**
 * Replays the logs of a folder in zxid order, starting after a snapshot. Changes nothing on the disk, see
 * {@link repairLogs}.
 *
 * Invariants: zxids increase without gaps within an epoch, and each epoch starts at counter 1 (LOG-2). The history
 * reaches the zxid in the synced mark. Transactions up to the snapshot's zxid are skipped, and so are duplicates within
 * one log. A 3.8 follower logs the transactions of a new epoch again whenever it restarts synchronization
 * (ZOOKEEPER-4685).
 *
 * @throws StorageError if an invariant is violated, because the server must not serve a partial history
 */
export function replayLogs(disk: Disk, start: ReplayStart, database: Replay): Replayed {
  const history = new History(start, database);
  try {
    return replayAll(disk, start, history);
  } catch (error) {
    if (database.onLoss === undefined || !(error instanceof StorageError) || !error.code.startsWith('LOG_'))
      throw error;
    database.onLoss(error);
    const { last: lastZxid, transactions } = history;
    return { lastZxid, transactions, files: [], tornTails: [], emptyFiles: [], unprovenTail: undefined };
  }
}

function replayAll(disk: Disk, start: ReplayStart, history: History): Replayed {
  const names = logsInOrder(disk.list());
  const mark = readSyncedMark(disk);
  const files: string[] = [];
  const tornTails: TornTail[] = [];
  const emptyFiles: string[] = [];
  let unprovenTail: UnprovenTail | undefined;
  for (const name of start.kind === 'snapshot' ? logsFrom(names, start.zxid) : names) {
    const before = history.entries;
    const { end, proven } = replayFile(disk, name, mark, history);
    if (history.entries === before) {
      emptyFiles.push(name);
    } else {
      files.push(name);
      if (end.kind === 'torn') tornTails.push({ file: name, offset: end.offset, problem: end.problem });
      unprovenTail = { file: name, from: proven, to: end.offset };
    }
  }
  if (mark !== undefined && history.last < mark.zxid) throw lost(mark, history.last, disk.name);
  return { lastZxid: history.last, transactions: history.transactions, files, tornTails, emptyFiles, unprovenTail };
}

/** The logs among some files, oldest first. */
export function logsInOrder(names: readonly string[]): string[] {
  const logs: { name: string; zxid: Zxid }[] = [];
  for (const name of names) {
    const zxid = zxidOfLogName(name);
    if (zxid !== undefined) logs.push({ name, zxid });
  }
  return logs.sort((a, b) => (a.zxid < b.zxid ? -1 : 1)).map((log) => log.name);
}

/**
 * Selects from sorted logs those that may have a transaction after `zxid`: the last one that starts at it or before,
 * and all later.
 */
export function logsFrom(logs: readonly string[], zxid: Zxid): string[] {
  const first = logs.findLastIndex((name) => (zxidOfLogName(name) ?? ZERO_ZXID) <= zxid);
  return logs.slice(Math.max(first, 0));
}

/**
 * Repairs the logs after a replay: truncates torn tails, removes empty logs, and makes the replayed data durable. After
 * a process crash, that data may exist only in the page cache. A sync is not enough, because after a failed sync the
 * system treats the pages as written and reports success. The tail is therefore written again. Do not append or serve
 * replayed data before `done`, which is never called synchronously.
 */
export function repairLogs(disk: Disk, { files, tornTails, emptyFiles, unprovenTail }: Replayed, done: Done): void {
  const steps: Step[] = [(next) => disk.syncDirectory(next)];
  for (const { file, offset } of tornTails)
    steps.push(onFile(disk, file, (opened, next) => opened.truncate(offset, next)));
  // Files before the last one were synced before the next one was begun.
  const changed = new Set([...tornTails.map((tail) => tail.file), ...files.slice(-1)]);
  if (unprovenTail !== undefined)
    steps.push(onFile(disk, unprovenTail.file, (opened, next) => writeAgain(opened, unprovenTail, next)));
  for (const file of changed) steps.push(onFile(disk, file, (opened, next) => opened.sync(next)));
  for (const file of emptyFiles) steps.push((next) => disk.remove(file, next));
  if (emptyFiles.length > 0) steps.push((next) => disk.syncDirectory(next));
  inOrder(steps, done);
}

/**
 * Rewrites the bytes in place. A log without padding may have been truncated before a failed sync, so that is repeated.
 */
function writeAgain(file: DiskFile, { from, to }: UnprovenTail, done: Done): void {
  const go = (at: number): void => {
    if (at >= to) return file.size === to ? file.truncate(to, done) : done(null);
    let bytes: Uint8Array;
    try {
      bytes = file.readAt(at, Math.min(to - at, REWRITE_BYTES));
    } catch (error) {
      return done(toError(error));
    }
    file.write(at, bytes, (error) => (error === null ? go(at + bytes.length) : done(error)));
  };
  go(from);
}

/** The size of one rewrite. */
const REWRITE_BYTES = 1024 * 1024;

/** @returns how the entries ended, and the offset up to which the synced mark proves them durable */
function replayFile(
  disk: Disk,
  name: string,
  mark: Synced | undefined,
  history: History,
): { readonly end: TxnLogEnd; readonly proven: number } {
  const file = disk.open(name);
  try {
    const synced = mark?.log === zxidOfLogName(name) ? mark?.zxid : undefined;
    const provenUpTo = synced === undefined ? undefined : Stamp.of(synced);
    const scanner = new TxnLogScanner(file, name, { synced });
    const earlier = new EarlierEntries(file, name);
    let isProven = false;
    let unprovenFrom: number | undefined;
    while (scanner.next()) {
      if (provenUpTo !== undefined && scanner.stamp.compare(provenUpTo) <= 0) isProven = true;
      // If the first transaction is not proven durable, neither is the header.
      else unprovenFrom ??= isProven ? scanner.offset : 0;
      history.replay(scanner, name, earlier);
    }
    const end = scanner.end();
    return { end, proven: unprovenFrom ?? (isProven ? end.offset : 0) };
  } finally {
    file.close();
  }
}

/** The earlier entries of a log, for detecting duplicates. They are rarely needed, so they are read lazily. */
class EarlierEntries {
  readonly #entries: Iterator<TxnLogEntry>;
  /** By zxid, the checksum of the transaction. */
  readonly #checksums = new Map<Zxid, number>();
  /** The first entry that is not in `#checksums` yet. */
  #next: TxnLogEntry | undefined;

  constructor(file: DiskFile, name: string) {
    this.#entries = readTxnLog(file, name);
  }

  /** Whether the log has an earlier entry with the same zxid and checksum. */
  has({ zxid, bytes, offset }: TxnLogEntry): boolean {
    this.#next ??= this.#read();
    for (; this.#next !== undefined && this.#next.offset < offset; this.#next = this.#read()) {
      this.#checksums.set(this.#next.zxid, adler32(this.#next.bytes));
    }
    return this.#checksums.get(zxid) === adler32(bytes);
  }

  #read(): TxnLogEntry | undefined {
    const next = this.#entries.next();
    return next.done === true ? undefined : next.value;
  }
}

const lost = (mark: Synced, last: Zxid, folder: string): StorageError =>
  new StorageError(
    'LOG_DAMAGED',
    `the logs end at zxid ${toHex(last)}, but transactions up to ${toHex(mark.zxid)} were durable: a log is cut, or missing ` +
      `(according to the file ${SYNCED_MARK_NAME})`,
    { file: folder, zxid: last },
  );

/** The transactions replayed so far, and the rules for the next one. */
class History {
  readonly #last: Stamp;
  readonly #record = new TxnRecord();
  readonly #snapshot: Stamp | undefined;
  transactions = 0;
  /** All entries seen, including those skipped because the snapshot has them. */
  entries = 0;
  readonly #start: ReplayStart;
  readonly #database: Replay;
  /** The file that the last transaction came from. */
  #file: string | undefined;

  constructor(start: ReplayStart, database: Replay) {
    this.#start = start;
    this.#database = database;
    this.#snapshot = start.kind === 'snapshot' ? Stamp.of(start.zxid) : undefined;
    this.#last = Stamp.of(this.#snapshot?.zxid ?? ZERO_ZXID);
  }

  /** 0 before the first. */
  get last(): Zxid {
    return this.#last.zxid;
  }

  /** Replays the scanner's entry. @param earlier the preceding entries of the same file */
  replay(scanner: TxnLogScanner, file: string, earlier: EarlierEntries): void {
    const { stamp, offset } = scanner;
    if (file !== this.#file && stamp.zxid !== zxidOfLogName(file)) {
      const what = `the log starts with zxid ${toHex(stamp.zxid)}, not with that of its name`;
      throw new StorageError('LOG_GAP', what, { file, offset, zxid: this.last });
    }
    this.#file = file;
    this.entries++;
    if (this.#snapshot !== undefined && stamp.compare(this.#snapshot) <= 0)
      return this.#database.onSkipped?.(stamp, scanner.record);
    if (this.transactions > 0 && stamp.compare(this.#last) <= 0 && earlier.has(scanner.entry)) return;
    const isNext = stamp.epoch === this.#last.epoch && stamp.counter === this.#last.counter + 1;
    if (this.transactions === 0) this.#requireStart(stamp.zxid, file);
    else if (!isNext) this.#requireSuccessor(stamp.zxid, { file, offset, zxid: this.last });
    this.#apply(scanner, file);
    this.#last.setZxid(stamp.epoch, stamp.counter);
    this.transactions++;
  }

  /** Reports an impossible transaction as file damage, and not as a violated invariant. */
  #apply(scanner: TxnLogScanner, file: string): void {
    const { bytes, view, start, length } = scanner.record;
    try {
      this.#record.read(bytes, view, start, start + length);
    } catch (cause) {
      throw this.#unreadable(scanner, "can't be decoded, although its checksum is right", { file, cause });
    }
    const problem = corruptionIn(this.#record.body);
    if (problem !== undefined) throw this.#unreadable(scanner, `${SENSELESS}: ${problem}`, { file });
    try {
      this.#database.apply(this.#record);
    } catch (cause) {
      if (!(cause instanceof InvariantError)) throw cause;
      throw this.#unreadable(scanner, `${SENSELESS}: ${cause.message}`, { file, cause });
    }
  }

  #unreadable({ stamp, offset }: TxnLogScanner, what: string, more: { file: string; cause?: unknown }): StorageError {
    const place = { ...more, offset, zxid: this.last };
    return new StorageError('LOG_UNREADABLE', `transaction ${toHex(stamp.zxid)} ${what}`, place);
  }

  #requireStart(zxid: Zxid, file: string): void {
    if (this.#start.kind === 'trust' || this.#follows(zxid)) return;
    const missing =
      this.#start.kind === 'snapshot'
        ? `the newest snapshot that can be used is of zxid ${toHex(this.last)}: transactions are missing between them`
        : 'there is no snapshot that comes before them. If they hold the whole history, as after ZooKeeper 3.4, start once with snapshot.trust.empty=true';
    throw new StorageError('SNAPSHOT_NEEDED', `the logs start at zxid ${toHex(zxid)}, and ${missing}`, { file });
  }

  #requireSuccessor(zxid: Zxid, place: Place): void {
    if (this.#follows(zxid)) return;
    const what = zxid > this.last ? 'transactions are missing' : 'transactions are in the wrong order';
    throw new StorageError('LOG_GAP', `${what}: zxid ${toHex(zxid)} comes after ${toHex(this.last)}`, place);
  }

  #follows(zxid: Zxid): boolean {
    if (zxid === this.last + 1n) return true;
    // Without a snapshot, only zxid 1 is certainly the first transaction. Any other epoch may have had a predecessor.
    const known = this.#start.kind === 'snapshot' || this.transactions > 0;
    return known && zxid > this.last && epochOf(zxid) !== epochOf(this.last) && counterOf(zxid) === 1;
  }
}

/** The position of a transaction, with the zxid of the previous one. */
interface Place {
  readonly file: string;
  readonly offset: number;
  readonly zxid: Zxid;
}

const SENSELESS = 'makes no sense, although its checksum is right';

/** Describes a transaction that would corrupt the tree. Other invalid changes find no znode and do no harm. */
function corruptionIn(body: TxnFields): string | undefined {
  switch (body.type) {
    case OpCode.create:
    case OpCode.create2:
    case OpCode.createContainer:
    case OpCode.createTTL:
      return body.path.isAbsolute && body.path.lastSlash < body.path.range.length - 1
        ? undefined
        : `it creates ${JSON.stringify(body.path.toString())}`;
    case OpCode.delete:
    case OpCode.deleteContainer:
      return body.path.isRoot ? 'it deletes the root' : undefined;
    case OpCode.closeSession:
      return body.paths.includes('/') ? 'it deletes the root' : undefined;
    case OpCode.multi:
      for (const part of body.parts) {
        const problem = corruptionIn(part);
        if (problem !== undefined) return problem;
      }
      return undefined;
    default:
      return undefined;
  }
}
