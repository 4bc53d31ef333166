/**
 * A map for entries that come and go quickly, in a long-lived object.
 *
 * A `Map` keeps replacing its table as entries come and go, and each table points to the next. Once one is in V8's old
 * generation, all later ones and their values stay alive until a full garbage collection. That cost a third of the CPU
 * time of a lock. A fresh `Map` breaks the chain. Don't delete while you iterate.
 */
export class ChurnMap<Key, Value> {
  #map = new Map<Key, Value>();
  #deletedCount = 0;

  get size(): number {
    return this.#map.size;
  }

  has(key: Key): boolean {
    return this.#map.has(key);
  }

  get(key: Key): Value | undefined {
    return this.#map.get(key);
  }

  set(key: Key, value: Value): void {
    this.#map.set(key, value);
  }

  delete(key: Key): void {
    if (!this.#map.delete(key) || ++this.#deletedCount < this.#map.size + DELETED_MIN) return;
    this.#map = new Map(this.#map);
    this.#deletedCount = 0;
  }

  clear(): void {
    this.#map = new Map();
  }

  keys(): Iterable<Key> {
    return this.#map.keys();
  }

  values(): Iterable<Value> {
    return this.#map.values();
  }

  [Symbol.iterator](): Iterator<[Key, Value]> {
    return this.#map.entries();
  }
}

/** With the size, this many deletions pay for one copy. */
const DELETED_MIN = 64;
