import type { Listing } from '../../ports.ts';
import type { Listings } from '../background.ts';
import { logsFrom, logsInOrder } from '../log-replay.ts';
import { snapshotsIn } from '../snapshot-format.ts';

/** What a server can free, if it keeps only one snapshot. */
export interface Gain {
  /** How many snapshots it gives up for that. */
  readonly snapshots: number;
  /** The older snapshots, and the logs that the newest doesn't need. */
  readonly purgedBytes: number;
  /** With the other logs, which only a snapshot of all transactions replaces. */
  readonly replacedBytes: number;
}

/** @throws when the folders can't be read */
export function gainOf({ logDisk, snapshotDisk }: Listings): Gain {
  const [newest, ...older] = snapshotsIn(snapshotDisk.list());
  const logs = logsInOrder(logDisk.list());
  const bytesOf = (names: readonly string[]): number => names.reduce((sum, name) => sum + usedBy(logDisk, name), 0);
  const replacedBytes = older.reduce((sum, { name }) => sum + usedBy(snapshotDisk, name), bytesOf(logs));
  const needed = newest === undefined ? logs : logsFrom(logs, newest.zxid);
  return { snapshots: older.length, purgedBytes: replacedBytes - bytesOf(needed), replacedBytes };
}

function usedBy(disk: Listing, name: string): number {
  const bytes = disk.usedBy?.(name);
  if (bytes !== undefined) return bytes;
  const file = disk.open(name, 'read');
  try {
    return file.size;
  } finally {
    file.close();
  }
}
