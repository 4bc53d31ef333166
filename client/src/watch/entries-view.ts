/**
 * The children of a znode with their data: a tree of depth 1, as a list.
 *
 * What must always hold: a list is whole. While a tree is read for the first time, or again after an outage, there is none; and what one read
 * has brought makes one list, however many children have changed.
 */

import type { WatchedEvent } from '../session/watch-registry.ts';
import { type TreeSelector, TreeView } from './tree-view.ts';
import type { WatchScope } from './watch-stream.ts';
import type { ReadPass, WatchView } from './watch-view.ts';
import type { Znode } from './znode.ts';
import type { TreeChange } from './znode-change.ts';
import type { WatchedPath } from './znode-view.ts';

export class EntriesView implements WatchView<ReadonlyMap<string, Znode>> {
  readonly path: string;
  readonly recursive = true;
  readonly #root: string;
  readonly #tree: TreeView;
  /** By name, in the order in which they came. */
  readonly #entries = new Map<string, Znode>();
  /** The list is another one than that which was told last. The first is told even if it is empty. */
  #hasChanged = true;

  constructor(scope: WatchScope, path: WatchedPath) {
    const selector: TreeSelector = { traverseChildren: (at) => at === path.user, acceptChild: () => true };
    this.path = path.server;
    this.#root = path.user;
    this.#tree = new TreeView(scope, path, { selector });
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

  read(pass: ReadPass): Promise<void> {
    return this.#tree.read(pass);
  }

  take(): ReadonlyMap<string, Znode> | undefined {
    for (let change = this.#tree.take(); change !== undefined; change = this.#tree.take()) this.#apply(change);
    if (!this.#hasChanged || !this.#tree.isSynced) return undefined;
    this.#hasChanged = false;
    return new Map([...this.#entries].sort(([one], [other]) => (one < other ? -1 : 1)));
  }

  oneShotPaths(): Iterable<string> {
    return this.#tree.oneShotPaths();
  }

  #apply(change: TreeChange): void {
    if (change.kind === 'synced' || change.path === this.#root) return;
    const name = change.path.slice(change.path.lastIndexOf('/') + 1);
    if (change.node === undefined) this.#entries.delete(name);
    else this.#entries.set(name, change.node);
    this.#hasChanged = true;
  }
}
