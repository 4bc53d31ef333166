/**
 * The one-shot watches of one wait. It knows which of them are still set, and removes those when the wait is over.
 *
 * What must always hold: a watch is recorded before its request is sent, because its event may arrive before the reply.
 * A read that fails without an answer may still set its watch, so that one is removed too.
 */

import {
  type CuratorFramework,
  EventType,
  hasCode,
  type SessionId,
  type WatchedEvent,
  type Watcher,
} from 'zookeeper-client-ts';
import { internalsOf, isOutage, isSessionOver } from 'zookeeper-client-ts/internal';
import { listExisting } from '../requests/listing.ts';

export class OneShotWatches {
  readonly #client: CuratorFramework;
  readonly #onEvent: (event: WatchedEvent) => void;
  /** Path → the session of its watch, or `uncertain` after a read without an answer. One kind of watch for each path. */
  readonly #watches = new Map<string, SessionId | 'uncertain'>();
  /** Reads that have not settled. */
  #reading = 0;

  /** @param onEvent receives the events about znodes. The client's state tells the rest. */
  constructor(client: CuratorFramework, onEvent: (event: WatchedEvent) => void) {
    this.#client = client;
    this.#onEvent = onEvent;
  }

  /** Whether the next change at `path` will be reported. A watch outlives outages, but not its session. */
  has(path: string): boolean {
    return this.#watches.get(path) === this.#client.sessionId;
  }

  /** Runs a read of `path` that sets a watch, and settles as it does. */
  async read<T>(path: string, read: (watcher: Watcher) => Promise<T>): Promise<T> {
    this.#watches.set(path, this.#client.sessionId);
    this.#reading++;
    try {
      return await read(this.#watcher);
    } catch (error) {
      if (hasCode(error, 'NO_NODE', 'NO_AUTH')) this.#watches.delete(path);
      else this.doubt(path);
      throw error;
    } finally {
      this.#reading--;
    }
  }

  /** Lists and watches the children of `path`. Rejects with `NoNodeError` if it does not exist. */
  async children(path: string, signal?: AbortSignal): Promise<string[]> {
    return (await this.read(path, (watcher) => listExisting(this.#client, path, { watcher, signal }))).children;
  }

  /** Makes {@link has} false, so that `path` is read again. */
  doubt(path: string): void {
    if (this.#watches.has(path)) this.#watches.set(path, 'uncertain');
  }

  /** Removes the watches that have not fired, in the background. */
  removeAll(): void {
    for (const path of this.#watches.keys()) removeWatch(this.#client, path, this.#watcher);
    this.#watches.clear();
  }

  readonly #watcher = (event: WatchedEvent): void => {
    if (event.type === EventType.None) return;
    // The event may be that of an earlier watch, while a pending read sets the next.
    if (this.#reading > 0) this.doubt(event.path);
    else this.#watches.delete(event.path);
    this.#onEvent(event);
  };
}

/** Removes a watch in the background, if it is still set. */
export function removeWatch(client: CuratorFramework, path: string, watcher: Watcher): void {
  if (client.lifecycle !== 'STARTED') return;
  client.removeWatches(path, { watcher, quietly: true }).catch((error: unknown) => {
    // The server drops a watch with its connection or its session.
    if (!isOutage(error) && !isSessionOver(error)) internalsOf(client).reportError(error);
  });
}
