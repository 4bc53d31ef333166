/**
 * Callbacks to run when a long-lived object closes. Each pending call adds one and removes it when it settles.
 *
 * This is a circular linked list because a `Set` keeps replacing its table as entries come and go. A table in V8's old
 * generation keeps all later tables and their entries alive until a full garbage collection. That cost half of the CPU
 * time of a `CuratorFramework` call.
 */

/** A node of the list. An unlinked node points to itself. */
class Place {
  previous: Place = this;
  next: Place = this;
}

export class CloseListener extends Place {
  readonly run: () => void;

  constructor(run: () => void) {
    super();
    this.run = run;
  }
}

export class CloseListeners {
  /** The sentinel between the last node and the first. */
  readonly #seam = new Place();

  /** Appends a listener. */
  add(run: () => void): CloseListener {
    const added = new CloseListener(run);
    const last = this.#seam.previous;
    added.previous = last;
    added.next = this.#seam;
    last.next = added;
    this.#seam.previous = added;
    return added;
  }

  /** @returns whether it was still there */
  remove(interruption: CloseListener): boolean {
    const { previous, next } = interruption;
    if (next === interruption) return false;
    previous.next = next;
    next.previous = previous;
    // An entry in the old generation must not keep younger entries alive.
    interruption.previous = interruption;
    interruption.next = interruption;
    return true;
  }

  /** Runs the current listeners, oldest first. They remove themselves and may remove others. */
  run(): void {
    const present: CloseListener[] = [];
    for (let place = this.#seam.next; place instanceof CloseListener; place = place.next) present.push(place);
    for (const interruption of present) interruption.run();
  }
}
