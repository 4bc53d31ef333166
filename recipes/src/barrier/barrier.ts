/**
 * A barrier that blocks all waiters until a client removes it (Curator's `DistributedBarrier`, compatible with it, and
 * with kazoo's `Barrier`, on the same path). It is closed while its znode exists.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { shareClasses } from 'zookeeper-client-ts/internal';
import { type AcquireOptions, checkAcquireOptions, withinTime } from '../call/acquire-timeout.ts';
import { type CallLimit, LimitedCalls } from '../call/limited-call.ts';
import { checkRecipe } from '../call/recipe-arguments.ts';
import { done, SLEEP } from '../waiting/recipe-loop.ts';
import { setFlag } from '../znode/flag-znode.ts';
import { waitAtBarrier, watchUntilGone } from './barrier-wait.ts';

/**
 * A gate that is closed while its znode exists. The znode is persistent, so the barrier stands until somebody calls
 * `removeBarrier()`, even if the process that set it ends.
 *
 * ```ts
 * const barrier = new DistributedBarrier(client, '/barriers/migration');
 * await barrier.setBarrier();
 * // elsewhere
 * await barrier.waitOnBarrier({ timeoutMs: 60_000 });
 * ```
 */
export class DistributedBarrier {
  readonly path: string;
  readonly #client: CuratorFramework;
  readonly #calls: LimitedCalls;

  constructor(client: CuratorFramework, path: string) {
    checkRecipe(client, path);
    this.#client = client;
    this.path = path;
    this.#calls = new LimitedCalls(client, path);
  }

  /**
   * Closes the barrier. Does nothing if it is already closed.
   * @throws RecipeStateError on Apache's servers, if the path is the parent of other znodes: it might vanish with them
   */
  setBarrier(options: CallLimit = {}): Promise<void> {
    return this.#calls.request('setBarrier(options)', options, (signal) =>
      setFlag(this.#client, this.path, true, signal),
    );
  }

  /** Opens the barrier. Does nothing if it is already open. */
  removeBarrier(options: CallLimit = {}): Promise<void> {
    return this.#calls.request('removeBarrier(options)', options, (signal) =>
      setFlag(this.#client, this.path, false, signal),
    );
  }

  /**
   * Resolves when the barrier is open. Waits for the client to start and connect, and survives lost connections and
   * sessions. A timeout rejects, so a caller cannot pass by accident. (Curator returns false.)
   * @throws AcquireTimeoutError, ClientClosedError, and server errors
   */
  async waitOnBarrier(options: AcquireOptions = {}): Promise<void> {
    checkAcquireOptions('waitOnBarrier', options);
    const wait = { client: this.#client, path: this.path, signal: options.signal, timeoutMs: options.timeoutMs };
    // Passing a barrier acquires nothing, so there is nothing to undo.
    await withinTime({ ...wait, undo: () => undefined }, (signal) =>
      waitAtBarrier({ ...wait, signal }, async (attempt) =>
        (await watchUntilGone(this.#client, this.path, attempt)) === undefined ? done(undefined) : SLEEP,
      ),
    );
  }
}

shareClasses({ DistributedBarrier });
