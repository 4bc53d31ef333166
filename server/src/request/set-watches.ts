import {
  AddWatchMode,
  ErrorCode,
  EventType,
  type SetWatches2Request,
  type SetWatchesRequest,
} from 'zookeeper-protocol-ts';
import type { DataTree } from '../tree/data-tree.ts';
import type { Principal } from '../tree/permissions.ts';
import { mayRead } from '../tree/read-access.ts';
import type { WatchTable } from '../watch/watch-table.ts';
import { WATCH_REFUSED } from './change-watches.ts';

/**
 * Restores the watches of a reconnected client. A watch fires now if its znode changed after the client's last zxid.
 * The others are set again (Apache ZooKeeper's `DataTree.setWatches`). Persistent watches are not caught up.
 *
 * As with other events, the client gets none for a znode that it may not read. Otherwise it could probe which znodes
 * exist.
 *
 * A one-shot watch that exceeds a memory limit fires now, so that its owner reads again and gets the error. Java's
 * client ignores the reply to this request, and would otherwise wait for ever.
 * @returns an error if a persistent watch exceeds a limit; all watches that fit are set
 */
export function setWatches<W extends Principal>(
  { relativeZxid, dataWatches, existWatches, childWatches, ...persistent }: SetWatchesRequest | SetWatches2Request,
  tree: DataTree,
  watches: WatchTable<W>,
  watcher: W,
  notify: (watcher: W, type: EventType, path: string) => void,
): ErrorCode {
  for (const path of dataWatches) {
    const node = tree.find(path);
    const isDue = node === undefined || (tree.mzxid(node) > relativeZxid && mayRead(tree, node, watcher));
    if (!isDue && watches.addData(path, watcher)) continue;
    notify(watcher, node === undefined ? EventType.NodeDeleted : EventType.NodeDataChanged, path);
  }
  for (const path of existWatches) {
    const node = tree.find(path);
    const isDue = node !== undefined && mayRead(tree, node, watcher);
    if (!isDue && watches.addData(path, watcher)) continue;
    notify(watcher, isDue ? EventType.NodeCreated : EventType.NodeDeleted, path);
  }
  for (const path of childWatches) {
    const node = tree.find(path);
    const isDue = node === undefined || (tree.pzxid(node) > relativeZxid && mayRead(tree, node, watcher));
    if (!isDue && watches.addChild(path, watcher)) continue;
    notify(watcher, node === undefined ? EventType.NodeDeleted : EventType.NodeChildrenChanged, path);
  }
  if (!('persistentWatches' in persistent)) return ErrorCode.OK;
  const { PERSISTENT, PERSISTENT_RECURSIVE } = AddWatchMode;
  const added = [
    ...persistent.persistentWatches.map((path) => watches.addPersistent(path, PERSISTENT, watcher)),
    ...persistent.persistentRecursiveWatches.map((path) => watches.addPersistent(path, PERSISTENT_RECURSIVE, watcher)),
  ];
  return added.includes(false) ? WATCH_REFUSED : ErrorCode.OK;
}
