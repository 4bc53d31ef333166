/**
 * Records the pending one-shot watches of a client view, so that its owner can remove them (Curator's
 * `WatcherRemovalManager`). An abandoned watch uses server memory until it fires, which may be never.
 */
import { EventType, KeeperState, WatcherType } from 'zookeeper-protocol-ts';
import type { WatchedEvent, Watcher } from '../session/watch-registry.ts';

/** One watch, with the server's path and the wrapped watcher that the session received. */
export interface PendingWatch {
  readonly path: string;
  readonly type: typeof WatcherType.Data | typeof WatcherType.Children;
  readonly watcher: Watcher;
}

export class WatcherRecord {
  /** Watcher → its pending watches. */
  readonly #pending = new Map<Watcher, PendingWatch[]>();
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
  add(watch: PendingWatch): void {
    const pending = this.#pending.get(watch.watcher) ?? [];
    if (pending.some(({ path, type }) => path === watch.path && type === watch.type)) return;
    this.#pending.set(watch.watcher, [...pending, watch]);
  }

  /** Returns all recorded watches and clears the record. */
  take(): PendingWatch[] {
    const pending = [...this.#pending.values()].flat();
    this.#pending.clear();
    return pending;
  }

  #forget(watcher: Watcher, event: WatchedEvent): void {
    const pending = (this.#pending.get(watcher) ?? []).filter((watch) => !isUsedUp(watch, event));
    if (pending.length === 0) this.#pending.delete(watcher);
    else this.#pending.set(watcher, pending);
  }
}

/** Whether the event ends the watch. */
function isUsedUp({ path, type }: PendingWatch, event: WatchedEvent): boolean {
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
