import type { Zxid } from 'zookeeper-protocol-ts';
import { codeOf } from 'zookeeper-protocol-ts/internal';
import type { Disk, Done, Listing } from '../ports.ts';
import type { Listings } from './background.ts';
import { logsFrom, logsInOrder } from './log-replay.ts';
import { compressionOf, SECTION_END, type SnapshotName, snapshotsIn } from './snapshot-format.ts';
import { inOrder, type Step } from './steps.ts';

export interface RetentionOptions extends Listings {
  /** How many snapshots to keep; at least 1. */
  readonly snapshots: number;
  /**
   * A snapshot that is known to be good, because the server recovered from it or wrote it: it is kept if no newer one
   * is.
   */
  readonly good: Zxid;
}

/** The files that are no longer needed. */
export interface Obsolete {
  readonly snapshots: readonly string[];
  readonly logs: readonly string[];
}

/**
 * Finds the snapshots beyond the retention count, and the logs that no retained snapshot needs (Apache ZooKeeper's
 * `PurgeTxnLog`). Only snapshots that look complete count as retained (ZOOKEEPER-3231).
 *
 * Invariant: a good snapshot stays, and all logs from it on (SNAP-3).
 */
export function obsoleteFiles({ logDisk, snapshotDisk, snapshots, good }: RetentionOptions): Obsolete {
  const all = snapshotsIn(snapshotDisk.list());
  const whole = all.filter((snapshot) => looksWhole(snapshotDisk, snapshot));
  const oldestKept = whole[Math.min(snapshots, whole.length) - 1];
  if (oldestKept === undefined || whole.length <= snapshots) return { snapshots: [], logs: [] };
  return filesBefore({ logDisk, snapshotDisk }, oldestKept.zxid < good ? oldestKept.zxid : good);
}

/**
 * The least that can go on a volume that is short of room: the logs that the oldest snapshot doesn't need, or else that
 * snapshot. The good snapshot stays, and all logs from it on (SNAP-3).
 */
export function oldestFiles(options: Omit<RetentionOptions, 'snapshots'>): Obsolete {
  const { snapshotDisk, good } = options;
  const older = snapshotsIn(snapshotDisk.list()).filter(({ zxid }) => zxid < good);
  for (const { zxid } of older.toReversed()) {
    const files = filesBefore(options, zxid);
    if (files.snapshots.length + files.logs.length > 0) return files;
  }
  return filesBefore(options, good);
}

/** The files that a recovery from a snapshot at `from` doesn't read. */
function filesBefore({ logDisk, snapshotDisk }: Listings, from: Zxid): Obsolete {
  const all = snapshotsIn(snapshotDisk.list());
  const logs = logsInOrder(logDisk.list());
  const needed = new Set(logsFrom(logs, from));
  return {
    snapshots: all.filter(({ zxid }) => zxid < from).map(({ name }) => name),
    logs: logs.filter((name) => !needed.has(name)),
  };
}

/** Removes snapshots, oldest first, and then logs. Any snapshot that survives a crash still has its logs. */
export function removeObsolete(
  { logDisk, snapshotDisk }: Record<keyof Listings, Disk>,
  obsolete: Obsolete,
  done: Done,
): void {
  const oldestFirst = [...obsolete.snapshots].reverse();
  const steps: Step[] = [
    ...oldestFirst.map((name) => removal(snapshotDisk, name)),
    (next) => snapshotDisk.syncDirectory(next),
    ...obsolete.logs.map((name) => removal(logDisk, name)),
    (next) => logDisk.syncDirectory(next),
  ];
  inOrder(steps, done);
}

/** The server and any number of `zkserver cleanup` may purge at once, so each listed file may be gone at its next use. */
export const isPurged = (error: unknown): boolean => codeOf(error) === 'ENOENT';

const removal =
  (disk: Disk, name: string): Step =>
  (next) =>
    disk.remove(name, (error) => next(isPurged(error) ? null : error));

/**
 * Apache ZooKeeper's quick check: the file has a minimum size and an end marker. A compressed file needs only its magic
 * bytes.
 */
function looksWhole(disk: Listing, { name, compression }: SnapshotName): boolean {
  let file: ReturnType<Listing['open']>;
  try {
    file = disk.open(name, 'read');
  } catch (error) {
    if (isPurged(error)) return false;
    throw error;
  }
  try {
    if (compression !== 'none') return compressionOf(file) === compression;
    return (
      file.size >= SNAPSHOT_BYTES_MIN && Buffer.compare(file.readAt(file.size - END.length, END.length), END) === 0
    );
  } finally {
    file.close();
  }
}

const SNAPSHOT_BYTES_MIN = 10;
/** {@link SECTION_END} as jute writes it. */
const END = Uint8Array.of(0, 0, 0, 1, SECTION_END.charCodeAt(0));
