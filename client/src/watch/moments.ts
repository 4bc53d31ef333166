/**
 * Finds the moments for which a tree view knows all values.
 *
 * A server sends all events of a transaction before a reply that shows it. So each reply marks a moment between two
 * transactions, and the paths that are unknown then are those with an event since their last read. A later read gives the
 * value of that moment, if no further event of its path has come in between. One-shot watches can't show that.
 */
import { REQUESTS_MAX } from './tree-reader.ts';

/** The numbers of a path's first and last event since its last read. `first` is 0 if events may be missing. */
interface Unknown {
  first: number;
  last: number;
}

/** An earlier moment whose values are still being read. */
interface Awaited {
  /** The number of the last event before it. */
  readonly at: number;
  unknownCount: number;
  /** The paths that were unknown at that moment, and are not any more. */
  readonly found: string[];
}

export class Moments {
  readonly #unknown = new Map<string, Unknown>();
  #events = 0;
  /** How many events had come before the last reply. */
  #eventsAtReply = 0;
  /** How many paths have become unknown since that reply. */
  #lateCount = 0;
  #awaited: Awaited | undefined;
  /** The paths with an event since the last known moment, as long as they are few. */
  readonly #busy = new Set<string>();

  onEvent(path: string): void {
    const last = ++this.#events;
    const unknown = this.#unknown.get(path);
    if (unknown === undefined) this.#lateCount++;
    this.#unknown.set(path, { first: unknown?.first ?? last, last });
    if (this.#busy.size <= REQUESTS_MAX) this.#busy.add(path);
  }

  /** The path may have changed at any earlier time. */
  onRescan(path: string): void {
    const unknown = this.#unknown.get(path);
    if (unknown !== undefined && unknown.first > this.#eventsAtReply) this.#lateCount--;
    this.#unknown.set(path, { first: 0, last: unknown?.last ?? 0 });
    this.#awaited = undefined;
  }

  /** A rescan of the whole tree follows. */
  forget(): void {
    this.#unknown.clear();
    this.#lateCount = 0;
  }

  /** Call it at the reply, before any later event. */
  onRead({ path, rescan, lists }: { readonly path: string; readonly rescan: boolean; readonly lists: boolean }): void {
    this.#eventsAtReply = this.#events;
    this.#lateCount = 0;
    const unknown = this.#unknown.get(path);
    if (unknown === undefined || (unknown.first === 0 && !rescan)) return;
    this.#unknown.delete(path);
    const awaited = this.#awaited;
    if (awaited === undefined || unknown.first > awaited.at) return;
    // A list changes other paths too.
    if (unknown.last > awaited.at || lists) this.#awaited = undefined;
    else {
      awaited.unknownCount--;
      awaited.found.push(path);
    }
  }

  /** Whether all values are known for the moment of the last reply. */
  get knowsLatest(): boolean {
    return this.#unknown.size === this.#lateCount;
  }

  /** Whether an earlier moment may still become known. */
  get isAwaiting(): boolean {
    return this.#awaited !== undefined;
  }

  get knowsAwaited(): boolean {
    return this.#awaited?.unknownCount === 0;
  }

  /** The paths whose reads since the last call have given their values of the awaited moment. */
  takeFound(): string[] {
    return this.#awaited?.found.splice(0) ?? [];
  }

  /** Empty if one round could not read them all. */
  get busyPaths(): Iterable<string> {
    return this.#busy.size > REQUESTS_MAX ? [] : this.#busy;
  }

  awaitLatest(): void {
    this.#awaited = { at: this.#eventsAtReply, unknownCount: this.#unknown.size - this.#lateCount, found: [] };
  }

  /** A moment has been shown. */
  restart(): void {
    this.#awaited = undefined;
    this.#busy.clear();
  }
}
