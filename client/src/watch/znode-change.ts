/**
 * The changes that watch streams emit. Each has an old value, a new value, and a flag for possibly missed changes
 * between them. The old value is the new value of the previous change of the same path.
 */

import type { Stat } from 'zookeeper-protocol-ts';
import { counterAfter } from '../zookeeper/counters.ts';
import type { Znode } from './znode.ts';

interface ChangeBase {
  readonly path: string;
  /**
   * False guarantees that only this change happened between the old and the new value. True if the stats show more
   * changes, or if more are possible: after an outage, or on a server without persistent watches.
   */
  readonly gap: boolean;
}

/**
 * A change of one znode:
 * - `current`: the initial state of the stream's znode, or of a path in the first read of a tree;
 * - `created`, `changed` (its data was written), `deleted`;
 * - `recreated`: the znode was deleted and created again between two reads;
 * - `missed`: there was no znode, and there is none; it may have come and gone.
 *
 * The `oldNode` of a change is always the `node` of the previous change of that path. `gap: false` promises that only
 * this change happened between the two. On ZooKeeper 3.5 and ClickHouse Keeper, every creation and deletion has a gap.
 *
 * `JSON.stringify` accepts every change. It writes UTF-8 data as text, other data as base64, and zxids and session ids
 * as decimal strings. Tests can build the znodes with `Znode.of`.
 */
export type ZnodeChange =
  | (ChangeBase & { readonly kind: 'current'; readonly node: Znode; readonly oldNode: undefined })
  | (ChangeBase & { readonly kind: 'current'; readonly node: undefined; readonly oldNode: undefined })
  | (ChangeBase & { readonly kind: 'created'; readonly node: Znode; readonly oldNode: undefined })
  | (ChangeBase & { readonly kind: 'changed' | 'recreated'; readonly node: Znode; readonly oldNode: Znode })
  | (ChangeBase & { readonly kind: 'deleted'; readonly node: undefined; readonly oldNode: Znode })
  | (ChangeBase & { readonly kind: 'missed'; readonly node: undefined; readonly oldNode: undefined });

/**
 * The whole tree has been read and reported, for the first time, or again after an outage. `path` is that of the root.
 * With `gap`, znodes below it may have come and gone unseen since the last `synced`, without a change of their own.
 *
 * It waits for a round trip in which nobody writes, but only 32 of them. So beside a writer that hardly pauses, the tree
 * may show half a transaction at `synced`. The other half follows.
 */
export type TreeSynced = ChangeBase & { readonly kind: 'synced' };

/** A change of one znode in a tree. Parents come before their children on creation, and after them on deletion. */
export type TreeChange = ZnodeChange | TreeSynced;

/**
 * A change in the existence of a znode. A znode that was deleted and created again is reported once, with both stats.
 */
export interface ExistenceChange extends ChangeBase {
  readonly exists: boolean;
  readonly stat: Stat | undefined;
  readonly oldStat: Stat | undefined;
}

/** The children of a znode, when the list changed. All names are sorted. */
export interface ChildrenChange extends ChangeBase {
  /** Empty also if there is no such znode. */
  readonly children: readonly string[];
  readonly oldChildren: readonly string[];
  /** Holds all children in the first change, and after the znode itself was recreated. */
  readonly added: readonly string[];
  /** If a child was recreated, or came and went, `removed` and `added` are both empty and `gap` is true. */
  readonly removed: readonly string[];
  /** The `Stat` of the parent znode. */
  readonly stat: Stat | undefined;
  readonly oldStat: Stat | undefined;
}

/** The change of one path from one state to another. */
export function toZnodeChange(step: {
  readonly path: string;
  readonly old: Znode | undefined;
  readonly now: Znode | undefined;
  readonly isFirst: boolean;
  readonly gap: boolean;
}): ZnodeChange {
  const { path, old, now, isFirst, gap } = step;
  if (isFirst) {
    // Both are alike, but each has its own type.
    return now === undefined
      ? { kind: 'current', path, oldNode: undefined, gap, node: now }
      : { kind: 'current', path, oldNode: undefined, gap, node: now };
  }
  if (old === undefined) {
    return now === undefined
      ? { kind: 'missed', path, node: now, oldNode: old, gap }
      : { kind: 'created', path, node: now, oldNode: old, gap };
  }
  if (now === undefined) return { kind: 'deleted', path, node: now, oldNode: old, gap };
  const kind = isSameZnode(old.stat, now.stat) ? 'changed' : 'recreated';
  return { kind, path, node: now, oldNode: old, gap };
}

/**
 * Whether both stats belong to the same znode, and not to a recreated one. Servers with lost or replaced data reuse
 * zxids, so the creation time is compared too.
 */
export const isSameZnode = (old: Stat, now: Stat): boolean => old.czxid === now.czxid && old.ctime === now.ctime;

/** Whether the data was written, or the znode was recreated. */
export const isOtherData = (old: Stat, now: Stat): boolean =>
  !isSameZnode(old, now) || old.mzxid !== now.mzxid || old.mtime !== now.mtime;

/** Whether `now` follows `old` by exactly one write. Versions wrap. */
export const isNextData = (old: Stat, now: Stat): boolean =>
  isSameZnode(old, now) && counterAfter(old.version) === now.version;
