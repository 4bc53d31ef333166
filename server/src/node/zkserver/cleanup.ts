import { existsSync, readdirSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import type { Zxid } from 'zookeeper-protocol-ts';
import { completeConfig } from '../../config/config.ts';
import { logsInOrder } from '../../storage/log-replay.ts';
import { isPurged, obsoleteFiles, removeObsolete } from '../../storage/retention.ts';
import { snapshotsIn } from '../../storage/snapshot-format.ts';
import { readSnapshot } from '../../storage/snapshot-reader.ts';
import { StorageError } from '../../storage/storage-error.ts';
import { readSyncedMark } from '../../storage/synced-mark.ts';
import { zxidOfLogName } from '../../storage/txn-log-format.ts';
import { versionFolder } from '../data-folders.ts';
import { FileDisk } from '../file-disk.ts';
import { folderPathOf } from '../file-tools/folder-argument.ts';
import { parseTool } from '../file-tools/tool-arguments.ts';
import { ToolError } from '../file-tools/tool-output.ts';
import { nodeGzip } from '../gzip.ts';
import { whoUses } from '../lock/folder-lock.ts';
import { OpenedFile } from '../readable-file.ts';
import { CONFIG_FLAGS, findFolders } from './config-source.ts';
import { freeVolume, hasFullVolume, snapshotAway } from './full-volume.ts';

const RETAINED_MIN = 3;

const USAGE = `usage: zkserver cleanup [--configfile=zoo.cfg | dataLogDir [snapDir]] -n COUNT
  COUNT is the number of snapshots to keep: ${RETAINED_MIN} or more`;

const FLAGS = {
  ...CONFIG_FLAGS,
  count: { type: 'string', short: 'n' },
  help: { type: 'boolean', short: 'h' },
} as const;

/**
 * Removes old snapshots and logs, with the arguments and output of `zkCleanup.sh`. The server may be running. If it has
 * stopped, and its volume stays full, fewer snapshots are kept.
 * @throws if it can't
 */
export async function cleanup(words: readonly string[]): Promise<void> {
  const { values: flags, positionals } = parseTool(words, FLAGS);
  const [first, second, ...rest] = positionals.map(folderPathOf);
  const count = /^\d+$/.test(flags.count ?? '') ? Number(flags.count) : 0;
  if (flags.help || rest.length > 0 || count < RETAINED_MIN) throw new ToolError(USAGE);
  const { dataDir, dataLogDir } =
    first === undefined ? findFolders(flags) : { dataLogDir: first, dataDir: second ?? first };
  for (const folder of [dataDir, dataLogDir]) {
    if (!existsSync(folder)) throw new ToolError(`Path '${resolve(folder)}' does not exist.\n${USAGE}`);
    // The server has never run. Creating the folder would make `initialize` fail.
    if (!existsSync(versionFolder(folder))) return console.error(`${folder} has no version-2: nothing is removed`);
  }
  const logDisk = new FileDisk(versionFolder(dataLogDir));
  const snapshotDisk = new FileDisk(versionFolder(dataDir));
  await purge(logDisk, snapshotDisk, count);
  const config = completeConfig({
    dataDir,
    dataLogDir,
    clientPort: 0,
    purgeIntervalMs: 1,
    snapshotRetainCount: Math.min(count, 2 ** 31 - 1),
  });
  if (!hasFullVolume(config) && snapshotAway(config) === undefined) return;
  if (await mayBeInUse(logDisk)) {
    const remedy = 'stop the server, and start zkserver with autopurge.purgeInterval=1';
    return console.error(`the volume is still full, and a server may be using it. To free more, ${remedy}`);
  }
  const say = (line: string): void => console.error(line);
  const compression = snapshotsIn(snapshotDisk.list())[0]?.compression ?? 'none';
  const isFreed = await freeVolume(
    { ...config, snapshotCompression: compression },
    { info: say, warn: say, error: say },
  );
  if (!isFreed) throw new ToolError('the volume is still full');
}

async function purge(logDisk: FileDisk, snapshotDisk: FileDisk, count: number): Promise<void> {
  if (snapshotsIn(snapshotDisk.list()).length <= count) return;
  const retention = { logDisk, snapshotDisk, snapshots: count, good: newestIntact(snapshotDisk) };
  const obsolete = obsoleteFiles(retention);
  for (const name of obsolete.logs) announce(join(logDisk.name, name));
  for (const name of obsolete.snapshots) announce(join(snapshotDisk.name, name));
  await promisify(removeObsolete)(retention, obsolete);
}

/** Apache ZooKeeper takes no lock, and writes no mark. Our first release has the mark, and shows only by its files. */
async function mayBeInUse(logDisk: FileDisk): Promise<boolean> {
  const user = await whoUses(logDisk.name);
  user?.peer.close();
  if (user !== undefined) return true;
  const newest = logsInOrder(logDisk.list()).at(-1);
  const mark = readSyncedMark(logDisk);
  // A full volume may have refused the mark of the last log, which is then empty.
  const isOurs =
    newest === undefined ||
    (mark !== undefined &&
      (mark.log >= (zxidOfLogName(newest) ?? 0n) || statSync(join(logDisk.name, newest)).size === 0));
  return !isOurs || hasOpenFiles(realpathSync(logDisk.name));
}

/** Whether a process of this machine has a file of the folder open, as far as `/proc` shows. */
function hasOpenFiles(folder: string): boolean {
  const hasOpen = (pid: string): boolean => {
    const descriptors = `/proc/${pid}/fd`;
    const targets = (visible(() => readdirSync(descriptors)) ?? []).map((name) =>
      visible(() => readlinkSync(join(descriptors, name))),
    );
    return targets.some((target) => target !== undefined && dirname(target) === folder);
  };
  const others = (visible(() => readdirSync('/proc')) ?? []).filter((name) => +name > 0 && +name !== process.pid);
  return others.some(hasOpen);
}

function visible<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    // The process or its file is gone, or belongs to another user.
    return undefined;
  }
}

/** A server knows a good snapshot from its recovery. This tool has to read one. */
function newestIntact(disk: FileDisk): Zxid {
  for (const snapshot of snapshotsIn(disk.list())) {
    try {
      using file = new OpenedFile(join(disk.name, snapshot.name));
      return readSnapshot(file, snapshot, nodeGzip).zxid;
    } catch (error) {
      if (isPurged(error)) continue;
      if (!(error instanceof StorageError)) throw error;
      console.error(error.message);
    }
  }
  throw new ToolError(`${disk.name}: no snapshot is intact, so nothing is removed`);
}

function announce(path: string): void {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) return;
  const time = found.mtime.toLocaleString('en-US', { dateStyle: 'medium', timeStyle: 'medium' });
  console.log(`Removing file: ${time}\t${path}`);
}
