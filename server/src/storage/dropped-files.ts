/**
 * Keeps the transactions that a leader makes this server drop. Most were never committed. But if the other members were
 * rolled back, they are the last copy of confirmed writes, and no server can tell which it is.
 *
 *     dropped-<number>-log.<zxid>          the number rises with each change of the history
 *     dropped-<number>-snapshot.<zxid>     only if a leader's snapshot has replaced the history
 */
import type { Disk } from '../ports.ts';
import type { Listings } from './background.ts';
import type { Obsolete } from './retention.ts';
import type { Step } from './steps.ts';

/** An election drops a few transactions, and a snapshot drops a whole tree. */
const KEPT = { changes: 32, trees: 2 };

const NAME = /^dropped-(\d{1,15})-(snapshot\.)?/;

interface DroppedFile {
  readonly disk: Disk;
  readonly name: string;
  readonly change: number;
  readonly isTree: boolean;
}

/** Logs and snapshots may share a folder. */
const distinct = (disks: readonly Disk[]): Disk[] => [...new Map(disks.map((disk) => [disk.name, disk])).values()];

/** The newest first. */
export const droppedFilesIn = (disks: readonly Disk[]): DroppedFile[] =>
  distinct(disks)
    .flatMap((disk) => disk.list().map((name) => ({ disk, name, match: NAME.exec(name) })))
    .flatMap(({ match, ...file }) => (match ? [{ ...file, change: Number(match[1]), isTree: Boolean(match[2]) }] : []))
    .sort((a, b) => b.change - a.change);

/** The oldest change that keeps a whole tree. The others take next to no room. */
export function oldestDroppedTree({ logDisk, snapshotDisk }: Listings): Obsolete {
  const trees = snapshotDisk.list().filter((name) => NAME.exec(name)?.[2]);
  const oldest = trees.reduce((least, name) => Math.min(least, changeOf(name)), Number.POSITIVE_INFINITY);
  const isOldest = (name: string): boolean => changeOf(name) === oldest;
  return {
    snapshots: trees.filter(isOldest),
    logs: logDisk.list().filter((name) => isOldest(name) && !trees.includes(name)),
  };
}

const changeOf = (name: string): number => Number(NAME.exec(name)?.[1]);

export interface Dropping {
  /** Of the names of its files. */
  readonly prefix: string;
  /** Remove what this change makes too many. */
  readonly steps: readonly Step[];
  readonly notice: string;
}

/** @throws when a folder can't be read */
export function planDropping(disks: readonly Disk[], { hasTree }: { readonly hasTree: boolean }): Dropping {
  const files = droppedFilesIn(disks);
  const change = (files[0]?.change ?? 0) + 1;
  const oldTrees = files.filter(({ isTree }) => isTree).slice(KEPT.trees - Number(hasTree));
  const isOld = (file: DroppedFile): boolean =>
    file.change <= change - KEPT.changes || oldTrees.some((tree) => tree.change === file.change);
  const prefix = `dropped-${change}-`;
  return {
    prefix,
    steps: files.filter(isOld).map((file) => (next) => file.disk.remove(file.name, next)),
    notice: `it is kept for a while as ${distinct(disks)
      .map(({ name }) => `${name}/${prefix}*`)
      .join(' and ')}`,
  };
}
