/**
 * A watch that survives lost connections and sessions (Curator's `PersistentWatcher`). It delivers events without data.
 * To receive the data too, use `client.watch` or a cache.
 *
 * What must always hold:
 * - The server does not replay events from an outage. So the watcher emits `reset` each time it sets the watch,
 *   including the first. The listener must then read the current state.
 * - No event comes after `close()`; no listener and no watch is left (CURATOR-729, 1292). Paths are the client's
 *   (CURATOR-1259).
 */

import { type CuratorFramework, EventType, hasCode, type WatchedEvent } from 'zookeeper-client-ts';
import {
  checkOptions,
  type EventName,
  inBackground,
  internalsOf,
  isWriteMark,
  Listenable,
  type ListenerOf,
  optionNames,
  removable,
  shareClasses,
} from 'zookeeper-client-ts/internal';
import { type CallLimit, LimitedCalls } from '../call/limited-call.ts';
import { checkRecipe } from '../call/recipe-arguments.ts';
import { type ErrorEvents, RecipeEvents } from '../lifecycle/error-events.ts';
import { ExpectedStart } from '../lifecycle/forgotten-start.ts';
import { type RecipeState, RecipeStateError } from '../lifecycle/recipe-state.ts';
import { doneUnlessOffline } from '../waiting/closing.ts';
import { type Next, RecipeLoop, SLEEP } from '../waiting/recipe-loop.ts';

/** How to watch. */
export interface PersistentWatcherOptions {
  /**
   * Watches the znode and its descendants for creation, deletion and writes. By default it watches only the znode and
   * its list of children (`NodeChildrenChanged`).
   */
  readonly recursive?: boolean | undefined;
}

const OPTIONS = optionNames<keyof PersistentWatcherOptions>({ recursive: 'flag' });

/** Event name → the arguments of its listeners. */
export interface PersistentWatcherEvents extends ErrorEvents {
  readonly event: readonly [event: WatchedEvent];
  readonly reset: readonly [];
}

/** The event types that describe znode changes. The others concern the connection or removed watches. */
const changeTypes: ReadonlySet<EventType> = new Set([
  EventType.NodeCreated,
  EventType.NodeDeleted,
  EventType.NodeDataChanged,
  EventType.NodeChildrenChanged,
]);

/**
 * Keeps a watch across connections and sessions. After each `reset`, it delivers every event until the connection is
 * lost. Events during an outage are missed, so read the current state on each `reset`.
 *
 * ```ts
 * await using watcher = new PersistentWatcher(client, '/apps', { recursive: true });
 * watcher.on('reset', () => readEverything());
 * watcher.on('event', ({ type, path }) => readAgain(path));
 * watcher.start();
 * ```
 */
export class PersistentWatcher extends Listenable<PersistentWatcherEvents> implements AsyncDisposable {
  readonly path: string;
  readonly recursive: boolean;
  readonly #client: CuratorFramework;
  readonly #events: RecipeEvents<PersistentWatcherEvents>;
  readonly #loop: RecipeLoop;
  readonly #closing = new AbortController();
  readonly #start: ExpectedStart;
  #state: RecipeState = 'LATENT';
  /** The client's `stateChanges` when the watch was requested. After any other state it must be set again. */
  #setAt: number | undefined;
  #running: Promise<void> | undefined;
  #closed: Promise<void> | undefined;

  constructor(client: CuratorFramework, path: string, options: PersistentWatcherOptions = {}) {
    super();
    checkRecipe(client, path);
    checkOptions('new PersistentWatcher(client, path, options)', options, OPTIONS);
    const { recursive = false } = options;
    this.#events = new RecipeEvents(client, { recipe: 'PersistentWatcher', path }, ['event', 'reset']);
    this.#client = client;
    this.path = path;
    this.recursive = recursive;
    this.#loop = new RecipeLoop(client, path);
    this.#start = new ExpectedStart(client.clock, this, 'PersistentWatcher', (error) => this.#events.report(error));
  }

  get state(): RecipeState {
    return this.#state;
  }

  /**
   * `event`: the znode changed, or with `recursive` a descendant. `reset`: the watch is set, and earlier changes may
   * have been missed. `error`: the server refused the watch; the watcher retries when the connection changes. A server
   * without persistent watches (ZooKeeper 3.5, ClickHouse Keeper) closes the watcher. Returns a function that removes the listener.
   */
  on<Name extends PropertyKey>(
    name: EventName<PersistentWatcherEvents, Name>,
    listener: ListenerOf<PersistentWatcherEvents, Name>,
  ): () => void {
    const stop = this.#events.on(name, listener);
    if (name !== 'error') this.#start.expect();
    return removable(this, name, listener, stop);
  }

  /**
   * Returns at once, and sets the watch as soon as the client is connected.
   * @throws RecipeStateError if it was started or closed before
   */
  start(): this {
    if (this.#state !== 'LATENT') throw new RecipeStateError(`the watcher of ${this.path} can't be started again`);
    this.#state = 'STARTED';
    this.#start.cancel();
    this.#running = inBackground(() => this.#run());
    return this;
  }

  /** Stops the watcher and removes its watch. Waits for that only while connected. May be called again. */
  close(options?: CallLimit): Promise<void> {
    this.#closed ??= this.#close();
    return new LimitedCalls(this.#client, this.path).close(options, this.#closed);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    this.#state = 'CLOSED';
    this.#start.cancel();
    this.#closing.abort();
    await doneUnlessOffline(this.#client, this.#running);
  }

  /** Never rejects. */
  async #run(): Promise<void> {
    const { signal } = this.#closing;
    const onRefusal = (error: unknown): void => {
      // A server without addWatch also closes the connection, and would do so at each retry.
      if (hasCode(error, 'UNIMPLEMENTED')) throw error;
      this.#report(error);
    };
    try {
      await this.#loop.run(() => this.#set(), { signal, needs: 'server', onRefusal, afterRefusal: SLEEP });
    } catch (error) {
      this.#state = 'CLOSED';
      if (error !== signal.reason) this.#report(error);
      else await this.#remove().catch(this.#report);
    }
  }

  async #set(): Promise<Next<never>> {
    const { stateChanges } = internalsOf(this.#client);
    if (this.#setAt === stateChanges) return SLEEP;
    this.#setAt = stateChanges;
    try {
      // Closing does not abort this request, because that could leave a watch behind.
      await this.#client.addWatch(this.path, this.#onEvent, { recursive: this.recursive });
    } catch (error) {
      this.#setAt = undefined;
      throw error;
    }
    if (this.#setAt === internalsOf(this.#client).stateChanges) this.#emit('reset');
    return SLEEP;
  }

  async #remove(): Promise<void> {
    if (this.#client.lifecycle !== 'STARTED') return;
    await this.#client.removeWatches(this.path, { watcher: this.#onEvent, quietly: true });
  }

  readonly #report = (error: unknown): void => this.#events.report(error);

  readonly #onEvent = (event: WatchedEvent): void => {
    if (changeTypes.has(event.type)) return isWriteMark(event.path) ? undefined : this.#emit('event', event);
    if (event.type === EventType.None) return;
    // Somebody has removed all watches of the path.
    this.#setAt = undefined;
    this.#loop.wake();
  };

  #emit<Name extends keyof PersistentWatcherEvents>(name: Name, ...args: PersistentWatcherEvents[Name]): void {
    if (this.#state === 'STARTED') this.#events.emit(name, ...args);
  }
}

shareClasses({ PersistentWatcher });
