/**
 * Items that a consumer could not read, and that stay in the queue for one who can. So that they take no room in a queue with a limit, whoever
 * meets one leaves a mark:
 *
 *     <path>-unreadable/<name of the item>     persistent, empty; deleted by a producer that finds the item gone
 */
import { type CuratorFramework, hasCode, joinPath, type Watcher } from 'zookeeper-client-ts';
import { ANY_LENGTH, namesIn } from './listing.ts';

export class UnreadableItems {
  readonly #client: CuratorFramework;
  readonly #folder: string;

  constructor(client: CuratorFramework, path: string) {
    this.#client = client;
    this.#folder = `${path}-unreadable`;
  }

  async note(name: string): Promise<void> {
    try {
      await this.#client.create(joinPath(this.#folder, name), { data: '', compressed: false, containers: true });
    } catch (error) {
      // Somebody else has met it, too. Without the right to make a folder, it takes its room.
      if (!hasCode(error, 'NODE_EXISTS', 'NO_AUTH')) throw error;
    }
  }

  /** The names that are marked. The items of some may be gone. */
  async names(): Promise<string[]> {
    try {
      return await namesIn(this.#client, this.#folder);
    } catch (error) {
      if (hasCode(error, 'NO_AUTH')) return [];
      throw error;
    }
  }

  /** {@link names}. The watcher is notified of the next change. */
  async watch(watcher: Watcher): Promise<Set<string>> {
    for (;;) {
      try {
        await this.#client.createContainers(this.#folder);
        return new Set(await this.#client.getChildren(this.#folder, { ...ANY_LENGTH, watcher }));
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
    await Promise.all(gone.map((name) => this.#client.delete(joinPath(this.#folder, name), { quietly: true })));
  }

  get folder(): string {
    return this.#folder;
  }
}
