import type { Disk } from '../../ports.ts';
import type { Folders } from '../history-change.ts';
import { logsInOrder } from '../log-replay.ts';
import { snapshotsIn } from '../snapshot-format.ts';

/**
 * The most that a server can free: all logs, and all snapshots but one.
 * @throws when the folders can't be read
 */
export function gainBytesOf({ logDisk, snapshotDisk }: Folders): number {
  const ofLogs = logsInOrder(logDisk.list()).map((name) => usedBy(logDisk, name));
  const ofSnapshots = snapshotsIn(snapshotDisk.list())
    .slice(1)
    .map(({ name }) => usedBy(snapshotDisk, name));
  return [...ofLogs, ...ofSnapshots].reduce((sum, bytes) => sum + bytes, 0);
}

function usedBy(disk: Disk, name: string): number {
  const bytes = disk.usedBy?.(name);
  if (bytes !== undefined) return bytes;
  const file = disk.open(name, 'read');
  try {
    return file.size;
  } finally {
    file.close();
  }
}
