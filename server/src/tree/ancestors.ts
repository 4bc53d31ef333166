/**
 * Searches among the ancestors of a path. Looking up each ancestor costs the square of the path's length, and a path
 * may have thousands of components.
 */

/**
 * What `find` returns for the path, or for its nearest ancestor that exists. A binary search: the parent of a znode
 * exists.
 */
export function nearestExisting<T>(path: string, find: (path: string) => T | undefined): T | undefined {
  const own = find(path);
  if (own !== undefined) return own;
  const ends = [1];
  for (let end = path.indexOf('/', 1); end > 0; end = path.indexOf('/', end + 1)) ends.push(end);
  let nearest: T | undefined;
  for (let low = 0, high = ends.length; low < high;) {
    const middle = (low + high) >> 1;
    const found = find(path.slice(0, ends[middle]));
    nearest = found ?? nearest;
    if (found === undefined) high = middle;
    else low = middle + 1;
  }
  return nearest;
}

/** Counts paths by a hash, to rule out in one pass the ancestors that are not among them. */
export class AncestorFilter {
  readonly #counts = new Map<number, number>();

  add(path: string): void {
    const hash = hashOf(path);
    this.#counts.set(hash, (this.#counts.get(hash) ?? 0) + 1);
  }

  /** Undoes one {@link add}. */
  delete(path: string): void {
    const hash = hashOf(path);
    const count = this.#counts.get(hash) ?? 0;
    if (count > 1) this.#counts.set(hash, count - 1);
    else this.#counts.delete(hash);
  }

  /** The ancestors that may have been added, nearest first. */
  candidatesAbove(path: string): string[] {
    const candidates: string[] = [];
    for (let end = 1, hash = SLASH; end < path.length; end++) {
      const unit = path.charCodeAt(end);
      if ((end === 1 || unit === SLASH) && this.#counts.has(hash)) candidates.push(path.slice(0, end));
      hash = nextHash(hash, unit);
    }
    return candidates.reverse();
  }
}

const SLASH = 47;

const nextHash = (hash: number, unit: number): number => (Math.imul(hash, 0x0100_0193) + unit) | 0;

function hashOf(path: string): number {
  let hash = 0;
  for (let at = 0; at < path.length; at++) hash = nextHash(hash, path.charCodeAt(at));
  return hash;
}
