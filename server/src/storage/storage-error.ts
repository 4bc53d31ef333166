import { toHex, type Zxid } from 'zookeeper-protocol-ts';
import { shareClasses } from 'zookeeper-protocol-ts/internal';

/**
 * What can be wrong with the files.
 * - `LOG_DAMAGED`: something in a log can't be read although valid transactions follow it. This is not a torn last
 *   write, and acknowledged transactions may be lost.
 * - `LOG_GAP`: transactions are missing between two others, or are in the wrong order.
 * - `LOG_UNREADABLE`: a file that is not a transaction log of a known version, or a transaction of an unknown form.
 * - `LOG_MISSING`: there is no log, although this server has written one: its disk may not be mounted.
 * - `SNAPSHOT_NEEDED`: the logs start in the middle of the history, and no snapshot reaches up to them.
 * - `SNAPSHOT_UNREADABLE`: a snapshot, or each of them, is damaged or of an unknown form.
 * - `DIGEST_MISMATCH`: the tree rebuilt from a snapshot and the log does not match the snapshot's digest.
 * - `FOLDERS_MIXED`: there are logs in the folder of the snapshots, or snapshots in that of the logs; or a
 *   restored backup lies beside the logs of another history.
 * - `EPOCH_UNREADABLE`: an epoch file does not hold a number.
 * - `EPOCH_INCONSISTENT`: the epoch files contradict each other or the history.
 * - `FOLDER_UNUSABLE`: the data folder can't be created, read or written.
 * - `FOLDER_IN_USE`: another server uses the data folder.
 * @inline
 */
export type StorageErrorCode =
  | 'LOG_DAMAGED'
  | 'LOG_GAP'
  | 'LOG_UNREADABLE'
  | 'LOG_MISSING'
  | 'SNAPSHOT_NEEDED'
  | 'SNAPSHOT_UNREADABLE'
  | 'DIGEST_MISMATCH'
  | 'FOLDERS_MIXED'
  | 'EPOCH_UNREADABLE'
  | 'EPOCH_INCONSISTENT'
  | 'FOLDER_UNUSABLE'
  | 'FOLDER_IN_USE';

export interface StorageErrorPlace {
  /** The file, or the folder, that it is about. */
  readonly file: string;
  /** Where in the file, in bytes from its start. */
  readonly offset?: number;
  /** The last valid transaction before that offset. */
  readonly zxid?: Zxid;
  readonly cause?: unknown;
}

/** The server cannot start safely from these files. The error names the file and the position. */
export class StorageError extends Error {
  override readonly name = 'StorageError';
  readonly code: StorageErrorCode;
  readonly file: string;
  readonly offset: number | undefined;
  readonly zxid: Zxid | undefined;

  constructor(code: StorageErrorCode, what: string, place: StorageErrorPlace) {
    const offset = place.offset === undefined ? '' : ` at byte ${place.offset}`;
    const zxid = place.zxid === undefined ? '' : `, after zxid ${toHex(place.zxid)}`;
    super(`${place.file}${offset}${zxid}: ${what}`, 'cause' in place ? { cause: place.cause } : undefined);
    this.code = code;
    this.file = place.file;
    this.offset = place.offset;
    this.zxid = place.zxid;
  }
}

shareClasses({ StorageError });
