/** A grandchild's key is its name, a character that no path has, and its folder. So keys sort as the names do. */

/** @param start where the folder begins in the path */
export function keyOf(path: string, start: number): string {
  const slash = path.indexOf('/', start);
  // Unlike a sum of slices, this string does not keep the path alive.
  return [path.slice(slash + 1), path.slice(start, slash)].join('\0');
}

export const folderOf = (key: string): string => key.slice(key.indexOf('\0') + 1);

/** `folder/name`. */
export const relativePathOf = (key: string): string => `${folderOf(key)}/${key.slice(0, key.indexOf('\0'))}`;

/** Above every key. */
export const NO_LIMIT = '\uffff';

/** What a text takes at most, with its place in a list. */
export const bytesOf = (text: string): number => 32 + 2 * text.length;

/** A sorted set. The first keys are the cheapest to add and to delete. */
export class SortedKeys {
  bytes = 0;
  #lastFirst: string[] = [];

  get size(): number {
    return this.#lastFirst.length;
  }

  at(index: number): string | undefined {
    return index < this.size ? this.#lastFirst[this.size - 1 - index] : undefined;
  }

  find(isWanted: (key: string) => boolean): string | undefined {
    return this.#lastFirst.findLast(isWanted);
  }

  has(key: string): boolean {
    return this.#lastFirst[this.#placeOf(key)] === key;
  }

  /** For a key that it lacks. */
  add(key: string): void {
    this.#lastFirst.splice(this.#placeOf(key), 0, key);
    this.bytes += bytesOf(key);
  }

  /** For keys that it lacks. */
  addAll(keys: readonly string[]): void {
    const all = this.#lastFirst;
    const placed = keys.toSorted().map((key) => ({ key, place: this.#placeOf(key) }));
    let [from, to] = [all.length, all.length + keys.length];
    for (const key of keys) all.push(key);
    // Sorting all would read each key, which costs far more than moving it.
    for (const { key, place } of placed) {
      while (from > place) all[--to] = all[--from] as string;
      all[--to] = key;
      this.bytes += bytesOf(key);
    }
  }

  delete(key: string): void {
    const place = this.#placeOf(key);
    if (this.#lastFirst[place] !== key) return;
    this.#lastFirst.splice(place, 1);
    this.bytes -= bytesOf(key);
  }

  keepFirst(count: number): void {
    for (const key of this.#lastFirst.splice(0, this.size - count)) this.bytes -= bytesOf(key);
  }

  #placeOf(key: string): number {
    const keys = this.#lastFirst;
    let low = 0;
    for (let high = keys.length; low < high;) {
      const middle = (low + high) >> 1;
      if ((keys[middle] as string) > key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
