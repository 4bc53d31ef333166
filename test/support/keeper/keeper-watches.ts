/**
 * The watches of one connection, as far as they decide the paths of its notifications. On ClickHouse Keeper a recursive
 * watch reports its own path, whichever znode below it has changed (ClickHouse/ClickHouse#115475).
 */
import { AddWatchMode, EventType, type WatcherEvent, WatcherType } from 'zookeeper-protocol-ts';
import { isAtOrBelow } from './keeper-tree.ts';

export class KeeperWatches {
  readonly #oneShot = new Set<string>();
  readonly #persistent = new Set<string>();
  readonly #recursive = new Set<string>();

  addOneShot(path: string): void {
    this.#oneShot.add(path);
  }

  add(path: string, mode: number): void {
    (mode === AddWatchMode.PERSISTENT_RECURSIVE ? this.#recursive : this.#persistent).add(path);
  }

  remove(path: string, type: number): void {
    if (type === WatcherType.Any || type === WatcherType.Persistent) this.#persistent.delete(path);
    if (type === WatcherType.Any || type === WatcherType.PersistentRecursive) this.#recursive.delete(path);
  }

  /** Our server sends one notification for all watches of a connection. @returns the paths of those that Keeper sends */
  pathsFor({ type, path }: WatcherEvent): string[] {
    if (type === EventType.NodeChildrenChanged) return [path];
    const roots = [...this.#recursive].filter((root) => isAtOrBelow(path, root));
    const isWatchedItself = this.#oneShot.delete(path) || this.#persistent.has(path) || roots.length === 0;
    return isWatchedItself ? [path, ...roots] : roots;
  }
}
