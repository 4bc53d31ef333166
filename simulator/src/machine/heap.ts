/** A binary heap. `first` is the item that is before all others. */
export class Heap<T> {
  readonly #items: T[] = [];
  readonly #isBefore: (a: T, b: T) => boolean;

  constructor(isBefore: (a: T, b: T) => boolean) {
    this.#isBefore = isBefore;
  }

  get first(): T | undefined {
    return this.#items[0];
  }

  add(item: T): void {
    const items = this.#items;
    let child = items.length;
    items.push(item);
    while (child > 0) {
      const parent = (child - 1) >> 1;
      const above = items[parent] as T; // parent < child < length
      if (!this.#isBefore(item, above)) break;
      items[child] = above;
      child = parent;
    }
    items[child] = item;
  }

  removeFirst(): void {
    const items = this.#items;
    const moved = items.pop();
    if (moved === undefined || items.length === 0) return;
    let parent = 0;
    for (let child = 1; child < items.length; child = 2 * parent + 1) {
      const right = items[child + 1];
      if (right !== undefined && this.#isBefore(right, items[child] as T)) child++;
      const smaller = items[child] as T; // child < length
      if (!this.#isBefore(smaller, moved)) break;
      items[parent] = smaller;
      parent = child;
    }
    items[parent] = moved;
  }

  clear(): void {
    this.#items.length = 0;
  }
}
