/**
 * Who is called when, in one session, in the order of what the server sent.
 *
 * What must always hold:
 * - A one-shot watcher is called once: with the event of its znode or, where its session was lost, when the next one is connected. A program
 *   that reads again in each call, and leaves the next watch with that, has one watch at any time, whatever happens to the connection.
 * - A persistent watcher hears of every change of the connection as well (type `None`): it has to know when it may have missed something.
 */
import { EventType, KeeperState, type WatcherEvent, WatcherType } from 'zookeeper-protocol-ts';
import { callListener, type Hearing } from '../event-source.ts';
import type { Chroot } from './chroot.ts';
import type { Deliveries } from './deliveries.ts';
import type { RemovedWatches, WatchedEvent, Watcher, WatchRegistry } from './watch-registry.ts';

interface WatcherCallsOptions {
  readonly watches: WatchRegistry;
  readonly chroot: Chroot;
  readonly deliveries: Deliveries;
  readonly hearing: Hearing;
  /** One-shot watchers hear of the connection as well, and are gone with their session. */
  readonly connectionEvents: boolean;
}

export class WatcherCalls {
  readonly #options: WatcherCallsOptions;

  constructor(options: WatcherCallsOptions) {
    this.#options = options;
  }

  /**
   * A change of the connection or the session.
   * @param tellOthers listeners who hear of it before the watchers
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
  onEvent(event: WatcherEvent): void {
    const type = event.type as EventType;
    this.#callWatching(type, event.path);
    const parent = this.#options.watches.unspokenChildrenChange(type, event.path);
    if (parent !== undefined) this.#callWatching(EventType.NodeChildrenChanged, parent);
  }

  /** Watches of a path were taken away. */
  onRemoved(removed: RemovedWatches['removed'], { path, state }: { path: string; state: KeeperState }): void {
    for (const { type, watchers } of removed) {
      this.#options.deliveries.add('event', () => this.#call(watchers, { type, state, path }));
    }
  }

  /** The server doesn't offer persistent watches. Whoever can do without them hears of it. */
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

  #callWatching(type: EventType, serverPath: string): void {
    const watchers = this.#options.watches.take(type, serverPath);
    if (watchers.length === 0) return;
    const watched = { type, state: KeeperState.SyncConnected, path: this.#toClient(serverPath) };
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
