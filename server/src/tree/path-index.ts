import type { Znode } from './znode.ts';

/**
 * A sharded map from path to znode. A single map of a million paths takes a quarter of a second to grow, and one shard
 * about a millisecond. Sharding also lifts a map's limit of 2^24 entries.
 *
 * The shard depends on the length and the end of a path, where siblings differ. Paths with equal endings fall into few
 * shards, which is still correct and no worse than one map.
 */
export class PathIndex {
  readonly #shards: readonly Map<string, Znode>[] = Array.from({ length: SHARDS }, () => new Map<string, Znode>());
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(path: string): Znode | undefined {
    return this.#shardOf(path).get(path);
  }

  /** Maps the path to this znode. @returns whether the path is new */
  set(path: string, node: Znode): boolean {
    const shard = this.#shardOf(path);
    const before = shard.size;
    shard.set(path, node);
    const added = shard.size - before;
    this.#size += added;
    return added === 1;
  }

  delete(path: string): void {
    if (this.#shardOf(path).delete(path)) this.#size--;
  }

  /** In no particular order. */
  *entries(): Generator<[path: string, node: Znode]> {
    for (const shard of this.#shards) yield* shard;
  }

  #shardOf(path: string): Map<string, Znode> {
    let hash = path.length;
    for (let i = Math.max(0, path.length - HASHED_UNITS); i < path.length; i++) {
      hash = (Math.imul(hash, 31) + path.charCodeAt(i)) | 0;
    }
    // Every masked value is a valid shard index.
    return this.#shards[(hash ^ (hash >>> 15)) & (SHARDS - 1)] as Map<string, Znode>;
  }
}

/** A power of two. */
const SHARDS = 64;

/** How many UTF-16 units at the end of a path are hashed. A sequence number has ten. */
const HASHED_UNITS = 8;
