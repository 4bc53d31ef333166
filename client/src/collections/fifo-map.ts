/** A map that also serves as a queue. With a new iterator for each entry, V8 would pass all that were removed before it. */
export class FifoMap<Key, Value> extends Map<Key, Value> {
  /** Stands before the oldest entry. While it rests, it keeps each table that the map replaces, so other removals drop it. */
  #cursor: Iterator<[Key, Value], undefined> | undefined;

  /** Removes the oldest entry, and returns it. */
  shift(): [Key, Value] | undefined {
    if (this.size === 0) return undefined;
    this.#cursor ??= this.entries();
    const entry = this.#cursor.next().value as [Key, Value];
    super.delete(entry[0]);
    return entry;
  }

  override delete(key: Key): boolean {
    this.#cursor = undefined;
    return super.delete(key);
  }

  override clear(): void {
    this.#cursor = undefined;
    super.clear();
  }
}
