/**
 * Records the pending one-shot watches of a client view, so that its owner can remove them (Curator's
 * `WatcherRemovalManager`). An abandoned watch uses server memory until it fires, which may be never.
 */
import { EventType, KeeperState, WatcherType } from 'zookeeper-protocol-ts';
import type { WatchedEvent, Watcher } from '../session/watch-registry.ts';

/** One watch, with the server's path and the wrapped watcher that the session received. */
export interface LeftWatch {
  readonly path: string;
  readonly type: typeof WatcherType.Data | typeof WatcherType.Children;
  readonly watcher: Watcher;
}

export class WatcherRecord {
  /** Watcher → its pending watches. */
  readonly #left = new Map<Watcher, LeftWatch[]>();
  readonly #recorded = new WeakMap<Watcher, Watcher>();

  /**
   * Wraps a watcher so that its events update this record. Returns the same wrapper each time, so that duplicate
   * watches merge.
   */
  toRecorded(watcher: Watcher): Watcher {
    const known = this.#recorded.get(watcher);
    if (known !== undefined) return known;
    const recorded: Watcher = (event) => {
      this.#forget(recorded, event);
      return watcher(event);
    };
    this.#recorded.set(watcher, recorded);
    return recorded;
  }

  /** To be called when the server has the watch, before its event can come. */
  add(watch: LeftWatch): void {
    const left = this.#left.get(watch.watcher) ?? [];
    if (left.some(({ path, type }) => path === watch.path && type === watch.type)) return;
    this.#left.set(watch.watcher, [...left, watch]);
  }

  /** Returns all recorded watches and clears the record. */
  take(): LeftWatch[] {
    const left = [...this.#left.values()].flat();
    this.#left.clear();
    return left;
  }

  #forget(watcher: Watcher, event: WatchedEvent): void {
    const left = (this.#left.get(watcher) ?? []).filter((watch) => !isUsedUp(watch, event));
    if (left.length === 0) this.#left.delete(watcher);
    else this.#left.set(watcher, left);
  }
}

/** Whether the event ends the watch. */
function isUsedUp({ path, type }: LeftWatch, event: WatchedEvent): boolean {
  switch (event.type) {
    case EventType.None:
      // Either a new session reports the watch as lost, or the session has ended.
      return (
        event.path === path ||
        event.state === KeeperState.Expired ||
        event.state === KeeperState.Closed ||
        event.state === KeeperState.AuthFailed
      );
    case EventType.NodeDeleted:
      return path === event.path;
    case EventType.NodeChildrenChanged:
    case EventType.ChildWatchRemoved:
      return path === event.path && type === WatcherType.Children;
    default:
      return path === event.path && type === WatcherType.Data;
  }
}
