import type { ZnodePath } from './znode-path.ts';

/** Knows the path of each id in a {@link PathIndex}. */
export interface IndexedPaths<Id extends number> {
  hasPath(id: Id, path: ZnodePath): boolean;
  pathOf(id: Id): string;
}

/**
 * Finds an id (0 to 2^31 - 2) by the bytes of its path: hash tables with linear probing. They are sharded, so that
 * growing one doesn't stall the server.
 *
 * Clients choose paths, and the hash has no secret. So probing is limited, and what doesn't fit goes into a `Map`.
 * Colliding paths then cost a constant factor.
 */
export class PathIndex<Id extends number> {
  readonly #paths: IndexedPaths<Id>;
  readonly #shards: Shard[] = Array.from({ length: 1 << SHARD_BITS }, () => ({ cells: new Int32Array(16), size: 0 }));
  readonly #overflow = new Map<string, Id>();

  constructor(paths: IndexedPaths<Id>) {
    this.#paths = paths;
  }

  get size(): number {
    return this.#shards.reduce((sum, { size }) => sum + size, this.#overflow.size);
  }

  get(path: ZnodePath): Id | undefined {
    const { hash } = path;
    const { cells } = this.#shardOf(hash);
    for (let probe = 0; probe < PROBES_MAX; probe++) {
      const at = cellOf(cells, hash, probe);
      const id = ((cells[at + 1] as number) - 1) as Id;
      if (id < 0) break;
      if (cells[at] === hash && this.#paths.hasPath(id, path)) return id;
    }
    return this.#overflow.size === 0 ? undefined : this.#overflow.get(path.toString());
  }

  /** Adds a path that the index lacks. */
  add({ hash }: ZnodePath, id: Id): void {
    const shard = this.#shardOf(hash);
    if (shard.size * 4 >= shard.cells.length) this.#grow(shard);
    this.#insert(shard, hash, id);
  }

  /** Removes a path that was added with this id. */
  delete(path: ZnodePath, id: Id): void {
    const shard = this.#shardOf(path.hash);
    for (let probe = 0; probe < PROBES_MAX; probe++) {
      const at = cellOf(shard.cells, path.hash, probe);
      if (shard.cells[at + 1] !== id + 1) continue;
      closeGap(shard.cells, at);
      shard.size--;
      return;
    }
    this.#overflow.delete(path.toString());
  }

  #insert(shard: Shard, hash: number, id: Id): void {
    const { cells } = shard;
    for (let probe = 0; probe < PROBES_MAX; probe++) {
      const at = cellOf(cells, hash, probe);
      if (cells[at + 1] !== 0) continue;
      cells[at] = hash;
      cells[at + 1] = id + 1;
      shard.size++;
      return;
    }
    this.#overflow.set(this.#paths.pathOf(id), id);
  }

  #grow(shard: Shard): void {
    const { cells } = shard;
    shard.cells = new Int32Array(cells.length * 2);
    shard.size = 0;
    for (let at = 0; at < cells.length; at += 2) {
      if (cells[at + 1] !== 0) this.#insert(shard, cells[at] as number, ((cells[at + 1] as number) - 1) as Id);
    }
  }

  #shardOf(hash: number): Shard {
    return this.#shards[hash >>> (32 - SHARD_BITS)] as Shard;
  }
}

interface Shard {
  /** Pairs of hash and id + 1; the latter is 0 in an empty pair. At most half are in use. Indices are masked to fit. */
  cells: Int32Array;
  size: number;
}

const SHARD_BITS = 5;
export const PROBES_MAX = 100;

const cellOf = (cells: Int32Array, hash: number, probe: number): number => ((hash + probe) << 1) & (cells.length - 1);

/** Empties a pair. Later pairs move up if a search for them would otherwise end at the gap. */
function closeGap(cells: Int32Array, emptied: number): void {
  const mask = cells.length - 1;
  let gap = emptied;
  for (let at = (gap + 2) & mask; cells[at + 1] !== 0; at = (at + 2) & mask) {
    // No pair is further from its first cell, however long a client has made the run of used cells.
    if (((at - gap) & mask) >= 2 * PROBES_MAX) break;
    const hash = cells[at] as number;
    if (((at - cellOf(cells, hash, 0)) & mask) < ((at - gap) & mask)) continue;
    cells[gap] = hash;
    cells[gap + 1] = cells[at + 1] as number;
    gap = at;
  }
  cells[gap + 1] = 0;
}
