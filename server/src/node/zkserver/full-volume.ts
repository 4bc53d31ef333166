/**
 * Brings back folders whose volume is full. The server's own start replaces the logs with a snapshot (`Room.reclaim`),
 * but that snapshot needs room before any log may go. So it is written to a spare folder on another disk, and a link
 * stands in for it. The server reads it back and removes the logs, and then the snapshot takes the place of its link.
 *
 * Meanwhile that folder has the only copy, and only the operator knows one that outlasts a restart. So there is no default.
 *
 * Invariant: at every moment, recovery finds the whole history in synced files. The next start finishes after a crash.
 */
import * as fs from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { toError } from 'zookeeper-protocol-ts/internal';
import { ServerMetrics } from '../../admin/metrics.ts';
import type { ServerConfig } from '../../config/config.ts';
import type { Database } from '../../database.ts';
import type { Disk, RunLog } from '../../ports.ts';
import { StoredHistory } from '../../quorum/stored-history.ts';
import type { Folders } from '../../storage/history-change.ts';
import { logsInOrder } from '../../storage/log-replay.ts';
import { compressorOf } from '../../storage/opening.ts';
import { type SnapshotName, snapshotsIn, unfinishedSnapshotName } from '../../storage/snapshot-format.ts';
import { SnapshotWriter } from '../../storage/snapshot-writer.ts';
import { isFull } from '../../storage/space/budget.ts';
import { onFile } from '../../storage/steps.ts';
import { StorageError } from '../../storage/storage-error.ts';
import { DataFolders, versionFolder } from '../data-folders.ts';
import { FileDisk } from '../file-disk.ts';
import { nodeGzip } from '../gzip.ts';
import { SystemMachine } from '../system-machine.ts';
import { SystemClock } from '../time/system-clock.ts';

const SPARE_VARIABLE = 'ZOO_SPARE_DIR';
/** Short, because a link of up to 59 bytes needs no block on ext4. */
const SPARE_PREFIX = 'zk-spare-';
/** What `statfs` reports for tmpfs and ramfs. */
const IN_MEMORY: ReadonlySet<number> = new Set([0x0102_1994, 0x8584_58f6]);
/** The least free space that is worth the detour. */
const GAIN_BYTES_MIN = 64 * 1024;

type FolderNames = Pick<ServerConfig, 'dataDir' | 'dataLogDir'>;

/** What to do about an error of a full disk; undefined for any other error. */
export function adviceFor(error: unknown, { purgeIntervalMs }: ServerConfig): string | undefined {
  if (!/\b(ENOSPC|EDQUOT)\b/.test(toError(error).message)) return undefined;
  return purgeIntervalMs === 0
    ? 'the volume is full: set autopurge.purgeInterval=1 and start again, or run "zkserver cleanup -n 3"'
    : 'the volume is full, and the data is intact. Free some space outside version-2, or enlarge the volume, and start again';
}

export const hasFullVolume = ({ dataDir, dataLogDir }: FolderNames): boolean =>
  [dataDir, dataLogDir].some((folder) => {
    const space = new SystemMachine().spaceOf(versionFolder(folder));
    return space !== undefined && isFull(space);
  });

/** The snapshot that a crash has left in the spare folder, if any. */
export function snapshotAway({ dataDir }: FolderNames): (SnapshotName & { readonly path: string }) | undefined {
  const folder = versionFolder(dataDir);
  let entries: fs.Dirent[];
  try {
    entries = fs.readdirSync(folder, { withFileTypes: true });
  } catch {
    // The start creates the folder, or says what is wrong with it.
    return undefined;
  }
  return snapshotsIn(entries.filter((entry) => entry.isSymbolicLink()).map(({ name }) => name))
    .map((snapshot) => ({ ...snapshot, path: fs.readlinkSync(join(folder, snapshot.name)) }))
    .find(({ path }) => basename(dirname(path)).startsWith(SPARE_PREFIX));
}

/**
 * Frees what can be freed. It warns if the spare folder can't be used, and has then lost nothing.
 * @returns false if logs are left that fill the volume
 * @throws StorageError if a server uses the folders, or their history can't be read
 */
export async function freeVolume(config: ServerConfig, runLog: RunLog): Promise<boolean> {
  const names = [config.dataLogDir, config.dataDir].map(versionFolder);
  if (!names.every((name) => fs.existsSync(name))) return true;
  const folders = await DataFolders.open({ ...config, reconfigEnabled: false }, runLog, { startsServer: false });
  try {
    const { logDisk, snapshotDisk = logDisk, noteDisk } = folders.disks;
    const volume = { config, runLog, logDisk, snapshotDisk, noteDisk };
    if (snapshotAway(config) === undefined) {
      // Opening an empty folder would make it a new server's.
      if (logsInOrder(logDisk.list()).length === 0) return true;
      const { database, isReclaimable } = await reclaim(volume);
      if (!isReclaimable || !hasFullVolume(config)) return true;
      await sendAway(database, volume);
    }
    await bringBack(volume);
    return logsInOrder(logDisk.list()).length === 0 || !hasFullVolume(config);
  } finally {
    await folders.close();
  }
}

interface Volume extends Folders {
  readonly config: ServerConfig;
  readonly runLog: RunLog;
  readonly noteDisk: Disk | undefined;
}

/** Opens and closes the folders as a server that purges does. */
async function reclaim({ config, runLog, logDisk, snapshotDisk, noteDisk }: Volume): Promise<StoredHistory> {
  const unused = (): void => undefined;
  const history = new StoredHistory({
    ...{ runLog, logDisk, snapshotDisk, gzip: nodeGzip, clock: new SystemClock(), metrics: new ServerMetrics() },
    config: config.purgeIntervalMs === 0 ? { ...config, purgeIntervalMs: 1 } : config,
    noteDisk,
    // No log is written.
    ...{ onSynced: unused, onSlowSync: unused, onFailure: unused },
  });
  await new Promise((opened, failed) =>
    history.open((outcome) => ('error' in outcome ? failed(outcome.error) : opened(outcome))),
  );
  await promisify(history.close).call(history);
  return history;
}

async function sendAway(database: Database, volume: Volume): Promise<void> {
  const { config, runLog, snapshotDisk } = volume;
  const remedy = `Set ${SPARE_VARIABLE} to a folder on another disk that outlasts restarts, or enlarge the volume, and try again`;
  const named = process.env[SPARE_VARIABLE];
  if (!named)
    return runLog.warn(`the volume has no room for a snapshot that replaces the logs, so they stay. ${remedy}`);
  const spare = resolve(named);
  let own: string | undefined;
  try {
    if (IN_MEMORY.has(fs.statfsSync(spare).type >>> 0)) throw new Error('it is in memory, and a power loss empties it');
    own = fs.mkdtempSync(join(spare, SPARE_PREFIX));
    const writer = new SnapshotWriter({
      ...{ database, disk: new FileDisk(own), compressor: compressorOf(config.snapshotCompression, nodeGzip) },
      ...{ withDigest: config.digestEnabled, withLastZxid: config.serializeLastZxid },
    });
    await promisify(writer.write).call(writer);
    await syncFolder(new FileDisk(spare));
    if (writer.bytes + GAIN_BYTES_MIN > bytesAfterRemoval(volume)) {
      fs.rmSync(own, { recursive: true });
      return runLog.warn(`${snapshotDisk.name}: the tree alone fills what there is room for: enlarge the volume`);
    }
    fs.symlinkSync(join(own, writer.name), join(snapshotDisk.name, writer.name));
    runLog.warn(`the volume has no room for ${writer.name}: it stays in ${own} until the logs are removed`);
  } catch (error) {
    if (own !== undefined) fs.rmSync(own, { recursive: true, force: true });
    runLog.warn(`the volume is full, and ${spare} can't hold a snapshot: ${toError(error).message}. ${remedy}`);
  }
}

/** The space that the snapshots' volume will have without the present snapshots and logs. */
function bytesAfterRemoval({ logDisk, snapshotDisk }: Volume): number {
  const { dev } = fs.statSync(snapshotDisk.name);
  const files = [
    ...snapshotsIn(snapshotDisk.list()).map(({ name }) => join(snapshotDisk.name, name)),
    ...logsInOrder(logDisk.list()).map((name) => join(logDisk.name, name)),
  ].map((path) => fs.lstatSync(path));
  const freed = files.filter((file) => file.dev === dev && file.nlink === 1);
  return freed.reduce((sum, { blocks }) => sum + blocks * 512, snapshotDisk.space?.()?.freeBytes ?? 0);
}

async function bringBack(volume: Volume): Promise<void> {
  const { config, snapshotDisk } = volume;
  const away = snapshotAway(config);
  if (away === undefined) return;
  const file = join(snapshotDisk.name, away.name);
  if (!fs.existsSync(away.path)) {
    const what = `it links to ${away.path}, which is missing and may be the only copy of the data: put that file back`;
    throw new StorageError('SNAPSHOT_UNREADABLE', what, { file });
  }
  await syncFolder(snapshotDisk);
  // However small the other files are, the snapshot may need their room.
  await reclaim({ ...volume, config: { ...config, snapshotRetainCount: 1, purgeIntervalMs: 1 } });
  const unfinished = unfinishedSnapshotName(away.zxid);
  try {
    // The link is gone if the snapshot was damaged, and a new one has taken its name.
    if (snapshotAway(config) !== undefined) {
      fs.copyFileSync(away.path, join(snapshotDisk.name, unfinished));
      await promisify(onFile(snapshotDisk, unfinished, (copy, done) => copy.sync(done)))();
      await promisify(snapshotDisk.rename).call(snapshotDisk, unfinished, away.name);
      await syncFolder(snapshotDisk);
    }
  } catch (cause) {
    const what = `it can't be copied from ${away.path}, which has the data. Keep that file, and enlarge the volume`;
    throw new StorageError('FOLDER_UNUSABLE', `${what}: ${toError(cause).message}`, { file, cause });
  }
  fs.rmSync(away.path);
  fs.rmdirSync(dirname(away.path));
}

const syncFolder = (disk: Disk): Promise<void> => promisify(disk.syncDirectory).call(disk);
