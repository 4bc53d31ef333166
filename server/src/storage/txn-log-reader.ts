import { toHex, ZERO_ZXID, type Zxid } from 'zookeeper-protocol-ts';
import { ByteRange } from '../byte-range.ts';
import type { DiskFile } from '../ports.ts';
import { Stamp } from '../tree/stamp.ts';
import { adler32At } from './adler32.ts';
import { StorageError } from './storage-error.ts';
import {
  ENTRY_END,
  ENTRY_HEAD_BYTES,
  LOG_HEADER_BYTES,
  LOG_MAGIC,
  LOG_VERSION,
  RECORD_BYTES_MIN,
  RECORD_ZXID_OFFSET,
  zxidOfLogName,
  zxidOfRecord,
} from './txn-log-format.ts';

/** One transaction of a log. */
export interface TxnLogEntry {
  readonly zxid: Zxid;
  /** TxnHeader, body, and maybe a digest. A view of a large chunk: copy what is kept. */
  readonly bytes: Uint8Array;
  /** Where the entry starts in the file. */
  readonly offset: number;
}

/**
 * How the entries of a file ended.
 * - `clean`: at the end of the file, or at its padding.
 * - `torn`: at the remains of a write that was cut short. They were never durable, so they were never acknowledged, and
 *   may be cut off at `offset`.
 */
export type TxnLogEnd =
  | { readonly kind: 'clean'; readonly offset: number }
  | { readonly kind: 'torn'; readonly offset: number; readonly problem: string };

/** The read-only part of a file's interface. */
export type ReadableFile = Pick<DiskFile, 'size' | 'readAt'>;

export interface ReadTxnLogOptions {
  /** The last transaction that is known to have been durable when the last write to this file was begun. */
  readonly synced?: Zxid | undefined;
  /** The offset at which to resume: the start of an entry, or the previous end. Default: the first entry. */
  readonly from?: number;
}

/** The content at an offset in the file: an entry, the zeros of padding, or something else. */
export type Found =
  | { readonly kind: 'entry'; readonly entry: TxnLogEntry; readonly endOffset: number }
  | { readonly kind: 'padding' }
  | { readonly kind: 'broken'; readonly problem: string };

const CHUNK_BYTES = 256 * 1024;
const ZEROS = new Uint8Array(CHUNK_BYTES);

/**
 * Moves through the entries of a log, chunk by chunk, without an object for each. The memory it takes is a chunk, or
 * one entry if that is larger.
 *
 * Apache ZooKeeper treats a length of 0 or a missing 'B' as the end of the file, and a wrong checksum as an error. Here
 * all three end the file if no valid transaction follows. If one follows, they are damage, because truncating could
 * drop acknowledged transactions. Beyond `synced` they always end the file: a power loss may persist only the later
 * part of a write.
 */
export class TxnLogScanner {
  /** The current entry: its transaction, its zxid, and where it starts in the file. */
  readonly record = new ByteRange();
  readonly stamp = new Stamp();
  offset = 0;
  readonly #bytes: FileWindow;
  readonly #name: string;
  readonly #synced: Zxid | undefined;
  #nextOffset: number;
  /** Why there is no entry at `#nextOffset`. */
  #problem: string | undefined;

  /**
   * @param file closed by the caller
   * @param name the file's name, for messages
   * @throws StorageError LOG_UNREADABLE for a file that is not a transaction log
   */
  constructor(file: ReadableFile, name: string, { synced, from = 0 }: ReadTxnLogOptions = {}) {
    this.#bytes = new FileWindow(file);
    this.#name = name;
    this.#synced = synced;
    this.#problem = from === 0 ? problemOfHeader(this.#bytes, name) : undefined;
    this.#nextOffset = this.#problem === undefined ? Math.max(from, LOG_HEADER_BYTES) : 0;
  }

  /** @returns whether there is another entry */
  next(): boolean {
    const { record } = this;
    this.#problem ??= readEntry(this.#bytes, this.#nextOffset, record);
    if (this.#problem !== undefined) return false;
    this.stamp.readZxid(record.view, record.start + RECORD_ZXID_OFFSET);
    this.offset = this.#nextOffset;
    this.#nextOffset += ENTRY_HEAD_BYTES + record.length + 1;
    return true;
  }

  get entry(): TxnLogEntry {
    return { zxid: this.stamp.zxid, bytes: this.record.toBytes(), offset: this.offset };
  }

  /** How the entries ended, once {@link next} has returned false. @throws StorageError LOG_DAMAGED */
  end(): TxnLogEnd {
    const last = this.offset === 0 ? undefined : this.stamp.zxid;
    const place = { name: this.#name, offset: this.#nextOffset, last };
    return endAt({ ...place, bytes: this.#bytes, synced: this.#synced, problem: this.#problem ?? PADDING });
  }
}

/** The entries of a {@link TxnLogScanner} as objects. Returns how they ended. */
export function* readTxnLog(
  file: ReadableFile,
  name: string,
  options?: ReadTxnLogOptions,
): Generator<TxnLogEntry, TxnLogEnd> {
  const scanner = new TxnLogScanner(file, name, options);
  while (scanner.next()) yield scanner.entry;
  return scanner.end();
}

/** Describes a torn header. Returns undefined for a valid header, and throws for any other. */
function problemOfHeader(bytes: FileWindow, name: string): string | undefined {
  const header = Buffer.alloc(LOG_HEADER_BYTES);
  header.set(bytes.at(0, LOG_HEADER_BYTES));
  const magic = header.readInt32BE(0);
  const version = header.readInt32BE(4);
  if (magic === LOG_MAGIC && version === LOG_VERSION && bytes.size >= LOG_HEADER_BYTES) return undefined;
  const expected = Buffer.alloc(8);
  expected.writeInt32BE(LOG_MAGIC, 0);
  expected.writeInt32BE(LOG_VERSION, 4);
  // A torn header is one whose end is missing, or still zeros. Anything else was never a log of ours or of Apache
  // ZooKeeper.
  if (expected.every((byte, i) => header[i] === byte || header[i] === 0))
    return 'the header was not written to its end';
  const found = `magic ${header.toString('hex', 0, 4)}, version ${version}`;
  throw new StorageError('LOG_UNREADABLE', `not a transaction log of version ${LOG_VERSION}: ${found}`, {
    file: name,
    offset: 0,
  });
}

/** Reads the entry at `offset`, and no further. The entry's bytes are a view of the window's chunk. */
export function findAt(bytes: FileWindow, offset: number): Found {
  const range = new ByteRange();
  const problem = readEntry(bytes, offset, range);
  if (problem !== undefined) return problem === PADDING ? { kind: 'padding' } : { kind: 'broken', problem };
  const record = range.toBytes();
  const entry = { zxid: zxidOfRecord(record), bytes: record, offset };
  return { kind: 'entry', entry, endOffset: offset + ENTRY_HEAD_BYTES + record.length + 1 };
}

const PADDING = 'zeros in place of a transaction';

/** Moves `record` to the transaction of the entry at `offset`. @returns the problem if there is no valid entry */
function readEntry(bytes: FileWindow, offset: number, record: ByteRange): string | undefined {
  const { view, start, length: headBytes } = bytes.locate(offset, ENTRY_HEAD_BYTES, record);
  const length = headBytes < ENTRY_HEAD_BYTES ? 0 : view.getInt32(start + 8);
  if (length === 0 && isZero(record.toBytes())) return PADDING;
  if (headBytes < ENTRY_HEAD_BYTES) return 'the file ends inside a checksum';
  const room = bytes.size - offset - ENTRY_HEAD_BYTES - 1;
  if (length < RECORD_BYTES_MIN || length > room) return `a transaction of ${length} bytes, with room for ${room}`;
  // Check the end marker before reading the record, because the length may be garbage.
  if (bytes.byteAt(offset + ENTRY_HEAD_BYTES + length) !== ENTRY_END)
    return 'a transaction that was not written to its end';
  bytes.locate(offset + ENTRY_HEAD_BYTES, length, record);
  const matches =
    view.getUint32(start) === 0 && view.getUint32(start + 4) === adler32At(record.view, record.start, record.length);
  return matches ? undefined : 'a checksum that does not match';
}

interface Break {
  readonly bytes: FileWindow;
  readonly name: string;
  readonly synced: Zxid | undefined;
  readonly offset: number;
  readonly problem: string;
  /** The last transaction before it, if there is one in this file. */
  readonly last: Zxid | undefined;
}

/** The entries stop at `offset`: finds out whether that is the end of the log or damage in the middle of it. */
function endAt({ bytes, name, synced, offset, problem, last }: Break): TxnLogEnd {
  if (bytes.nonZeroFrom(offset) === undefined) return { kind: 'clean', offset };
  if (synced !== undefined && (last ?? lastBefore(name)) >= synced) return { kind: 'torn', offset, problem };
  const next = nextEntry(bytes, offset + 1, last);
  if (next !== undefined) {
    throw new StorageError(
      'LOG_DAMAGED',
      `${problem}, but a valid transaction ${toHex(next.zxid)} follows at byte ${next.offset}: this is not the torn end of ` +
        'the last write, and transactions may be missing',
      last === undefined ? { file: name, offset } : { file: name, offset, zxid: last },
    );
  }
  return { kind: 'torn', offset, problem };
}

/** The last transaction before those of a file, as far as its name says. */
const lastBefore = (name: string): bigint => (zxidOfLogName(name) ?? ZERO_ZXID) - 1n;

/** The first valid entry at or after `from` with a zxid above `last`, wherever it starts. */
export function nextEntry(bytes: FileWindow, from: number, last: Zxid | undefined): TxnLogEntry | undefined {
  for (let offset = from; ; offset++) {
    const nonZero = bytes.nonZeroFrom(offset);
    if (nonZero === undefined) return undefined;
    // Skip zeros in one step. An entry's length is not 0, so its head contains a non-zero byte.
    offset = Math.max(offset, nonZero - ENTRY_HEAD_BYTES + 1);
    const found = findAt(bytes, offset);
    if (found.kind === 'entry' && (last === undefined || found.entry.zxid > last)) return found.entry;
  }
}

/** Random access to a file, with its size fixed at construction. It reads chunks and never overwrites them. */
export class FileWindow {
  readonly size: number;
  readonly #file: ReadableFile;
  #chunk = new ByteRange();
  #chunkOffset = 0;

  constructor(file: ReadableFile) {
    this.#file = file;
    this.size = file.size;
  }

  /** Fewer than `length` bytes at the end of the file. */
  at(offset: number, length: number): Uint8Array {
    return this.locate(offset, length, new ByteRange()).toBytes();
  }

  /** Like {@link at}, without a view. */
  locate(offset: number, length: number, into: ByteRange): ByteRange {
    if (offset < this.#chunkOffset || offset + length > this.#chunkOffset + this.#chunk.length) {
      this.#chunk = ByteRange.of(this.#file.readAt(offset, Math.max(length, CHUNK_BYTES)));
      this.#chunkOffset = offset;
    }
    const { bytes, view } = this.#chunk;
    return into.set(bytes, view, offset - this.#chunkOffset, Math.min(length, bytes.length));
  }

  /** Reads one byte without replacing the current chunk. */
  byteAt(offset: number): number | undefined {
    const start = offset - this.#chunkOffset;
    if (start >= 0 && start < this.#chunk.length) return this.#chunk.bytes[start];
    return this.#file.readAt(offset, 1)[0];
  }

  /** The position of the first non-zero byte at or after `offset`. */
  nonZeroFrom(offset: number): number | undefined {
    for (let at = offset; at < this.size;) {
      const start = at - this.#chunkOffset;
      const inChunk = start >= 0 && start < this.#chunk.length;
      const rest = inChunk ? this.#chunk.bytes.subarray(start) : this.at(at, CHUNK_BYTES);
      if (rest.length === 0) return undefined;
      if (!isZero(rest)) return at + rest.findIndex((byte) => byte !== 0);
      at += rest.length;
    }
    return undefined;
  }
}

/** Compares memory in blocks, which is much faster than a loop over 64 MB of padding. */
function isZero(bytes: Uint8Array): boolean {
  if (bytes.length > 0 && bytes[0] !== 0) return false;
  for (let at = 0; at < bytes.length; at += ZEROS.length) {
    const part = bytes.subarray(at, at + ZEROS.length);
    if (Buffer.compare(part, ZEROS.subarray(0, part.length)) !== 0) return false;
  }
  return true;
}
