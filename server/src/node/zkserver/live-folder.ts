/**
 * Reads the data of a folder while a host may write there. It changes no file, and takes no lock.
 *
 * What must always hold: the synced mark is read first, the folder is listed once after that, and the logs are read last.
 * The files then look as they would after a crash, and have every write that was acknowledged before.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ZERO_ZXID } from 'zookeeper-protocol-ts';
import { codeOf, printable, toError } from 'zookeeper-protocol-ts/internal';
import type { Database } from '../../database.ts';
import type { Disk, DiskFile } from '../../ports.ts';
import { LOG_NOTE_NAME } from '../../storage/log-note.ts';
import { logsInOrder } from '../../storage/log-replay.ts';
import { readHistory } from '../../storage/recovery.ts';
import { snapshotsIn } from '../../storage/snapshot-format.ts';
import { StorageError } from '../../storage/storage-error.ts';
import { SYNCED_MARK_NAME } from '../../storage/synced-mark.ts';
import type { ReadableFile } from '../../storage/txn-log-reader.ts';
import { hasLogElsewhere, versionFolder } from '../data-folders.ts';
import { ToolError } from '../file-tools/tool-output.ts';
import { nodeGzip } from '../gzip.ts';
import { OpenedFile } from '../readable-file.ts';
import { ifForbidden } from './forbidden-file.ts';
import { myidFileIn } from './myid-file.ts';

/** A purge may remove a listed file. A log that begins after the mark was read may look damaged while it is written. */
const ATTEMPTS_MAX = 5;

const USE_SERVER = 'Back up its server instead, with --login and its zoo.cfg';
const IF_LOG_APART = 'If its server has a dataLogDir, back up that server, with --login and its zoo.cfg';

/** @throws ToolError */
export function readLiveFolder(folder: string): Database {
  for (let attempt = 1; ; attempt++) {
    try {
      const disk = viewOf(folder);
      const options = { logDisk: disk, snapshotDisk: disk, gzip: nodeGzip, checkDigest: true, trustEmpty: false };
      const { database } = readHistory(options);
      // A session would have left a transaction, so the tree is either unused or in a log elsewhere.
      if (database.lastZxid === ZERO_ZXID) throw refusal(folder, `has only an empty tree. ${IF_LOG_APART}`);
      return database;
    } catch (error) {
      if (error instanceof ToolError) throw error;
      if (attempt === ATTEMPTS_MAX) throw refusal(folder, `can't be read: ${toError(error).message}${remedyOf(error)}`);
    }
  }
}

const refusal = (folder: string, why: string): ToolError =>
  new ToolError(printable(`there is no new backup, because the folder ${folder} ${why}`));

function remedyOf(error: unknown): string {
  if (error instanceof StorageError) return '. See "When a folder fails" in the manual';
  const advice = ifForbidden(error);
  return advice === undefined ? '' : `. ${advice}`;
}

function viewOf(folder: string): Disk {
  const path = versionFolder(folder);
  const mark = unlessMissing(() => readFileSync(join(path, SYNCED_MARK_NAME))) ?? Buffer.alloc(0);
  const names = unlessMissing(() => readdirSync(path).sort()) ?? [];
  const hasLogs = logsInOrder(names).length > 0;
  // An empty backup would push out a good one.
  if (!hasLogs && snapshotsIn(names).length === 0)
    throw refusal(folder, `${existsSync(folder) ? 'has no data' : 'does not exist'}. Check the path after file:`);
  // A member may lag, and may have logged writes that were never committed.
  if (existsSync(myidFileIn(folder))) throw refusal(folder, `belongs to a member of an ensemble. ${USE_SERVER}`);
  if (!hasLogs && existsSync(join(folder, LOG_NOTE_NAME)))
    throw refusal(folder, `lacks its log, which is in a dataLogDir. ${USE_SERVER}`);
  if (hasLogElsewhere(names)) throw refusal(folder, `has several snapshots, but no log. ${IF_LOG_APART}`);
  const open = (name: string): DiskFile => {
    if (name === SYNCED_MARK_NAME) {
      const readAt = (offset: number, length: number) => mark.subarray(offset, offset + length);
      return readOnly({ size: mark.length, readAt }, () => undefined);
    }
    const file = new OpenedFile(join(path, name));
    return readOnly(file, () => file[Symbol.dispose]());
  };
  return { name: path, list: () => names, open, rename: refuse, remove: refuse, syncDirectory: refuse };
}

function readOnly(file: ReadableFile, close: () => void): DiskFile {
  const readAt = (offset: number, length: number) => file.readAt(offset, length);
  return { size: file.size, readAt, close, write: refuse, sync: refuse, truncate: refuse };
}

function refuse(): never {
  throw new Error('a backup changes no file of the folder');
}

function unlessMissing<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (codeOf(error) === 'ENOENT' || codeOf(error) === 'ENOTDIR') return undefined;
    throw error;
  }
}
