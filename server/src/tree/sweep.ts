/**
 * Finds the containers and TTL znodes that the server should delete (ZooKeeper's `ContainerManager`). The leader proposes
 * a deleteContainer for each. That is refused if a child has appeared meanwhile, or the container is kept by then. So a
 * sweep need not be exact.
 */
import { parentOf } from 'zookeeper-protocol-ts';
import type { DataTree } from './data-tree.ts';
import { CONTAINER_OWNER, ttlOf } from './owner.ts';
import type { Znode } from './znode.ts';

export interface SweepOptions {
  /** The maximum number of paths. With Infinity, the sweep also returns the parents that it has emptied. */
  readonly pathsMax: number;
  /** A container that never had a child, and has no data, is due this long after its last change; 0 for never. */
  readonly neverUsedMsMax: number;
}

/** The work of one slice, in deletions. It takes a few milliseconds. */
const SLICE = 500;
/** Looking at so many znodes, or deleting so many characters of a path, counts as one deletion. */
const LOOKS_PER_DELETION = 16;
const CHARACTERS_PER_DELETION = 256;

/** One pass over the containers and TTL znodes, in slices. The tree may change between them. */
export class Sweep {
  readonly #tree: DataTree;
  readonly #options: SweepOptions;
  readonly #candidates: Iterator<Znode>;
  #hasSeenAll = false;
  #pathsLeft: number;
  /** Parents of the last slice, by path: a deleted znode's slot is used again. */
  #parents = new Set<string>();
  /** The tree's `expiringCount` after the last slice, unless clients create more. */
  #expectedCount: number;
  #keptCount = 0;

  constructor(tree: DataTree, options: SweepOptions) {
    this.#tree = tree;
    this.#options = options;
    this.#candidates = candidatesOf(tree);
    this.#pathsLeft = options.pathsMax;
    this.#expectedCount = tree.expiringCount;
  }

  /** About how many it has found in use. */
  get keptCount(): number {
    return Math.max(this.#keptCount, 0);
  }

  get isOver(): boolean {
    return this.#pathsLeft === 0 || (this.#hasSeenAll && this.#parents.size === 0);
  }

  /**
   * The next paths that are due, perhaps none. Call it when the last ones are deleted. A slice grows by what clients
   * have created since the last one, so they can't outrun the sweep.
   * @param now wall clock, ms since 1970, as in the znodes' mtime
   */
  nextSlice(now: number): string[] {
    const tree = this.#tree;
    const paths = new Set<string>();
    let work = SLICE + Math.max(tree.expiringCount - this.#expectedCount, 0);
    const takeIfDue = (node: Znode | undefined): boolean => {
      work -= 1 / LOOKS_PER_DELETION;
      if (node === undefined || !this.#isDue(node, now)) return false;
      const path = tree.pathOf(node);
      paths.add(path);
      work -= Math.ceil(path.length / CHARACTERS_PER_DELETION);
      return true;
    };
    for (const parent of this.#parents) if (takeIfDue(tree.find(parent))) this.#keptCount--;
    // Parents may use up the work. They are no more than the last slice had paths.
    while (work > 0 && paths.size < this.#pathsLeft && !this.#hasSeenAll) {
      const next = this.#candidates.next();
      if (next.done) this.#hasSeenAll = true;
      else if (!takeIfDue(next.value)) this.#keptCount++;
    }
    this.#pathsLeft -= paths.size;
    this.#expectedCount = tree.expiringCount - paths.size;
    if (this.#pathsLeft === Number.POSITIVE_INFINITY) this.#parents = new Set(Array.from(paths, parentOf));
    return [...paths];
  }

  #isDue(node: Znode, now: number): boolean {
    return now >= dueTimeOf(this.#tree, node, this.#options.neverUsedMsMax);
  }
}

/** From when on a sweep deletes something, by the wall clock, unless the tree changes. It may be infinite either way. */
export function firstDueTime(tree: DataTree, neverUsedMsMax: number): number {
  let first = Number.POSITIVE_INFINITY;
  for (const node of candidatesOf(tree)) first = Math.min(first, dueTimeOf(tree, node, neverUsedMsMax));
  return first;
}

/**
 * Whether a container stays for good, because it was given data or an ACL after its creation. Apache ZooKeeper deletes it
 * all the same. Empty data doesn't count: recipes write that to their folders, to raise the version.
 *
 * It follows from fields that Apache stores too, so it holds after every restart, and under each of our leaders.
 */
export const isKeptContainer = (version: number, aversion: number, dataLength: number): boolean =>
  aversion !== 0 || (version !== 0 && dataLength > 0);

function dueTimeOf(tree: DataTree, node: Znode, neverUsedMsMax: number): number {
  if (tree.numChildren(node) > 0) return Number.POSITIVE_INFINITY;
  const owner = tree.owner(node);
  // Past the time to live, not at it, as in Apache ZooKeeper.
  if (owner !== CONTAINER_OWNER) return tree.mtime(node) + (ttlOf(owner) ?? Number.POSITIVE_INFINITY) + 1;
  if (isKeptContainer(tree.version(node), tree.aversion(node), tree.dataLength(node))) return Number.POSITIVE_INFINITY;
  // The stored cversion counts the children that it ever had. It wraps, and is then negative.
  if (tree.cversion(node) !== 0) return Number.NEGATIVE_INFINITY;
  return neverUsedMsMax > 0 && tree.dataLength(node) === 0
    ? tree.mtime(node) + neverUsedMsMax
    : Number.POSITIVE_INFINITY;
}

/** Oldest first. Each kind ends after as many as there were at its start, so that a stream of new ones ends too. */
function* candidatesOf(tree: DataTree): Generator<Znode> {
  yield* firstOf(tree.containers(), tree.containerCount);
  yield* firstOf(tree.ttlZnodes(), tree.expiringCount - tree.containerCount);
}

function* firstOf(nodes: Iterable<Znode>, count: number): Generator<Znode> {
  let left = count;
  for (const node of nodes) {
    if (left-- === 0) return;
    yield node;
  }
}
