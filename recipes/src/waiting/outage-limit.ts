/**
 * Ends the calls that have waited for a connection for as long as the client lets a request wait. A call that stands in a
 * line has made no request yet, so neither the retry policy nor `operationTimeoutMs` would count that time.
 *
 * In an outage, calls of about the same age share one empty request. When the client gives that up, they end with its error.
 * While there is a connection, all calls share one signal, and nothing is sent or timed.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { inBackground, isOutage, onAbort } from 'zookeeper-client-ts/internal';
import { pause } from './pause.ts';

/** Calls within this time share a request. It is made afterwards, so no call ends early. */
const SHARING_MS = 100;

/** The limit that a client's next call joins. */
const open = new WeakMap<CuratorFramework, OutageLimit>();

export class OutageLimit {
  readonly #client: CuratorFramework;
  readonly #controller = new AbortController();
  #calls = 0;
  #stopListening: (() => void) | undefined;
  /** Present while there are calls, and no connection. */
  #waiting: AbortController | undefined;

  private constructor(client: CuratorFramework) {
    this.#client = client;
    // Otherwise each call would add and remove the signal's event listener.
    onAbort(this.signal, () => undefined);
  }

  /** The caller must {@link leave} once. */
  static join(client: CuratorFramework): OutageLimit {
    let limit = open.get(client);
    if (limit === undefined) {
      limit = new OutageLimit(client);
      open.set(client, limit);
    }
    if (limit.#calls++ === 0) limit.#stopListening = client.on('state', limit.#review);
    limit.#review();
    return limit;
  }

  /** Fires with `ConnectionLossError` or `OperationTimeoutError`. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  leave(): void {
    if (--this.#calls > 0) return;
    this.#stopListening?.();
    this.#review();
  }

  readonly #review = (): void => {
    if (this.#calls === 0 || this.#client.connected) {
      this.#waiting?.abort();
      this.#waiting = undefined;
    } else if (this.#waiting === undefined) {
      const waiting = new AbortController();
      this.#waiting = waiting;
      void inBackground(() => this.#wait(waiting.signal));
    }
  };

  /** Never rejects. */
  async #wait(signal: AbortSignal): Promise<void> {
    const client = this.#client;
    try {
      await pause(client.clock, SHARING_MS, signal);
      signal.throwIfAborted();
      if (open.get(client) === this) open.delete(client);
      await client.retry(async () => undefined, { signal });
      if (signal.aborted) return;
      // A circuit breaker hides changes of the state.
      this.#waiting = undefined;
      this.#review();
    } catch (error) {
      // The calls notice by themselves that the client has ended.
      if (!signal.aborted && isOutage(error)) this.#controller.abort(error);
    }
  }
}
