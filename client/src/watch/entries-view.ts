/**
 * The children of a znode with their data: a tree of depth 1, as a map.
 *
 * What must always hold:
 * - A map shows a moment that has existed (`moments.ts`), and a later one than the map before, unless its `gap` is true.
 * - Such a map comes only if writers leave no moment to be known for a while. A true one follows when they pause.
 * - One round of reads produces at most one map, however many children have changed.
 */

import { nameOf } from 'zookeeper-protocol-ts';
import type { WatchScope } from '../connection/watch-scope.ts';
import type { Clock } from '../session/ports.ts';
import type { WatchedEvent } from '../session/watch-registry.ts';
import { Moments } from './moments.ts';
import { type TreeSelector, TreeView } from './tree-view.ts';
import type { ReadPass, WatchView } from './watch-view.ts';
import type { Znode } from './znode.ts';
import type { WatchedPath } from './znode-view.ts';

/**
 * Children by name.
 * @inline
 */
export interface Entries<Value> extends ReadonlyMap<string, Value> {
  /** True if the values may come from different moments, because writers have kept the stream from reading a single one. */
  readonly gap?: boolean;
}

/** `gap` is not enumerable, so the result equals a plain map. */
export const toEntries = <Value>(entries: Iterable<readonly [string, Value]>, gap: boolean): Entries<Value> =>
  Object.defineProperty(new Map(entries), 'gap', { value: gap });

/** The stream starves if it has given up this many moments in a row, for this long. */
const MISSES_MAX = 3;
const STARVED_MS = 1_000;

export class EntriesView implements WatchView<Entries<Znode>> {
  readonly path: string;
  readonly recursive = true;
  readonly #root: string;
  readonly #clock: Clock;
  readonly #tree: TreeView;
  readonly #moments = new Moments();
  /** By name: the children at the awaited moment, as far as they are known. */
  readonly #entries = new Map<string, Znode>();
  /** The changes that were read after that moment, and don't belong to it. */
  readonly #later = new Map<string, Znode | undefined>();
  /** Whether `#entries` differs from the last true map. The first map is emitted even if it is empty. */
  #hasChanged = true;
  #next: { readonly entries: [string, Znode][]; readonly gap: boolean } | undefined;
  #misses = 0;
  #firstMissAt = 0;

  constructor(scope: WatchScope, path: WatchedPath, smallValues?: boolean) {
    const selector: TreeSelector = { traverseChildren: (at) => at === path.user, acceptChild: () => true };
    this.path = path.server;
    this.#root = path.user;
    this.#clock = scope.connection.clock;
    this.#tree = new TreeView(scope, path, { selector, smallValues }, this.#moments);
  }

  get isStale(): boolean {
    return this.#tree.isStale;
  }

  onEvent(event: WatchedEvent): void {
    this.#tree.onEvent(event);
  }

  onContactLost(): void {
    this.#tree.onContactLost();
  }

  async read(pass: ReadPass): Promise<void> {
    const moments = this.#moments;
    await this.#tree.read(pass);
    for (let change = this.#tree.take(); change !== undefined; change = this.#tree.take())
      if (change.kind !== 'synced' && change.path !== this.#root) this.#later.set(nameOf(change.path), change.node);
    if (moments.knowsLatest) {
      this.#adopt(this.#later.keys());
      return this.#show({ gap: false });
    }
    this.#adopt(moments.takeFound().flatMap((path) => (path === this.path ? [] : [nameOf(path)])));
    const isKnown = moments.knowsAwaited;
    if (isKnown) this.#show({ gap: false });
    else if (moments.isAwaiting) return;
    this.#adopt(this.#later.keys());
    if (!isKnown) this.#onMiss();
    if (pass.watcher === undefined) moments.awaitLatest();
  }

  take(): Entries<Znode> | undefined {
    const next = this.#next;
    this.#next = undefined;
    return (
      next &&
      toEntries(
        next.entries.sort(([one], [other]) => (one < other ? -1 : 1)),
        next.gap,
      )
    );
  }

  oneShotPaths(): Iterable<string> {
    return this.#tree.oneShotPaths();
  }

  #onMiss(): void {
    const now = this.#clock.now();
    if (this.#misses++ === 0) this.#firstMissAt = now;
    // Those that are written again and again can only be known if they are read together.
    else for (const path of this.#moments.busyPaths) this.#tree.readAgain(path);
    const isStarved = this.#misses >= MISSES_MAX && now - this.#firstMissAt >= STARVED_MS;
    if (isStarved && this.#tree.isSynced) this.#show({ gap: true });
  }

  #show({ gap }: { readonly gap: boolean }): void {
    this.#moments.restart();
    this.#misses = 0;
    if (!this.#hasChanged) return;
    this.#next = { entries: [...this.#entries], gap };
    this.#hasChanged = gap;
  }

  #adopt(names: Iterable<string>): void {
    for (const name of names) {
      const node = this.#later.get(name);
      if (!this.#later.delete(name)) continue;
      if (node === undefined) this.#entries.delete(name);
      else this.#entries.set(name, node);
      this.#hasChanged = true;
    }
  }
}
