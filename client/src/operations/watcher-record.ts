/**
 * Records the pending one-shot watches of a client view, so that its owner can remove them (Curator's
 * `WatcherRemovalManager`). An abandoned watch uses server memory until it fires, which may be never.
 */
import { EventType, KeeperState, WatcherType } from 'zookeeper-protocol-ts';
import { getOrCreate } from '../collections/get-or-create.ts';
import type { WatchedEvent, Watcher } from '../session/watch-registry.ts';

/** One watch, with the server's path and the wrapped watcher that the session received. */
export interface PendingWatch {
  readonly path: string;
  readonly type: typeof WatcherType.Data | typeof WatcherType.Children;
  readonly watcher: Watcher;
}

export class WatcherRecord {
  /** Watcher → its pending watches, by {@link watchKeyOf}. One watcher may have thousands. */
  readonly #pending = new Map<Watcher, Map<string, PendingWatch>>();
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
    getOrCreate(this.#pending, watch.watcher, () => new Map()).set(watchKeyOf(watch.type, watch.path), watch);
  }

  /** Returns all recorded watches and clears the record. */
  take(): PendingWatch[] {
    const pending = [...this.#pending.values()].flatMap((watches) => [...watches.values()]);
    this.#pending.clear();
    return pending;
  }

  #forget(watcher: Watcher, event: WatchedEvent): void {
    const pending = this.#pending.get(watcher);
    if (pending === undefined) return;
    if (endsSession(event)) pending.clear();
    else for (const type of typesUsedUpBy(event)) pending.delete(watchKeyOf(type, event.path));
    if (pending.size === 0) this.#pending.delete(watcher);
  }
}

const watchKeyOf = (type: PendingWatch['type'], path: WatchedEvent['path']): string => `${type} ${path}`;

const endsSession = ({ type, state }: WatchedEvent): boolean =>
  type === EventType.None &&
  (state === KeeperState.Expired || state === KeeperState.Closed || state === KeeperState.AuthFailed);

/** The watches that the event ends at its path. */
function typesUsedUpBy({ type }: WatchedEvent): PendingWatch['type'][] {
  switch (type) {
    // With a path, `None` says that a new session has lost the watch.
    case EventType.None:
    case EventType.NodeDeleted:
      return [WatcherType.Data, WatcherType.Children];
    case EventType.NodeChildrenChanged:
    case EventType.ChildWatchRemoved:
      return [WatcherType.Children];
    default:
      return [WatcherType.Data];
  }
}
