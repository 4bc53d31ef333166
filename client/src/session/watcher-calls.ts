/**
 * Calls the watchers of one session, in the order of the server's messages.
 *
 * What must always hold:
 * - A one-shot watcher is called once: with the event of its znode or, where its session was lost, when the next one is
 *   connected. A program that sets the next watch in each call always has one watch, whatever happens to the
 *   connection.
 * - A persistent watcher receives every change of the connection as well (type `None`): it has to know when it may have
 *   missed something.
 */
import { EventType, KeeperState, type WatcherEvent, WatcherType } from 'zookeeper-protocol-ts';
import { callListener, type Hearing } from '../events/event-source.ts';
import type { Chroot } from './chroot.ts';
import type { Deliveries } from './deliveries.ts';
import type { RemovedWatches, WatchedEvent, Watcher, WatchRegistry } from './watch-registry.ts';

interface WatcherCallsOptions {
  readonly watches: WatchRegistry;
  readonly chroot: Chroot;
  readonly deliveries: Deliveries;
  readonly hearing: Hearing;
  /** Whether one-shot watchers also receive connection events. They then end with their session. */
  readonly connectionEvents: boolean;
}

/** What our server appends to the event of a small write, for a persistent watch: the encoded reply to `getData`. */
export const eventValues = new WeakMap<WatchedEvent, Buffer>();

export class WatcherCalls {
  readonly #options: WatcherCallsOptions;

  constructor(options: WatcherCallsOptions) {
    this.#options = options;
  }

  /**
   * A change of the connection or the session.
   * @param tellOthers notifies the listeners that come before the watchers
   */
  onState(state: KeeperState, tellOthers: () => void): void {
    const { watches, deliveries, connectionEvents } = this.#options;
    const watchers = connectionEvents ? watches.all() : watches.persistent();
    if (isLast(state)) {
      // The next session takes the one-shot watches over. After `close` there is none.
      if (connectionEvents || state === KeeperState.Closed) watches.clear();
      else watches.clearPersistent();
    }
    const lost = isConnected(state) ? watches.takeLost() : [];
    deliveries.add('event', () => {
      tellOthers();
      this.#call(watchers, { type: EventType.None, state, path: '' });
      for (const { path, watcher } of lost)
        this.#call([watcher], { type: EventType.None, state, path: this.#toClient(path) });
    });
  }

  /** An event of a type that this version doesn't know finds no watch. */
  onEvent(event: WatcherEvent, value?: Buffer): void {
    const type = event.type as EventType;
    this.#callWatching(type, event.path, value);
    const parent = this.#options.watches.unspokenChildrenChange(type, event.path);
    if (parent !== undefined) this.#callWatching(EventType.NodeChildrenChanged, parent);
  }

  /** Notifies the watchers of removed watches. */
  onRemoved(removed: RemovedWatches['removed'], { path, state }: { path: string; state: KeeperState }): void {
    for (const { type, watchers } of removed) {
      this.#options.deliveries.add('event', () => this.#call(watchers, { type, state, path }));
    }
  }

  /**
   * Removes the persistent watches, which the server does not support. Notifies their watchers so that they can fall
   * back.
   */
  dropPersistent(): void {
    for (const [serverPath, watchers] of this.#options.watches.removePersistent()) {
      const removed = [{ type: EventType.PersistentWatchRemoved, watchers }];
      this.onRemoved(removed, { state: KeeperState.SyncConnected, path: this.#toClient(serverPath) });
    }
  }

  /** The server has no room for watches on this path: removes them, and notifies their watchers. */
  dropAt(serverPath: string): void {
    const { removed } = this.#options.watches.remove(serverPath, WatcherType.Any);
    this.onRemoved(removed, { state: KeeperState.SyncConnected, path: this.#toClient(serverPath) });
  }

  #callWatching(type: EventType, serverPath: string, value?: Buffer): void {
    const watchers = this.#options.watches.take(type, serverPath);
    if (watchers.length === 0) return;
    const watched = { type, state: KeeperState.SyncConnected, path: this.#toClient(serverPath) };
    if (value !== undefined) eventValues.set(watched, value);
    this.#options.deliveries.add('event', () => this.#call(watchers, watched));
  }

  #call(watchers: readonly Watcher[], event: WatchedEvent): void {
    for (const watcher of watchers) callListener(this.#options.hearing, watcher, event);
  }

  #toClient(serverPath: string): string {
    return this.#options.chroot.toClient(serverPath);
  }
}

const isConnected = (state: KeeperState): boolean =>
  state === KeeperState.SyncConnected || state === KeeperState.ConnectedReadOnly;

const isLast = (state: KeeperState): boolean =>
  state === KeeperState.Expired || state === KeeperState.Closed || state === KeeperState.AuthFailed;
