/**
 * A barrier that blocks all waiters until a client removes it (Curator's `DistributedBarrier`, compatible with it, and
 * with kazoo's `Barrier`, on the same path). It is closed while its znode exists.
 */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { checkSignalOption, shareClasses } from 'zookeeper-client-ts/internal';
import type { AcquireOptions } from '../acquire-timeout.ts';
import { checkRecipe } from '../recipe-arguments.ts';
import { waitAtBarrier } from './barrier-wait.ts';

/**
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

  constructor(client: CuratorFramework, path: string) {
    checkRecipe(client, path);
    this.#client = client;
    this.path = path;
  }

  /** Closes the barrier. Does nothing if it is already closed. */
  async setBarrier(options: Pick<AcquireOptions, 'signal'> = {}): Promise<void> {
    const signal = checkSignalOption('setBarrier(options)', options);
    try {
      await this.#client.create(this.path, { containers: true, signal });
    } catch (error) {
      if (!hasCode(error, 'NODE_EXISTS')) throw error;
    }
  }

  /** Opens the barrier. Does nothing if it is already open. */
  async removeBarrier(options: Pick<AcquireOptions, 'signal'> = {}): Promise<void> {
    const signal = checkSignalOption('removeBarrier(options)', options);
    await this.#client.delete(this.path, { quietly: true, signal });
  }

  /**
   * Resolves when the barrier is open. Waits for the client to start and connect, and survives lost connections and
   * sessions. A timeout rejects, so a caller cannot pass by accident. (Curator returns false.)
   * @throws AcquireTimeoutError, ClientClosedError, and server errors
   */
  waitOnBarrier(options: AcquireOptions = {}): Promise<void> {
    const { path } = this;
    const report = (error: unknown) => this.#client.reportError(error);
    return waitAtBarrier({ client: this.#client, path, report }, options, async ({ signal, watcherFor }) => {
      try {
        // Unlike exists, getData sets no watch on a missing znode.
        await this.#client.getData(path, { watcher: watcherFor(path), signal, decompressed: false });
        return 'wait';
      } catch (error) {
        if (hasCode(error, 'NO_NODE')) return 'pass';
        throw error;
      }
    });
  }
}

shareClasses({ DistributedBarrier });
