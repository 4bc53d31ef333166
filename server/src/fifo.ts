/**
 * A queue in a ring buffer, with constant-time `push` and `shift`. `Array.shift` moves all remaining items, which is
 * noticeable with a thousand outstanding proposals.
 *
 * Removed items are released immediately, and the ring is replaced only to grow. A discarded array would keep its items
 * alive until the next full garbage collection: a million creates left 150 MB that way.
 */
export class Fifo<T> implements Iterable<T> {
  /** Its length is a power of two. Only the `length` slots from `#head` on hold items. */
  #ring: (T | undefined)[] = new Array(INITIAL_CAPACITY).fill(undefined);
  #head = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  push(item: T): void {
    if (this.#length === this.#ring.length) this.#grow();
    this.#ring[this.#place(this.#length++)] = item;
  }

  /** Replaces the oldest item. There must be one. */
  replaceOldest(item: T): void {
    this.#ring[this.#head] = item;
  }

  /** Returns the oldest item without removing it. */
  peek(): T | undefined {
    return this.#ring[this.#head];
  }

  /** Returns the item at `index`, counted from the oldest. `index` must be below `length`. */
  at(index: number): T {
    return this.#ring[this.#place(index)] as T; // Every place up to `#length` has an item.
  }

  /** Removes and returns the oldest item. */
  shift(): T | undefined {
    if (this.#length === 0) return undefined;
    const item = this.#ring[this.#head];
    this.#ring[this.#head] = undefined;
    this.#head = this.#place(1);
    this.#length--;
    return item;
  }

  /**
   * Keeps only the oldest `length` items.
   * @returns the removed items, oldest first
   */
  cut(length: number): T[] {
    const taken: T[] = [];
    for (let i = length; i < this.#length; i++) {
      taken.push(this.at(i));
      this.#ring[this.#place(i)] = undefined;
    }
    this.#length -= taken.length;
    return taken;
  }

  *[Symbol.iterator](): Generator<T> {
    for (let i = 0; i < this.#length; i++) yield this.at(i);
  }

  /** Maps a queue index to a slot of the ring. */
  #place(index: number): number {
    return (this.#head + index) & (this.#ring.length - 1);
  }

  #grow(): void {
    const ring = this.#ring;
    const items = [...this];
    this.#ring = [...items, ...new Array<undefined>(items.length).fill(undefined)];
    this.#head = 0;
    // The old ring may stay in the old generation, where it would keep its items alive.
    ring.fill(undefined);
  }
}

const INITIAL_CAPACITY = 64;
