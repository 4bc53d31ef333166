import { JuteWriter, type Zxid } from 'zookeeper-protocol-ts';
import { toError } from 'zookeeper-protocol-ts/internal';
import { assert, assertNever } from '../invariant.ts';
import type { Clock, Disk, DiskFile, Done, Millis } from '../ports.ts';
import type { Batch } from '../zab/batch.ts';
import { SyncedMark } from './synced-mark.ts';
import { LOG_HEADER_BYTES, logName, paddedSize, writeLogEntries, writeLogHeader } from './txn-log-format.ts';

/** Apache ZooKeeper's `preAllocSize`: a log file grows by this many bytes of zeros at a time. */
export const PREALLOCATE_BYTES_DEFAULT = 64 * 1024 * 1024;

/** The limits that the volume sets. */
export interface LogRoom {
  /** A file ends after about this many bytes. Infinity: no limit. */
  readonly fileBytes: number;
  /** Calls `write`, at once or when room has been made for so many bytes. */
  admit(bytes: number, write: () => void): void;
}

const ANY_ROOM: LogRoom = { fileBytes: Number.POSITIVE_INFINITY, admit: (_, write) => write() };

export interface OpenLog {
  readonly name: string;
  readonly file: Pick<DiskFile, 'isGone'>;
}

export interface TxnLogOptions {
  readonly disk: Disk;
  /** The last zxid of the history that is already on disk: the first append must be above it. */
  readonly lastZxid: Zxid;
  /**
   * A file grows by this many bytes of zeros at a time, so that a sync seldom has to change its size. 0 turns it off.
   */
  readonly preallocateBytes?: number;
  /** Once a file exceeds this size, the next append starts a new one. Default: no limit. */
  readonly fileBytesMax?: number | undefined;
  /** Default: the log takes what it needs. */
  readonly room?: LogRoom | undefined;
  /** If false, writes are reported as synced without a sync, and a power loss may lose them. Default: true. */
  readonly forceSync?: boolean;
  /** For a log that is never closed in order. Damage in its last writes would otherwise pass for a torn write. */
  readonly marksEachSync?: boolean | undefined;
  /** Called before each new log file, which is not created until `done`. */
  readonly beforeFile?: (done: Done) => void;
  readonly clock: Pick<Clock, 'now'>;
  /** A sync that takes longer is reported to `onSlowSync`. Default: no threshold. */
  readonly syncWarningMs?: Millis;
  readonly onSlowSync?: (ms: Millis, fileBytes: number) => void;
  /** Receives the duration of each sync. */
  readonly onSyncTime?: (ms: Millis) => void;
  /** All transactions up to this one are durable. Rises with every call. Never called from inside a call to the log. */
  readonly onSynced: (zxid: Zxid) => void;
  /**
   * The disk failed. Called once, possibly from inside `flush`. The log then accepts and reports nothing. The disk's
   * contents are unknown after a failed sync, so the server must stop.
   */
  readonly onFailure: (error: Error) => void;
}

/** How often the synced mark is updated while groups are written. */
const MARK_EVERY_MS: Millis = 100;

const CHUNK_BYTES = 64 * 1024;
const SPARE_BYTES_MAX = 1024 * 1024;

/** Entries that go to the disk in one write and one sync. */
interface Group {
  readonly bytes: Uint8Array;
  /** Owns the memory of `bytes`. */
  readonly writer: JuteWriter;
  readonly lastZxid: Zxid;
  /** The first zxid of the file that the group starts. Undefined if it continues the current file. */
  readonly startsFile: Zxid | undefined;
}

/**
 * - `idle`: nothing in flight.
 * - `writing`: one group is between its write and the end of its sync.
 * - `failed`: the disk refused something. Final.
 * - `closed`: final.
 */
type State =
  | { readonly kind: 'idle' }
  | { readonly kind: 'writing'; readonly group: Group }
  | { readonly kind: 'failed'; readonly error: Error }
  | { readonly kind: 'closed' };

/**
 * The transaction log appends records in zxid order and reports how far they are durable. Records appended during a
 * sync form the next group, which starts when that sync ends. This is group commit without a timer.
 *
 * Invariants: zxids increase (LOG-1). Records are reported as synced in order, once their file's name is durable and a
 * sync started after their write has completed (LOG-3). One operation on the log file is in flight at a time (LOG-4).
 * The first append after a start or a roll always begins a new file.
 *
 * Unsynced bytes stay in memory. The caller must bound them by checking {@link TxnLog.queuedBytes}. Corresponds to
 * Apache ZooKeeper's `FileTxnLog` and `SyncRequestProcessor`.
 */
export class TxnLog {
  readonly #disk: Disk;
  readonly #preallocateBytes: number;
  readonly #fileBytesMax: number;
  readonly #room: LogRoom;
  readonly #beforeFile: (done: Done) => void;
  readonly #clock: Pick<Clock, 'now'>;
  readonly #syncWarningMs: Millis;
  readonly #onSlowSync: (ms: Millis, fileBytes: number) => void;
  readonly #onSyncTime: (ms: Millis) => void;
  readonly #onSynced: (zxid: Zxid) => void;
  readonly #onFailure: (error: Error) => void;

  #state: State = { kind: 'idle' };
  /** Records on disk how far the log is durable. Undefined if `forceSync` is off. */
  readonly #mark: SyncedMark | undefined;
  readonly #marksEachSync: boolean;
  #markedAt: Millis = Number.NEGATIVE_INFINITY;
  /** The open file; undefined before the first group. Between groups all of it is synced. */
  #file: DiskFile | undefined;
  #fileName = '';
  /** Where the next write goes. */
  #position = 0;
  /** The size of the file with its padding. */
  #fileBytes = 0;

  /** Entries appended since the last group was cut off. */
  #writer = new JuteWriter(CHUNK_BYTES);
  /** The writer of the last finished group. Fresh memory for each group would cause frequent full collections. */
  #spare: JuteWriter | undefined;
  /** The file that the entries in `#writer` start. */
  #startsFile: Zxid | undefined;
  /** The next append starts a file. */
  #rolled = true;
  /** The bytes of the transactions that were appended since the last roll. */
  #appendedBytes = 0;
  /** Groups that a roll has cut off, oldest first, not yet in flight. */
  readonly #sealed: Group[] = [];
  #sealedBytes = 0;
  /** Set by `close`: called when everything is on the disk. */
  #closing: Done[] | undefined;

  #lastAppended: Zxid;
  #lastSynced: Zxid;

  constructor(options: TxnLogOptions) {
    this.#disk = options.disk;
    this.#preallocateBytes = options.preallocateBytes ?? PREALLOCATE_BYTES_DEFAULT;
    this.#fileBytesMax = options.fileBytesMax ?? Number.POSITIVE_INFINITY;
    this.#room = options.room ?? ANY_ROOM;
    this.#beforeFile = options.beforeFile ?? ((done) => done(null));
    this.#clock = options.clock;
    this.#syncWarningMs = options.syncWarningMs ?? Number.POSITIVE_INFINITY;
    this.#onSlowSync = options.onSlowSync ?? (() => undefined);
    this.#onSyncTime = options.onSyncTime ?? (() => undefined);
    const forceSync = options.forceSync ?? true;
    this.#mark = forceSync ? new SyncedMark(options.disk, (error) => this.#fail(error)) : undefined;
    this.#marksEachSync = options.marksEachSync ?? false;
    this.#onSynced = options.onSynced;
    this.#onFailure = options.onFailure;
    this.#lastAppended = options.lastZxid;
    this.#lastSynced = options.lastZxid;
  }

  get lastAppended(): Zxid {
    return this.#lastAppended;
  }

  /** Everything up to here survives a power loss. */
  get lastSynced(): Zxid {
    return this.#lastSynced;
  }

  /** Bytes appended that are not durable yet. */
  get queuedBytes(): number {
    const inFlight = this.#state.kind === 'writing' ? this.#state.group.bytes.length : 0;
    return inFlight + this.#sealedBytes + this.#writer.length;
  }

  /** How many bytes of writes may wait for their commit. No snapshot has them, so no purge frees their room. */
  get uncommittedBytesMax(): number {
    return 2 * this.#room.fileBytes;
  }

  /** Undefined before the first group. */
  get openLog(): OpenLog | undefined {
    return this.#file && { name: this.#fileName, file: this.#file };
  }

  /** Copies a batch for the next {@link flush}. */
  append(batch: Batch): void {
    if (this.#state.kind === 'failed') return;
    assert(this.#state.kind !== 'closed' && this.#closing === undefined, 'LOG-1: nothing is appended to a closed log');
    assert(batch.first > this.#lastAppended, 'LOG-1: appended zxids rise');
    // Rolling here, and not after the write, also keeps a backlog from becoming one group that outgrows the room.
    if (this.#appendedBytes > this.#room.fileBytes) this.roll();
    if (this.#rolled) {
      this.#rolled = false;
      this.#appendedBytes = 0;
      this.#startsFile = batch.first;
      writeLogHeader(this.#writer);
    }
    writeLogEntries(this.#writer, batch);
    this.#appendedBytes += batch.txnBytes;
    this.#lastAppended = batch.last;
  }

  /** Starts writing what was appended. While a group is in flight it waits for that one, and then starts by itself. */
  flush(): void {
    if (this.#state.kind === 'idle') this.#writeNext();
  }

  /** The next append starts a new file. */
  roll(): void {
    this.#seal();
    this.#rolled = true;
  }

  /**
   * Writes and syncs what was appended, then closes the file, padding and all, as Apache ZooKeeper leaves it. May be
   * called twice. `done` is called at once when there is nothing to wait for.
   */
  close(done: Done): void {
    const state = this.#state;
    switch (state.kind) {
      case 'failed':
        return done(state.error);
      case 'closed':
        return done(null);
      case 'idle':
      case 'writing':
        this.#closing ??= [];
        this.#closing.push(done);
        this.flush();
        return this.#closeIfIdle();
      default:
        return assertNever(state);
    }
  }

  /** Closes the files without another write, and reports `error` as the log's failure. */
  abandon(error: Error): void {
    this.#fail(error);
  }

  /** Turns the appended entries into a group, which goes into one file. */
  #seal(): void {
    if (this.#writer.length === 0) return;
    const writer = this.#writer;
    this.#writer = this.#spare ?? new JuteWriter(CHUNK_BYTES);
    this.#spare = undefined;
    // Nothing is ever taken from these writers, so their bytes start where their memory does.
    const bytes = new Uint8Array(writer.view.buffer, writer.view.byteOffset, writer.length);
    const group = { bytes, writer, lastZxid: this.#lastAppended, startsFile: this.#startsFile };
    this.#startsFile = undefined;
    this.#sealed.push(group);
    this.#sealedBytes += group.bytes.length;
  }

  #writeNext(): void {
    assert(this.#state.kind === 'idle', 'LOG-4: one group is in flight');
    if (this.#sealed.length === 0) this.#seal();
    const group = this.#sealed.shift();
    if (group === undefined) return;
    this.#sealedBytes -= group.bytes.length;
    this.#state = { kind: 'writing', group };
    this.#room.admit(group.bytes.length, () => this.#begin(group));
  }

  #begin(group: Group): void {
    // The mark failed while the group waited.
    if (this.#state.kind === 'failed') return;
    const { startsFile } = group;
    if (startsFile === undefined) return this.#preallocate(group);
    this.#beforeFile(this.#then(() => this.#startFile(group, startsFile)));
  }

  /** The name and the mark are durable before there is a record in the file. */
  #startFile(group: Group, firstZxid: Zxid): void {
    const name = logName(firstZxid);
    this.#file?.close();
    this.#file = undefined;
    try {
      this.#file = this.#disk.open(name);
    } catch (error) {
      return this.#fail(toError(error, `${name} can't be opened`));
    }
    this.#fileName = name;
    this.#position = 0;
    // Apache ZooKeeper pads after the header, so a new file has 16 bytes plus one allocation.
    this.#fileBytes = LOG_HEADER_BYTES;
    // Nothing in a file of this name can be part of the history, which ends before its first zxid.
    if (this.#file.size > 0)
      return this.#file.truncate(
        0,
        this.#then(() => this.#markFile(group, firstZxid)),
      );
    this.#markFile(group, firstZxid);
  }

  #markFile(group: Group, firstZxid: Zxid): void {
    if (this.#mark === undefined) return this.#preallocate(group);
    const named = this.#then(() => this.#preallocate(group));
    this.#mark.begin(
      firstZxid,
      this.#lastSynced,
      this.#then(() => this.#disk.syncDirectory(named)),
    );
  }

  #preallocate(group: Group): void {
    const start = Math.max(this.#position, LOG_HEADER_BYTES);
    const end = this.#position + group.bytes.length;
    // Padding takes room on a file system without sparse files.
    const step = Math.min(this.#preallocateBytes, Math.floor(this.#room.fileBytes / 4));
    let size = paddedSize(start, this.#fileBytes, step);
    // Apache ZooKeeper looks at the position before each transaction; one group may need several allocations.
    if (end > size) size = paddedSize(end, size, step);
    if (size === this.#fileBytes) return this.#write(group);
    this.#open().truncate(
      size,
      this.#then(() => {
        this.#fileBytes = size;
        this.#write(group);
      }),
    );
  }

  #write(group: Group): void {
    this.#advanceMark();
    this.#open().write(
      this.#position,
      group.bytes,
      this.#then(() => {
        this.#position += group.bytes.length;
        this.#fileBytes = Math.max(this.#fileBytes, this.#position);
        this.#sync(group);
      }),
    );
  }

  /**
   * Periodically updates the mark along with a group. The system takes seconds to persist it, unless a sync of the same
   * disk does so.
   */
  #advanceMark(): void {
    if (this.#mark === undefined) return;
    const now = this.#clock.now();
    if (now < this.#markedAt + MARK_EVERY_MS) return;
    this.#markedAt = now;
    this.#mark.advance(this.#lastSynced);
  }

  /** Starts the sync only now that the write is done: a sync promises nothing about a write that is still under way. */
  #sync(group: Group): void {
    if (this.#mark === undefined) return this.#complete(group);
    const start = this.#clock.now();
    this.#open().sync(
      this.#then(() => {
        const ms = this.#clock.now() - start;
        this.#onSyncTime(ms);
        if (ms > this.#syncWarningMs) this.#onSlowSync(ms, this.#fileBytes);
        this.#complete(group);
      }),
    );
  }

  #complete(group: Group): void {
    assert(group.lastZxid > this.#lastSynced, 'LOG-3: synced zxids rise');
    assert(group.lastZxid <= this.#lastAppended, 'LOG-3: synced beyond what was appended');
    group.writer.rewind(0);
    if (group.bytes.length <= SPARE_BYTES_MAX) this.#spare = group.writer;
    this.#lastSynced = group.lastZxid;
    if (this.#marksEachSync) this.#mark?.advance(group.lastZxid);
    this.#state = { kind: 'idle' };
    if (this.#position > this.#fileBytesMax && this.#sealed.length === 0) this.roll();
    this.#onSynced(group.lastZxid);
    this.flush();
    this.#closeIfIdle();
  }

  #closeIfIdle(): void {
    const waiting = this.#closing;
    if (waiting === undefined || this.#state.kind !== 'idle') return;
    this.#file?.close();
    this.#state = { kind: 'closed' };
    const finish: Done = (error) => {
      for (const done of waiting) done(error);
    };
    if (this.#mark === undefined) finish(null);
    else this.#mark.end(this.#lastSynced, finish);
  }

  /** Continues with the next step of the group, or fails the log permanently. */
  #then(next: () => void): Done {
    return (error) => {
      // The mark failed meanwhile.
      if (this.#state.kind === 'failed') return;
      assert(this.#state.kind === 'writing', 'LOG-4: a completion without a group in flight');
      return error === null ? next() : this.#fail(error);
    };
  }

  #fail(error: Error): void {
    if (this.#state.kind === 'failed' || this.#state.kind === 'closed') return;
    this.#state = { kind: 'failed', error };
    this.#file?.close();
    this.#mark?.close();
    this.#onFailure(error);
    for (const done of this.#closing ?? []) done(error);
  }

  #open(): DiskFile {
    assert(this.#file !== undefined, 'LOG-4: a group is written to an open file');
    return this.#file;
  }
}
