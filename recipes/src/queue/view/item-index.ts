/**
 * The known items of a queue, in memory. An item is free unless it is locked on the server, postponed, or reserved by a
 * consumer of this client. An item keeps its `ItemName` object until it is removed: a queue whose path was deleted uses the
 * same names again, and those are other items.
 */
import { compareItems, type ItemName } from '../item/item-names.ts';

const OTHERS_PER_RETRY = 4;
const RESUMED_SHARE = 1 / 16;

export class ItemIndex {
  readonly #items = new Map<string, ItemName>();
  readonly #byLabel = new Map<string, Set<ItemName>>();
  #locks = new Set<string>();
  /** Reserved item → its owner. */
  readonly #owners = new Map<ItemName, object>();
  /** The items that wait for a retry. The array is their owner. Sorted, the next one last. */
  readonly #postponed: { readonly item: ItemName; readonly resumeAt: number }[] = [];
  readonly #resumed = new WeakSet<ItemName>();
  /** How many other items must be won before the next retry. */
  #othersOwed = 0;
  readonly #everHeld = new WeakSet<ItemName>();
  /** Sorted, the next one last. */
  #free: ItemName[] = [];

  get size(): number {
    return this.#items.size;
  }

  get freeCount(): number {
    return this.#free.length;
  }

  has(name: string): boolean {
    return this.#items.has(name);
  }

  isLocked(name: string): boolean {
    return this.#locks.has(name);
  }

  /** Whether the item has been locked or reserved, and has come free again. */
  wasHeld(item: ItemName): boolean {
    return this.#everHeld.has(item);
  }

  withLabel(label: string): ItemName[] {
    return [...(this.#byLabel.get(label) ?? [])];
  }

  /** The free items, the next one first. */
  *free(): Generator<ItemName, undefined> {
    for (let at = this.#free.length - 1; at >= 0; at--) {
      const item = this.#free[at];
      if (item !== undefined) yield item;
    }
  }

  /** Replaces all items and locks. The reservations of items that are still there stay. */
  replace(items: readonly ItemName[], locks: readonly string[]): void {
    const listed = new Map(items.map((item) => [item.name, item]));
    for (const item of this.#items.values()) {
      const now = listed.get(item.name);
      if (now === undefined || now.czxid !== item.czxid) this.#forget(item);
    }
    for (const item of items) this.#remember(item);
    for (const name of this.#locks) this.#noteHeld(name);
    this.#locks = new Set(locks);
    this.#free = [...this.#items.values()].filter((item) => this.#isFree(item)).sort((a, b) => compare(b, a));
  }

  add(item: ItemName): void {
    if (this.#remember(item)) this.#place(item);
  }

  remove(name: string): void {
    const item = this.#items.get(name);
    if (item === undefined) return;
    this.#forget(item);
    this.#place(item);
  }

  setLocked(name: string, isLocked: boolean): void {
    if (isLocked) this.#locks.add(name);
    else if (this.#locks.delete(name)) this.#noteHeld(name);
    const item = this.#items.get(name);
    if (item !== undefined) this.#place(item);
  }

  reserve(item: ItemName, owner: object): void {
    this.#owners.set(item, owner);
    this.#place(item);
  }

  /** Returns whether the owner had reserved the item. */
  release(item: ItemName, owner: object): boolean {
    if (this.#owners.get(item) !== owner) return false;
    this.#owners.delete(item);
    this.#noteHeld(item.name);
    this.#place(item);
    return true;
  }

  releaseAll(owner: object): void {
    for (const item of this.#owners.keys()) this.release(item, owner);
  }

  /** Keeps the item from being free before this time. */
  postpone(item: ItemName, resumeAt: number): void {
    this.reserve(item, this.#postponed);
    const index = this.#postponed.findIndex((other) => other.resumeAt <= resumeAt);
    this.#postponed.splice(index < 0 ? this.#postponed.length : index, 0, { item, resumeAt });
  }

  /** Infinite if no item is postponed. */
  get nextResumeAt(): number {
    return this.#postponed.at(-1)?.resumeAt ?? Number.POSITIVE_INFINITY;
  }

  /** Frees an item whose time has come, once enough others were won. It keeps its rank, so slow failures would starve them. */
  resumeOne(now: number): void {
    if (this.#othersOwed > 0 || this.nextResumeAt > now) return;
    this.#resumeNext();
    this.#othersOwed = OTHERS_PER_RETRY;
  }

  /** For when no other item is left. New items wait for those that it frees, and a list may follow them. */
  resumeSome(now: number): void {
    for (let left = this.#postponed.length * RESUMED_SHARE; left > 0 && this.nextResumeAt <= now; left--)
      this.#resumeNext();
  }

  /** Whether an item that has failed elsewhere must be postponed, although its pause is over. */
  mustYield(item: ItemName): boolean {
    return this.#othersOwed > 0 && !this.#resumed.has(item);
  }

  onWon(item: ItemName, { isRetry }: { readonly isRetry: boolean }): void {
    this.#resumed.delete(item);
    this.#othersOwed = isRetry ? OTHERS_PER_RETRY : Math.max(this.#othersOwed - 1, 0);
  }

  #resumeNext(): void {
    const next = this.#postponed.pop();
    if (next !== undefined && this.release(next.item, this.#postponed)) this.#resumed.add(next.item);
  }

  #noteHeld(name: string): void {
    const item = this.#items.get(name);
    if (item !== undefined) this.#everHeld.add(item);
  }

  /** Returns whether the item is new. */
  #remember(item: ItemName): boolean {
    if (this.#items.has(item.name)) return false;
    this.#items.set(item.name, item);
    this.#byLabel.set(item.label, (this.#byLabel.get(item.label) ?? new Set<ItemName>()).add(item));
    return true;
  }

  #forget(item: ItemName): void {
    this.#items.delete(item.name);
    this.#owners.delete(item);
    const others = this.#byLabel.get(item.label);
    others?.delete(item);
    if (others?.size === 0) this.#byLabel.delete(item.label);
  }

  #isFree(item: ItemName): boolean {
    return this.#items.get(item.name) === item && !this.#locks.has(item.name) && !this.#owners.has(item);
  }

  /** Inserts the item among the free ones, or removes it from them. */
  #place(item: ItemName): void {
    let [low, high] = [0, this.#free.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compare(this.#free[middle] ?? item, item) > 0) low = middle + 1;
      else high = middle;
    }
    const isPlaced = this.#free[low] === item;
    if (isPlaced === this.#isFree(item)) return;
    if (isPlaced) this.#free.splice(low, 1);
    else this.#free.splice(low, 0, item);
  }
}

/** Znodes that were created by hand may share a sequence number. */
const compare = (a: ItemName, b: ItemName): number =>
  compareItems(a, b) || Number(a.name > b.name) - Number(a.name < b.name);
