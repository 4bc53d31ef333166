/** A first-in, first-out queue that knows its size in bytes. Taking from the start of a long array would move all of it. */
export class ByteQueue<Item extends object> {
  readonly #bytesOf: (item: Item) => number;
  /** The oldest items, in reverse. */
  #front: Item[] = [];
  #back: Item[] = [];
  #bytes = 0;

  /** @param bytesOf must always give the same size for an item */
  constructor(bytesOf: (item: Item) => number) {
    this.#bytesOf = bytesOf;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get size(): number {
    return this.#front.length + this.#back.length;
  }

  get first(): Item | undefined {
    return this.#front.length > 0 ? this.#front[this.#front.length - 1] : this.#back[0];
  }

  push(item: Item): void {
    this.#back.push(item);
    this.#bytes += this.#bytesOf(item);
  }

  /** Puts these before all others. */
  prepend(items: readonly Item[]): void {
    for (const item of items.toReversed()) {
      this.#front.push(item);
      this.#bytes += this.#bytesOf(item);
    }
  }

  shift(): Item | undefined {
    if (this.#front.length === 0) {
      const empty = this.#front;
      this.#front = this.#back.reverse();
      this.#back = empty;
    }
    const item = this.#front.pop();
    if (item !== undefined) this.#bytes -= this.#bytesOf(item);
    return item;
  }

  /** Oldest first. */
  get all(): Item[] {
    return this.#front.toReversed().concat(this.#back);
  }

  takeAll(): Item[] {
    const { all } = this;
    this.#front = [];
    this.#back = [];
    this.#bytes = 0;
    return all;
  }
}
