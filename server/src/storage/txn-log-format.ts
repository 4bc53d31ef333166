import { type JuteWriter, toZxid, type Zxid } from 'zookeeper-protocol-ts';
import { copyBytes } from '../byte-range.ts';
import { fingerprintOf } from '../txn-record.ts';
import type { Batch } from '../zab/batch.ts';
import { adler32, adler32At } from './adler32.ts';

/**
 * The transaction log file, byte for byte Apache ZooKeeper's (`FileTxnLog`, `FilePadding`):
 *
 *     file    = header entry* padding        named log.<zxid of its first transaction, lower-case hex>
 *     header  = "ZKLG", version int 2, dbid long 0
 *     entry   = checksum long                Adler-32 of the record, unsigned
 *               record buffer                int length, then TxnHeader, body, and maybe a TxnDigest
 *               "B"                          the entry was written to its end
 *     padding = zeros                        room preallocated for entries to come, also in files that are complete
 *
 * A length of 0 is padding: the end of the entries.
 */

/** "ZKLG" */
export const LOG_MAGIC = 0x5a4b4c47;
export const LOG_VERSION = 2;
export const LOG_HEADER_BYTES = 16;
/** Checksum and length. */
export const ENTRY_HEAD_BYTES = 12;
/** "B", after every record. */
export const ENTRY_END = 0x42;
/** A TxnHeader: the shortest record there can be. */
export const RECORD_BYTES_MIN = 32;

/** The offset of the zxid in a record, after the header's session id and cxid. */
export const RECORD_ZXID_OFFSET = 12;
/** A file is extended when it has less room left than this, as in Apache ZooKeeper. */
const ROOM_BYTES_MIN = 4096;

const LOG_NAME = /^log\.([0-9a-f]{1,16})$/;

/** The name of the log that starts with `zxid`. */
export const logName = (zxid: Zxid): string => `log.${BigInt.asUintN(64, zxid).toString(16)}`;

/** The first zxid of the log of that name, or undefined if it isn't the name of a log. */
export function zxidOfLogName(name: string): Zxid | undefined {
  const hex = LOG_NAME.exec(name)?.[1];
  return hex === undefined ? undefined : toZxid(BigInt(`0x${hex}`));
}

/** The zxid in a record of at least {@link RECORD_BYTES_MIN} bytes. */
export const zxidOfRecord = (record: Uint8Array): Zxid =>
  toZxid(new DataView(record.buffer, record.byteOffset, record.byteLength).getBigInt64(RECORD_ZXID_OFFSET));

/** The request's number comes before the zxid, and the time after it. */
export function fingerprintOfRecord(record: Uint8Array): number {
  const view = new DataView(record.buffer, record.byteOffset, record.byteLength);
  return fingerprintOf(Number(view.getBigInt64(RECORD_ZXID_OFFSET + 8)), view.getInt32(RECORD_ZXID_OFFSET - 4));
}

/** Writes the header of a file. */
export function writeLogHeader(writer: JuteWriter): void {
  writer.writeInt(LOG_MAGIC);
  writer.writeInt(LOG_VERSION);
  writer.writeLong(0n);
}

/** Writes one entry. */
export function writeLogEntry(writer: JuteWriter, record: Uint8Array): void {
  writer.writeLongFromNumber(adler32(record));
  writer.writeBuffer(record);
  writer.writeByte(ENTRY_END);
}

/** Writes an entry for each transaction. */
export function writeLogEntries(writer: JuteWriter, batch: Batch): void {
  let at = writer.reserve(batch.txnBytes + batch.count * (ENTRY_HEAD_BYTES + 1));
  const [from, to] = [batch.view, writer.view];
  batch.scan((start, end) => {
    const length = end - start;
    to.setInt32(at, 0);
    to.setUint32(at + 4, adler32At(from, start, length));
    to.setInt32(at + 8, length);
    copyBytes(from, start, length, to, at + ENTRY_HEAD_BYTES);
    at += ENTRY_HEAD_BYTES + length;
    to.setUint8(at++, ENTRY_END);
  });
}

/**
 * The size that a file of `fileBytes` must have before entries are written at `position`
 * (`calculateFileSizeWithPadding`). A file with little room left grows by one allocation. It grows to the next multiple
 * of an allocation when the entries have already outgrown the file.
 */
export function paddedSize(position: number, fileBytes: number, preallocateBytes: number): number {
  if (preallocateBytes <= 0 || position + ROOM_BYTES_MIN < fileBytes) return fileBytes;
  if (position <= fileBytes) return fileBytes + preallocateBytes;
  return position + preallocateBytes - ((position + preallocateBytes) % preallocateBytes);
}
