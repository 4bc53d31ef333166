/**
 * The listeners of a long-lived object. Each pending call adds one and removes it when it settles.
 *
 * This is a circular linked list because a `Set` keeps replacing its table as entries come and go. A table in V8's old
 * generation keeps all later tables and their entries alive until a full garbage collection. That cost half of the CPU
 * time of a `CuratorFramework` call.
 */

/** A node of the list. An unlinked node points to itself. */
export class ListenerEntry<Listener> {
  previous: ListenerEntry<Listener> = this;
  next: ListenerEntry<Listener> = this;
  /** Undefined in the sentinel, and after the removal. */
  listener: Listener | undefined;

  /** @returns whether it was still in its list */
  remove(): boolean {
    const { previous, next } = this;
    if (next === this) return false;
    previous.next = next;
    next.previous = previous;
    // An entry in the old generation must not keep younger objects alive.
    this.previous = this;
    this.next = this;
    this.listener = undefined;
    return true;
  }
}

export class ListenerList<Listener = () => void> {
  /** The node between the last entry and the first. */
  readonly #sentinel = new ListenerEntry<Listener>();

  get isEmpty(): boolean {
    return this.#sentinel.next === this.#sentinel;
  }

  /** Appends a listener. A function that is added twice has two entries. */
  add(listener: Listener): ListenerEntry<Listener> {
    const added = new ListenerEntry<Listener>();
    const last = this.#sentinel.previous;
    added.listener = listener;
    added.previous = last;
    added.next = this.#sentinel;
    last.next = added;
    this.#sentinel.previous = added;
    return added;
  }

  /** `matches` must not change the list. @param after it asks all others, from the one after this entry on */
  some(matches: (listener: Listener) => boolean, after = this.#sentinel): boolean {
    for (let entry = after.next; entry !== after; entry = entry.next)
      if (entry.listener !== undefined && matches(entry.listener)) return true;
    return false;
  }

  /** Yields the current listeners, oldest first. Skips any that are removed before their turn. */
  *[Symbol.iterator](): Generator<Listener, void> {
    const entries: ListenerEntry<Listener>[] = [];
    for (let entry = this.#sentinel.next; entry !== this.#sentinel; entry = entry.next) entries.push(entry);
    for (const { listener } of entries) if (listener !== undefined) yield listener;
  }
}
