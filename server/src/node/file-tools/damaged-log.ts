import type { Zxid } from 'zookeeper-protocol-ts';
import { StorageError } from '../../storage/storage-error.ts';
import { ENTRY_END, ENTRY_HEAD_BYTES, RECORD_BYTES_MIN } from '../../storage/txn-log-format.ts';
import {
  FileWindow,
  findAt,
  nextEntry,
  type ReadableFile,
  readTxnLog,
  type TxnLogEnd,
  type TxnLogEntry,
} from '../../storage/txn-log-reader.ts';

/**
 * Reads a transaction log past damage. The server refuses to start from such a log, and the operator needs to see what
 * follows the damage.
 */

/** Bytes of a log that are not a valid transaction, although valid ones follow. */
export interface Damage {
  readonly kind: 'damage';
  /** What is wrong, and where. */
  readonly problem: string;
  readonly offset: number;
  readonly endOffset: number;
  /** The damaged record, if its length is still intact. */
  readonly record: Uint8Array | undefined;
}

export type LogPart = (TxnLogEntry & { readonly kind?: undefined }) | Damage;

/**
 * All transactions of a log from `from` on, and the damage between them.
 * @throws StorageError LOG_UNREADABLE for a file that is not a transaction log
 */
export function* readDamagedLog(file: ReadableFile, name: string, from = 0): Generator<LogPart, TxnLogEnd> {
  let last: Zxid | undefined;
  for (let offset = from; ;) {
    const entries = readTxnLog(file, name, { from: offset });
    try {
      for (let next = entries.next(); ; next = entries.next()) {
        if (next.done === true) return next.value;
        last = next.value.zxid;
        yield next.value;
      }
    } catch (error) {
      if (!(error instanceof StorageError) || error.code !== 'LOG_DAMAGED' || error.offset === undefined) throw error;
      const damage = damageAt(new FileWindow(file), error.offset, last);
      yield { ...damage, problem: error.message };
      offset = damage.endOffset;
    }
  }
}

function damageAt(bytes: FileWindow, offset: number, last: Zxid | undefined): Omit<Damage, 'problem'> {
  const head = bytes.at(offset, ENTRY_HEAD_BYTES);
  const length = head.length < ENTRY_HEAD_BYTES ? 0 : new DataView(head.buffer, head.byteOffset).getInt32(8);
  const endOffset = offset + ENTRY_HEAD_BYTES + length + 1;
  const hasLength = length >= RECORD_BYTES_MIN && endOffset <= bytes.size && bytes.byteAt(endOffset - 1) === ENTRY_END;
  // A wrong length may hit an end marker by chance, but is unlikely to be followed by a valid transaction.
  if (hasLength && findAt(bytes, endOffset).kind !== 'broken') {
    return { kind: 'damage', offset, endOffset, record: bytes.at(offset + ENTRY_HEAD_BYTES, length) };
  }
  const next = nextEntry(bytes, offset + 1, last);
  return { kind: 'damage', offset, endOffset: next?.offset ?? bytes.size, record: undefined };
}
