import type { DataTree } from '../tree/data-tree.ts';
import type { Grandchildren } from '../tree/grandchildren.ts';
import { keyOf, NO_LIMIT, SortedKeys } from './keys.ts';

/** A share of all names is kept, so that a longer backlog needs no more steps of a walk for each name. */
const KEPT = { min: 1_024, share: 1 / 16, max: 65_536 };
/** One slice of a walk takes about a millisecond. It counts the characters of the paths, and some more for each step. */
const SLICE = { characters: 64 * 1024, perStep: 32 };

/**
 * The first grandchildren of a znode that were offered to nobody yet. The tree does not sort children, so a walk over all
 * of them finds the first ones, in slices. It is repeated before those are used up.
 *
 * Invariant: it has every such key below `#certain`. Below `#limit` it lacks only those that the walk has yet to meet.
 */
export class FirstNames {
  readonly #tree: DataTree;
  readonly #path: string;
  readonly #offered: Pick<ReadonlySet<string>, 'has'>;
  readonly #keys = new SortedKeys();
  #certain = '';
  #limit = '';
  #keptCount = KEPT.min;
  #walk: Grandchildren | undefined;

  constructor(tree: DataTree, path: string, offered: Pick<ReadonlySet<string>, 'has'>) {
    this.#tree = tree;
    this.#path = path;
    this.#offered = offered;
  }

  /** Undefined also while a walk must tell. */
  get first(): string | undefined {
    const key = this.#keys.at(0);
    return key !== undefined && key < this.#certain ? key : undefined;
  }

  /** Infinite if there are more than it keeps. */
  get count(): number {
    return this.#certain === NO_LIMIT ? this.#keys.size : Number.POSITIVE_INFINITY;
  }

  get bytes(): number {
    return this.#keys.bytes;
  }

  get needsWalk(): boolean {
    return this.#walk !== undefined || (this.#certain !== NO_LIMIT && this.#keys.size < this.#keptCount / 4);
  }

  add(key: string): void {
    if (key >= this.#limit) return;
    this.#keys.add(key);
    this.#trim();
  }

  delete(key: string): void {
    if (key < this.#limit) this.#keys.delete(key);
  }

  /** Does one slice. */
  walk(): void {
    const walk = this.#walk ?? this.#begin();
    const found: string[] = [];
    const start = this.#path.length + 1;
    for (let left = SLICE.characters; left > 0 && walk?.isOver === false; left -= SLICE.perStep) {
      const path = walk.step();
      if (path === undefined) continue;
      left -= path.length;
      // Most names come too late, and need no key.
      if (path.slice(path.indexOf('/', start) + 1) > this.#limit) continue;
      const key = keyOf(path, start);
      if (key < this.#limit && !this.#keys.has(key) && !this.#offered.has(key)) found.push(key);
    }
    this.#keys.addAll(found);
    this.#trim();
    if (walk?.isOver === false) return;
    this.#certain = this.#limit;
    this.close();
  }

  close(): void {
    if (this.#walk !== undefined) this.#tree.endWalk(this.#walk);
    this.#walk = undefined;
  }

  /** Undefined if the znode is gone. */
  #begin(): Grandchildren | undefined {
    const tree = this.#tree;
    const top = tree.find(this.#path);
    this.#limit = NO_LIMIT;
    if (top === undefined) return undefined;
    this.#keptCount = Math.min(Math.max(Math.ceil(tree.usageOf(this.#path).count * KEPT.share), KEPT.min), KEPT.max);
    this.#walk = tree.beginWalk(top);
    return this.#walk;
  }

  #trim(): void {
    if (this.#keys.size <= this.#keptCount + KEPT.min) return;
    this.#limit = this.#keys.at(this.#keptCount) as string;
    if (this.#limit < this.#certain) this.#certain = this.#limit;
    this.#keys.keepFirst(this.#keptCount);
  }
}
