/**
 * The room in a queue with `maxItems`, for one producer. The producer counts the items and then stores others, so
 * several producers may count the same room. The version of `<path>-producers` limits that:
 *
 * - A large batch requires the version that was read before the count, and raises it. So it never exceeds the limit.
 * - A small batch requires nothing, so every producer makes progress. It raises the version if it takes room that a
 *   large batch may have counted. It follows each large batch that was refused.
 *
 * So each further producer exceeds `maxItems` by one small batch at most.
 */
import { type CuratorFramework, hasCode, type TransactionOp } from 'zookeeper-client-ts';
import { WakeUp } from '../../waiting/wake-up.ts';
import { removeChildWatch } from '../item/child-watch.ts';
import { marksFolderOf, refusedAt } from '../item/exactly-once.ts';
import { bySequence } from '../item/item-names.ts';
import { UnreadableItems } from '../item/unreadable-items.ts';
import { QueueView, type ViewUser } from '../item/view.ts';

/** The most items in one transaction. Larger ones would delay other clients. */
export const BATCH_ITEMS_MAX = 512;
const SMALL_BATCH_ITEMS = 2;

/** The permission to store so many items, in a transaction that ends with the guard. */
export interface Room {
  readonly items: number;
  readonly guard?: TransactionOp | undefined;
}

interface QueueRoomOptions {
  readonly maxItems: number;
  /** How many items the producer wants to store now. */
  readonly wanted: () => number;
  readonly report: (error: unknown) => void;
}

export class QueueRoom {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #options: QueueRoomOptions;
  readonly #unreadable: UnreadableItems;
  readonly #wakeUp: WakeUp;
  readonly #user: ViewUser;
  /** Present from when the queue is full until it is half empty. */
  #view: QueueView | undefined;
  /** The names of unreadable items. Undefined when they have to be read. */
  #marked: Promise<Set<string>> | undefined;
  #wasRefused = false;
  /** False if the client may not write the version. Then all batches are small. */
  #canGuard = true;

  constructor(client: CuratorFramework, path: string, options: QueueRoomOptions) {
    this.#client = client;
    this.#path = path;
    this.#options = options;
    this.#unreadable = new UnreadableItems(client, path);
    this.#wakeUp = new WakeUp(client.clock);
    this.#user = { needsEveryChange: true, onChange: this.#wakeUp.call };
  }

  /** Waits until there is room, or until no put is waiting. */
  async find(): Promise<Room> {
    const { maxItems, wanted } = this.#options;
    const folder = marksFolderOf(this.#path);
    const mayBeLarge = this.#canGuard && !this.#wasRefused && wanted() > SMALL_BATCH_ITEMS;
    this.#wasRefused = false;
    const version = mayBeLarge ? await this.#versionOf(folder) : undefined;
    let free = maxItems - ((await this.#client.checkExists(this.#path))?.numChildren ?? 0);
    if (free <= 0) free = await this.#wait();
    else if (free > maxItems / 2) await this.close();
    const raise = (version?: number) => this.#client.op.setData(folder, '', { version, compressed: false });
    if (version !== undefined && free > SMALL_BATCH_ITEMS) return { items: free, guard: raise(version) };
    const raises = this.#canGuard && free < BATCH_ITEMS_MAX + SMALL_BATCH_ITEMS;
    return { items: Math.min(free, SMALL_BATCH_ITEMS), guard: raises ? raise() : undefined };
  }

  /** Takes note of a transaction's error. Returns whether the guard caused it: then the batch needs new room. */
  onRefused(error: unknown): boolean {
    const isOfGuard = hasCode(error, 'SCHEMA_VIOLATION')
      ? error.path === marksFolderOf(this.#path)
      : hasCode(error, 'BAD_VERSION', 'NO_NODE', 'NO_AUTH') && refusedAt(error) + 1 === error.operationCodes?.length;
    if (!isOfGuard) return false;
    this.#wasRefused = true;
    this.#canGuard = hasCode(error, 'BAD_VERSION');
    return true;
  }

  /** Called when waiting puts were withdrawn. */
  onWithdrawn(): void {
    this.#wakeUp.call();
  }

  /** Removes the watches. Never rejects. */
  async close(): Promise<void> {
    const { report } = this.#options;
    const view = this.#view;
    if (view === undefined) return;
    this.#view = undefined;
    this.#marked = undefined;
    await view.exit(this.#user, report);
    await removeChildWatch(this.#client, this.#unreadable.folder, { watcher: this.#onMarked, report });
  }

  async #versionOf(folder: string): Promise<number | undefined> {
    try {
      // The producer creates a missing folder together with its mark.
      return (await this.#client.checkExists(folder))?.version ?? 0;
    } catch (error) {
      if (hasCode(error, 'NO_AUTH')) return undefined;
      throw error;
    }
  }

  async #wait(): Promise<number> {
    const { maxItems, wanted } = this.#options;
    while (wanted() > 0) {
      this.#wakeUp.clear();
      const free = maxItems - (await this.#countReadable());
      if (free > 0) return free;
      await this.#wakeUp.sleep();
    }
    return 0;
  }

  async #countReadable(): Promise<number> {
    this.#view ??= QueueView.enter(this.#client, { path: this.#path, order: bySequence }, this.#user);
    const view = this.#view;
    try {
      // The marks first: the item of each is then in the view, or gone.
      this.#marked ??= this.#unreadable.watch(this.#onMarked);
      const marked = await this.#marked;
      await view.catchUp();
      await this.#unreadable.prune(marked, view.items);
      return view.items.size - [...marked].filter((name) => view.items.has(name)).length;
    } catch (error) {
      this.#marked = undefined;
      throw error;
    }
  }

  readonly #onMarked = (): void => {
    this.#marked = undefined;
    this.#wakeUp.call();
  };
}
