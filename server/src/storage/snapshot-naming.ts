/**
 * Snapshots whose names are wrong. Recovery takes a snapshot's zxid from its name, but operators restore a backup by
 * copying it into the folder under any name, often `snapshot.0`. The file's last sections show its true zxid.
 *
 * A name may be lower than that without being wrong: Apache ZooKeeper applies transactions while it writes the file.
 */
import { counterOf, toHex, ZERO_ZXID, type Zxid } from 'zookeeper-protocol-ts';
import { toError } from 'zookeeper-protocol-ts/internal';
import type { Disk, DiskFile } from '../ports.ts';
import { CONFIG_PATH } from '../tree/data-tree.ts';
import { logsInOrder } from './log-replay.ts';
import {
  compressionOf,
  type Gzip,
  isUnfinishedSnapshotName,
  SNAPSHOT_MAGIC,
  type SnapshotName,
  snapshotName,
  snapshotsIn,
} from './snapshot-format.ts';
import { readSnapshot, type Snapshot } from './snapshot-reader.ts';

interface Folders {
  readonly logDisk: Disk;
  readonly snapshotDisk: Disk;
  readonly gzip?: Gzip | undefined;
}

/** A snapshot that was read without trust in its name. */
export interface NamedSnapshot extends Pick<Snapshot, 'tree' | 'sessions' | 'digest'> {
  /** The name that the file must get. Replay starts after its zxid. */
  readonly proper: SnapshotName;
  /** The zxid of its contents, if the name is higher. It lacks the logged transactions in between. */
  readonly endsAt: Zxid | undefined;
  /** For the log, if the server starts from it. */
  readonly warning: string | undefined;
  /** For the error, if the server can't. */
  readonly advice: string | undefined;
}

/** @throws StorageError SNAPSHOT_UNREADABLE */
export function readNamedSnapshot(candidate: SnapshotName, folders: Folders): NamedSnapshot {
  const { name, zxid: named } = candidate;
  const { compression, ...snapshot } = readByContents(name, folders);
  const { tree, sessions, digest } = snapshot;
  const shown = zxidShownBy(snapshot, named);
  const isOnItsOwn =
    logsInOrder(folders.logDisk.list()).length === 0 && snapshotsIn(folders.snapshotDisk.list())[0]?.name === name;
  // The digest proves that the file holds no part of a transaction.
  const isExact = digest?.zxid !== shown || digest?.digest === tree.digest;
  const zxid = shown !== undefined && shown > named && isOnItsOwn && isExact ? shown : named;
  const isRight = zxid === named && compression === candidate.compression;
  const proper = isRight ? candidate : { name: snapshotName(zxid, compression), zxid, compression };
  const found = { tree, sessions, proper, digest: digest && digest.zxid >= zxid ? digest : undefined };
  const plain = { ...found, endsAt: undefined, warning: undefined, advice: undefined };
  if (shown === undefined) return { ...plain, warning: isOnItsOwn ? lowNameWarning(candidate, snapshot) : undefined };

  const holds = `${name} holds the data of zxid ${toHex(shown)}`;
  const alone = `To restore it as a backup, ${restoreAdvice(folders)}`;
  if (shown < named) {
    // Apache ZooKeeper names a snapshot by the start of an epoch, which no transaction has.
    const isUsual = snapshot.lastZxid === undefined && counterOf(named) === 0;
    const warning = isUsual ? undefined : `${holds}, and counts as zxid ${toHex(named)} because of its name`;
    return { ...plain, endsAt: shown, warning, advice: isUsual ? undefined : alone };
  }
  if (shown === zxid) return plain;
  if (!isExact && isOnItsOwn) {
    const ways = `use the AdminServer's restore, or rename it to ${snapshotName(shown, compression)} and set digest.enabled=false`;
    return {
      ...plain,
      advice: `It was written while the data changed. To restore it as a backup all the same, ${ways}`,
    };
  }
  const warning = named === ZERO_ZXID ? `${holds}, and the logs were applied to it. ${alone}` : undefined;
  return { ...plain, warning, advice: `${holds}. ${alone}` };
}

/** Warnings of files that look like a backup, and that recovery is about to pass over. */
export function passedOverBackups(folders: Folders): string[] {
  const names = folders.snapshotDisk.list();
  const [newest, ...older] = snapshotsIn(names);
  const isEmpty = newest === undefined && logsInOrder(folders.logDisk.list()).length === 0;
  const warningOf = (name: string): string | undefined => {
    if (isEmpty) {
      const advice = 'stop the server, and run "zkserver recover --from" with it';
      if (!withFile(folders.snapshotDisk, name, looksLikeSnapshot)) return undefined;
      return `${name} looks like a snapshot, but has no snapshot's name: the server starts without data. To restore it, ${advice}`;
    }
    const shown = zxidShownBy(readByContents(name, folders)) ?? ZERO_ZXID;
    if (shown === ZERO_ZXID) return undefined;
    const what = `${name} holds the data of zxid ${toHex(shown)}, but ${newest?.name} comes first`;
    return `${what}. To restore it as a backup, stop the server and ${restoreAdvice(folders)}`;
  };
  const suspects = isEmpty
    ? names.filter((name) => !isUnfinishedSnapshotName(name))
    : older.filter(({ zxid }) => zxid === ZERO_ZXID).map(({ name }) => name);
  return suspects.flatMap((name) => {
    try {
      return warningOf(name) ?? [];
    } catch (error) {
      // The server does not need this file.
      return `${name} could not be checked: ${toError(error).message}`;
    }
  });
}

const restoreAdvice = ({ logDisk, snapshotDisk }: Folders): string =>
  `move all other files out of ${[...new Set([snapshotDisk.name, logDisk.name])].join(' and ')}`;

/** The digest's zxid is that of the tree. The last zxid is written later, and may be that of a new epoch. */
function zxidShownBy({ digest, lastZxid }: Pick<Snapshot, 'digest' | 'lastZxid'>, named = ZERO_ZXID): Zxid | undefined {
  return digest === undefined || (digest.zxid < named && lastZxid !== undefined) ? lastZxid : digest.zxid;
}

/** A file of ZooKeeper 3.5 has no last sections. Only its znodes hint at its zxid. */
function lowNameWarning({ name, zxid }: SnapshotName, { tree }: Pick<Snapshot, 'tree'>): string | undefined {
  if (zxid !== ZERO_ZXID) return undefined;
  // A member shows the version of its list there, without a transaction.
  const config = tree.find(CONFIG_PATH);
  let last = zxid;
  for (const node of tree.znodes()) {
    if (node === config) continue;
    for (const each of [tree.mzxid(node), tree.pzxid(node)]) if (each > last) last = each;
  }
  if (last === zxid) return undefined;
  const what = `${name} has znodes up to zxid ${toHex(last)}, and new zxids will be lower`;
  return `${what}. To prevent that, restore it again under the name ${snapshotName(last)}`;
}

function readByContents(name: string, { snapshotDisk, gzip }: Folders): Snapshot & Pick<SnapshotName, 'compression'> {
  return withFile(snapshotDisk, name, (file) => {
    const compression = compressionOf(file);
    return { ...readSnapshot(file, { name, zxid: ZERO_ZXID, compression }, gzip), compression };
  });
}

const looksLikeSnapshot = (file: DiskFile): boolean =>
  compressionOf(file) !== 'none' || (file.size >= 4 && Buffer.from(file.readAt(0, 4)).readInt32BE() === SNAPSHOT_MAGIC);

function withFile<T>(disk: Disk, name: string, use: (file: DiskFile) => T): T {
  const file = disk.open(name, 'read');
  try {
    return use(file);
  } finally {
    file.close();
  }
}
