/**
 * The children of a znode with their data: a tree of depth 1, as a list.
 *
 * Invariant: every emitted list is complete. Nothing is emitted during the first read of the tree, or a reread after an
 * outage. One round of reads produces at most one list, however many children have changed.
 *
 * A server sends all events of a transaction before a reply that shows it. So if nothing is left to read after a round, the
 * list has whole transactions. Otherwise it waits for one more round: a steady writer must not delay it further.
 * One-shot watches name no new child, so that round may only list it. Its read then gets a third round.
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
  /** Whether the list differs from the last emitted one. The first list is emitted even if it is empty. */
  #hasChanged = true;
  /** The rounds whose changes wait for the next one. */
  #heldRounds = 0;

  constructor(scope: WatchScope, path: WatchedPath, smallValues?: boolean) {
    const selector: TreeSelector = { traverseChildren: (at) => at === path.user, acceptChild: () => true };
    this.path = path.server;
    this.#root = path.user;
    this.#tree = new TreeView(scope, path, { selector, smallValues });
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
    const wasSynced = this.#tree.isSynced;
    await this.#tree.read(pass);
    const waits = wasSynced && this.#tree.isStale && this.#heldRounds < (this.#tree.hasOnlyListed ? 2 : 1);
    this.#heldRounds = waits ? this.#heldRounds + 1 : 0;
    if (waits) return;
    for (let change = this.#tree.take(); change !== undefined; change = this.#tree.take()) this.#apply(change);
  }

  take(): ReadonlyMap<string, Znode> | undefined {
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
