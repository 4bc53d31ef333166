/** The watch options that exists, getData and getChildren share. */
import type { WatcherType } from 'zookeeper-protocol-ts';
import type { Watcher } from '../session/watch-registry.ts';
import { checkWatcher } from '../zookeeper/arguments.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import type { OperationScope } from './operation-scope.ts';

/** How to read a znode. */
export interface ReadOptions {
  /**
   * Called once: on the next change, or when a new session replaces a lost one (type `None`). The same function given
   * twice for one path and kind of read is called once per event. exists sets the watch also when there is no such
   * znode; getData and getChildren set none when they fail.
   */
  readonly watcher?: Watcher | undefined;
  /** Without a `watcher`, reports the next change as the client's `watched` event. */
  readonly watched?: boolean | undefined;
  /** Aborting rejects with the signal's reason. The watch may have been set. */
  readonly signal?: AbortSignal | undefined;
}

/** Whether the read leaves a watch. */
export const isWatching = ({ watcher, watched = false }: ReadOptions): boolean => watched || watcher !== undefined;

/**
 * Wraps a watcher for the session. The wrapper removes the namespace from paths and updates the view's watcher record,
 * if any.
 */
export function toServerWatcher(scope: OperationScope, watcher: Watcher): Watcher {
  const inNamespace = scope.namespace.toServerWatcher(watcher);
  return scope.watcherRecord?.toRecorded(inNamespace) ?? inNamespace;
}

/**
 * A read in the retry loop, with its watch if it leaves one.
 * @param path the path on the server
 */
export async function readZnode<T>(
  scope: OperationScope,
  { path, type }: { path: string; type: typeof WatcherType.Data | typeof WatcherType.Children },
  { watcher, watched = false, signal }: ReadOptions,
  read: (zk: ZooKeeper, call: { watcher: Watcher | undefined; signal: AbortSignal | undefined }) => Promise<T>,
): Promise<T> {
  checkWatcher(watcher);
  const given = watcher ?? (watched ? scope.defaultWatcher : undefined);
  if (given === undefined) return await scope.retry((zk) => read(zk, { watcher: undefined, signal }), signal);
  const onServer = toServerWatcher(scope, given);
  const result = await scope.retry((zk) => read(zk, { watcher: onServer, signal }), signal);
  scope.watcherRecord?.add({ path, type, watcher: onServer });
  return result;
}
