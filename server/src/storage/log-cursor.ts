import { counterOf, epochOf, toHex, type Zxid } from 'zookeeper-protocol-ts';
import type { Disk } from '../ports.ts';
import { logsFrom, logsInOrder } from './log-replay.ts';
import { StorageError } from './storage-error.ts';
import { fingerprintOfRecord, LOG_HEADER_BYTES, zxidOfLogName } from './txn-log-format.ts';
import { FileWindow, findAt, type TxnLogEntry } from './txn-log-reader.ts';

export interface LogCursorOptions {
  readonly disk: Disk;
  /**
   * This server has replayed or written the logs from this zxid on. They are its history, even across epoch boundaries.
   */
  readonly provenFrom: Zxid;
}

/** The fingerprint of a transaction. `absent`: the history lacks it. `unknown`: the log doesn't reach back to it. */
export type TxnLookup = number | 'absent' | 'unknown';

/** Where the next transaction is looked for. */
interface Place {
  readonly file: string;
  readonly offset: number;
  /** The zxid of the previous transaction. */
  readonly zxid: Zxid;
}

/**
 * A position in the log of a running server. It reads the log while that is written, rolled and purged
 * (`ZKDatabase.getProposalsFromTxnLog`). Nothing is open between two reads.
 *
 * Invariant: each read continues without a gap from the cursor's position (ZOOKEEPER-2418). An epoch boundary before
 * the recovery snapshot proves no continuity. A 3.8 server that receives a snapshot keeps its old logs, which may end
 * in uncommitted transactions. Within an epoch, a zxid identifies one transaction, and a later zxid confirms it.
 */
export class LogCursor {
  readonly #disk: Disk;
  readonly #provenFrom: Zxid;
  #place: Place | undefined;

  constructor({ disk, provenFrom }: LogCursorOptions) {
    this.#disk = disk;
    this.#provenFrom = provenFrom;
  }

  /** The last transaction that the cursor has passed. Undefined before the first move. */
  get zxid(): Zxid | undefined {
    return this.#place?.zxid;
  }

  /** An independent cursor at the same position. */
  copy(): LogCursor {
    const copy = new LogCursor({ disk: this.#disk, provenFrom: this.#provenFrom });
    copy.#place = this.#place;
    return copy;
  }

  /**
   * Moves past all transactions up to `zxid`. Yields the size of each, so that the caller can pause in between.
   * @returns whether the log reaches back to `zxid`; if not, the cursor is at the start of the log, as if after `zxid`
   * @throws when the disk can't be read
   */
  *moveTo(zxid: Zxid): Generator<number, boolean> {
    const [file] = logsFrom(logsInOrder(this.#disk.list()), zxid);
    this.#place = file === undefined ? undefined : { file, offset: LOG_HEADER_BYTES, zxid };
    if (file === undefined || firstOf(file) > zxid) return false;
    let isReached = false;
    for (const { entry, endOffset } of this.#entriesOf(file, LOG_HEADER_BYTES)) {
      if (entry.zxid > zxid) break;
      this.#place = { file, offset: endOffset, zxid: entry.zxid };
      isReached = true;
      yield endOffset - entry.offset;
    }
    return isReached;
  }

  /** Looks a transaction up without moving. Yields as {@link moveTo} does. @throws when the disk can't be read */
  *fingerprintOf(zxid: Zxid): Generator<number, TxnLookup> {
    const [file] = logsFrom(logsInOrder(this.#disk.list()), zxid);
    if (file === undefined || firstOf(file) > zxid) return 'unknown';
    for (const { entry, endOffset } of this.#entriesOf(file, LOG_HEADER_BYTES)) {
      if (entry.zxid === zxid) return fingerprintOfRecord(entry.bytes);
      if (entry.zxid > zxid) break;
      yield endOffset - entry.offset;
    }
    return 'absent';
  }

  /**
   * Yields the next transactions up to and including `upTo`, which must be durable. The cursor advances past each.
   * @throws StorageError LOG_GAP for a missing transaction, or the disk's error if a read fails
   */
  *read(upTo: Zxid): Generator<TxnLogEntry, void> {
    if (this.#place === undefined) throw this.#gap('there is no log', this.#disk.name);
    let place = this.#place;
    while (place.zxid < upTo) {
      const { file } = place;
      for (const { entry, endOffset } of this.#entriesOf(file, place.offset)) {
        // A 3.8 server logs some transactions twice (ZOOKEEPER-4685).
        if (entry.zxid <= place.zxid) continue;
        if (entry.zxid > upTo || !this.#follows(place.zxid, entry.zxid)) {
          throw this.#gap(`zxid ${toHex(entry.zxid)} is the next one`, file, place.zxid);
        }
        place = { file, offset: endOffset, zxid: entry.zxid };
        this.#place = place;
        yield entry;
        if (place.zxid === upTo) return;
      }
      const next = logsInOrder(this.#disk.list()).find((name) => firstOf(name) > firstOf(file));
      if (next === undefined) throw this.#gap('the log ends', file, place.zxid);
      place = { file: next, offset: LOG_HEADER_BYTES, zxid: place.zxid };
    }
  }

  /** Yields entries until it meets anything that is not a valid entry. */
  *#entriesOf(
    name: string,
    offset: number,
  ): Generator<{ readonly entry: TxnLogEntry; readonly endOffset: number }, void> {
    // Opening a file that was removed would create it again.
    if (!this.#disk.list().includes(name)) return;
    const file = this.#disk.open(name);
    try {
      const window = new FileWindow(file);
      for (let found = findAt(window, offset); found.kind === 'entry'; found = findAt(window, found.endOffset)) {
        yield found;
      }
    } finally {
      file.close();
    }
  }

  #follows(last: Zxid, next: Zxid): boolean {
    if (next === last + 1n) return true;
    return last >= this.#provenFrom && epochOf(next) !== epochOf(last) && counterOf(next) === 1;
  }

  #gap(what: string, file: string, zxid?: Zxid): StorageError {
    return new StorageError('LOG_GAP', what, zxid === undefined ? { file } : { file, zxid });
  }
}

const firstOf = (log: string): Zxid => zxidOfLogName(log) as Zxid; // only names of logs come here
