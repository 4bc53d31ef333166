import { existsSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import type { Zxid } from 'zookeeper-protocol-ts';
import { obsoleteFiles, removeObsolete } from '../../storage/retention.ts';
import { snapshotsIn } from '../../storage/snapshot-format.ts';
import { readSnapshot } from '../../storage/snapshot-reader.ts';
import { StorageError } from '../../storage/storage-error.ts';
import { versionFolder } from '../data-folders.ts';
import { FileDisk } from '../file-disk.ts';
import { parseTool } from '../file-tools/tool-arguments.ts';
import { ToolError } from '../file-tools/tool-output.ts';
import { nodeGzip } from '../gzip.ts';
import { OpenedFile } from '../readable-file.ts';
import { CONFIG_FLAGS, findFolders } from './config-source.ts';

const RETAINED_MIN = 3;

const USAGE = `usage: zkserver cleanup [--configfile=zoo.cfg | dataLogDir [snapDir]] -n COUNT
  COUNT is the number of snapshots to keep: ${RETAINED_MIN} or more`;

const FLAGS = {
  ...CONFIG_FLAGS,
  count: { type: 'string', short: 'n' },
  help: { type: 'boolean', short: 'h' },
} as const;

/**
 * Removes old snapshots and logs, with the arguments and output of `zkCleanup.sh`. The server may be running.
 * @throws if it can't
 */
export async function cleanup(words: readonly string[]): Promise<void> {
  const { values: flags, positionals } = parseTool(words, FLAGS);
  const [first, second, ...rest] = positionals;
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
  if (snapshotsIn(snapshotDisk.list()).length <= count) return;
  const retention = { logDisk, snapshotDisk, snapshots: count, good: newestIntact(snapshotDisk) };
  const obsolete = obsoleteFiles(retention);
  for (const name of obsolete.logs) announce(join(logDisk.name, name));
  for (const name of obsolete.snapshots) announce(join(snapshotDisk.name, name));
  await promisify(removeObsolete)(retention, obsolete);
}

/** A server knows a good snapshot from its recovery. This tool has to read one. */
function newestIntact(disk: FileDisk): Zxid {
  for (const snapshot of snapshotsIn(disk.list())) {
    try {
      using file = new OpenedFile(join(disk.name, snapshot.name));
      return readSnapshot(file, snapshot, nodeGzip).zxid;
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      console.error(error.message);
    }
  }
  throw new ToolError(`${disk.name}: no snapshot is intact, so nothing is removed`);
}

function announce(path: string): void {
  const time = statSync(path).mtime.toLocaleString('en-US', { dateStyle: 'medium', timeStyle: 'medium' });
  console.log(`Removing file: ${time}\t${path}`);
}
