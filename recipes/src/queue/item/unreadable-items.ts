/**
 * Unreadable items stay in the queue for a consumer that can read them. They must not count against `maxItems`, so the
 * consumer that finds one creates a mark:
 *
 *     <path>-unreadable/<name of the item>     persistent, empty; deleted by a producer that finds the item gone
 */

import { type CuratorFramework, hasCode, joinPath, type Watcher } from 'zookeeper-client-ts';
import { bookkeeping, REPEATABLE } from 'zookeeper-client-ts/internal';
import { childrenOf, listExisting } from '../../requests/listing.ts';
import { createQueuePath } from '../../work/queue-paths.ts';

export class UnreadableItems {
  readonly #client: CuratorFramework;
  readonly #folder: string;

  constructor(client: CuratorFramework, path: string) {
    this.#client = client;
    this.#folder = `${path}-unreadable`;
  }

  async note(name: string): Promise<void> {
    try {
      await bookkeeping(this.#client).create(joinPath(this.#folder, name), {
        data: '',
        compressed: false,
        containers: true,
        ...REPEATABLE,
      });
    } catch (error) {
      // Another consumer has marked the item, or we may not create the folder. An unmarked item counts against the
      // limit.
      if (!hasCode(error, 'NODE_EXISTS', 'NO_AUTH')) throw error;
    }
  }

  /** The names that are marked. The items of some may be gone. */
  async names(): Promise<string[]> {
    try {
      return await childrenOf(this.#client, this.#folder);
    } catch (error) {
      if (hasCode(error, 'NO_AUTH')) return [];
      throw error;
    }
  }

  /** {@link names}. The watcher is notified of the next change. */
  async watch(watcher: Watcher): Promise<Set<string>> {
    for (;;) {
      try {
        await createQueuePath(this.#client, this.#folder, false);
        return new Set((await listExisting(this.#client, this.#folder, { watcher })).children);
      } catch (error) {
        if (hasCode(error, 'NO_AUTH')) return new Set();
        // The server deletes containers that are empty.
        if (!hasCode(error, 'NO_NODE')) throw error;
      }
    }
  }

  /** Deletes the marks whose items are gone. */
  async prune(marked: ReadonlySet<string>, items: Pick<ReadonlySet<string>, 'has'>): Promise<void> {
    const gone = [...marked].filter((name) => !items.has(name));
    await Promise.all(
      gone.map((name) => this.#client.delete(joinPath(this.#folder, name), { quietly: true, ...REPEATABLE })),
    );
  }

  get folder(): string {
    return this.#folder;
  }
}
