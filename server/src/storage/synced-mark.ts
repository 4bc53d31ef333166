import { JuteWriter, toZxid, ZERO_ZXID, type Zxid } from 'zookeeper-protocol-ts';
import { toError } from 'zookeeper-protocol-ts/internal';
import { viewOf } from '../byte-range.ts';
import { assert } from '../invariant.ts';
import type { Disk, DiskFile, Done } from '../ports.ts';
import { crc32 } from '../tree/crc32.ts';
import { adler32 } from './adler32.ts';

/**
 * The synced mark is a small file beside the logs that records how far they are durable. Apache ZooKeeper ignores it.
 *
 *     file = slot slot        512 bytes each, written in turn, so that a crash leaves one intact
 *     slot = "ZKSY", version int 1, log long, synced long, checksum long, seal        Adler-32 of the preceding bytes
 *     seal = checksum int, crc int                                                    the same again, and their CRC-32
 *
 * Adler-32 is weak for so few bytes: a slot that is half old and half new may have the old checksum. The seal reveals
 * that. It may be missing, or be left from another mark, so it counts only if it repeats its slot's checksum.
 *
 * `log` is the first zxid of the log file being written, `synced` the last transaction that was durable when the mark
 * was made. The slot with the later position counts.
 *
 * A power loss may persist any pages of the last write, so a valid record can follow a torn one. After `synced` in that
 * log file, a torn record is the end of the log. Anywhere else it is damage.
 *
 * Invariant: the mark never claims more than is durable. It is durable before the first record of its log file is
 * written. Later updates accompany the batches without their own sync, so the mark may lag after a power loss.
 */
export interface Synced {
  /** The first zxid of the log file. */
  readonly log: Zxid;
  readonly zxid: Zxid;
}

export const SYNCED_MARK_NAME = 'txnlog-synced';

/** "ZKSY" */
const MAGIC = 0x5a4b5359;
const VERSION = 1;
const SLOT_BYTES = 512;
const MARK_BYTES = 32;
const CHECKED_BYTES = 24;
const SEAL_BYTES = 8;

/** Reads the mark of a folder. Undefined if it is missing or unreadable. */
export function readSyncedMark(disk: Disk): Synced | undefined {
  if (!disk.list().includes(SYNCED_MARK_NAME)) return undefined;
  const file = disk.open(SYNCED_MARK_NAME);
  try {
    const [first, second] = [readSlot(file, 0), readSlot(file, 1)];
    if (first === undefined || second === undefined) return first ?? second;
    const secondSaysMore = second.log > first.log || (second.log === first.log && second.zxid > first.zxid);
    return secondSaysMore ? second : first;
  } finally {
    file.close();
  }
}

function readSlot(file: DiskFile, slot: number): Synced | undefined {
  const bytes = file.readAt(slot * SLOT_BYTES, MARK_BYTES + SEAL_BYTES);
  if (bytes.length < MARK_BYTES) return undefined;
  const view = viewOf(bytes);
  if (view.getInt32(0) !== MAGIC || view.getInt32(4) !== VERSION) return undefined;
  const checksum = adler32(bytes.subarray(0, CHECKED_BYTES));
  if (view.getBigInt64(CHECKED_BYTES) !== BigInt(checksum)) return undefined;
  const isSealed = bytes.length === MARK_BYTES + SEAL_BYTES && view.getUint32(MARK_BYTES) === checksum;
  if (isSealed && view.getInt32(MARK_BYTES + 4) !== crc32(view, 0, CHECKED_BYTES)) return undefined;
  return { log: toZxid(view.getBigInt64(8)), zxid: toZxid(view.getBigInt64(16)) };
}

/** Writes the mark, one write at a time. */
export class SyncedMark {
  readonly #disk: Disk;
  readonly #onFailure: (error: Error) => void;
  readonly #writer = new JuteWriter();
  #file: DiskFile | undefined;
  #log: Zxid = ZERO_ZXID;
  /** The slot that is written next. */
  #slot = 0;
  #writing = false;
  /** Waits for the write in flight. */
  #next: (() => void) | undefined;

  /** @param onFailure a write of {@link SyncedMark.advance} failed */
  constructor(disk: Disk, onFailure: (error: Error) => void) {
    this.#disk = disk;
    this.#onFailure = onFailure;
  }

  /**
   * Marks the start of a log file. Calls `done` when the mark's contents are durable. The caller syncs the folder.
   * @param synced what is durable now, before the file's first record
   */
  begin(log: Zxid, synced: Zxid, done: Done): void {
    this.#log = log;
    this.#durably(synced, done);
  }

  /** Updates the mark without a sync. Does nothing while another update is being written. */
  advance(synced: Zxid): void {
    if (this.#writing || this.#file === undefined) return;
    this.#write(synced, (error) => {
      if (error !== null) this.#onFailure(error);
    });
  }

  /** Marks the log as complete. Calls `done` when the mark is durable. */
  end(synced: Zxid, done: Done): void {
    if (this.#file === undefined) return done(null);
    this.#durably(synced, (error) => {
      this.close();
      done(error);
    });
  }

  close(): void {
    this.#file?.close();
    this.#file = undefined;
  }

  #durably(synced: Zxid, done: Done): void {
    const write = (): void => {
      this.#write(synced, (error) => {
        if (error !== null || this.#file === undefined) return done(error);
        this.#file.sync(done);
      });
    };
    if (!this.#writing) return write();
    assert(this.#next === undefined, 'LOG-4: two wait for the mark');
    this.#next = write;
  }

  #write(synced: Zxid, done: Done): void {
    try {
      this.#file ??= this.#disk.open(SYNCED_MARK_NAME);
    } catch (cause) {
      return done(toError(cause, `${SYNCED_MARK_NAME} can't be opened`));
    }
    this.#writer.writeInt(MAGIC);
    this.#writer.writeInt(VERSION);
    this.#writer.writeLong(this.#log);
    this.#writer.writeLong(synced);
    const marked = this.#writer.take();
    this.#writer.writeRaw(marked);
    const checksum = adler32(marked);
    this.#writer.writeLongFromNumber(checksum);
    this.#writer.writeInt(checksum);
    this.#writer.writeInt(crc32(viewOf(marked), 0, CHECKED_BYTES));
    this.#writing = true;
    const offset = this.#slot * SLOT_BYTES;
    this.#slot = 1 - this.#slot;
    this.#file.write(offset, this.#writer.take(), (error) => {
      this.#writing = false;
      const next = this.#next;
      this.#next = undefined;
      done(error);
      // A failure stops the whole log, so the queued write is dropped.
      if (error === null) next?.();
    });
  }
}
