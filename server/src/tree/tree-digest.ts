import type { Znode, ZnodeColumns } from './znode.ts';
import { isReserved } from './znode-path.ts';

/** The digest version in snapshots and transactions. Older versions are obsolete. */
export const DIGEST_VERSION = 2;

/**
 * The digest of a tree (AdHash, version 2; Apache ZooKeeper's `DigestCalculator` and `AdHash`): the sum, modulo 2^64,
 * of a CRC-32 for each znode. Two servers with the same digest at the same zxid have the same tree.
 *
 * It is updated lazily. A changed znode is queued, and its CRC is recomputed when the sum is read or the queue is full.
 * A burst of creates below one parent computes that parent once. The znodes below /zookeeper don't count.
 *
 * Invariants: the sum equals the sum of the digest column. A znode with an outdated digest is marked as stale and
 * queued.
 */
export class TreeDigest {
  readonly #columns: ZnodeColumns;
  /** The queue is the first `#notedCount` entries. It may hold deleted znodes and duplicates. */
  readonly #noted = new Int32Array(NOTED_MAX);
  #notedCount = 0;
  /** The sum in two 32-bit halves, which are exact as numbers and need no allocation. */
  #high = 0;
  #low = 0;

  constructor(columns: ZnodeColumns) {
    this.#columns = columns;
  }

  /** Unsigned 64 bits. */
  get sum(): bigint {
    this.#settle();
    return (BigInt(this.#high) << 32n) | BigInt(this.#low);
  }

  /** A znode is new, or will be changed in this step. */
  changed(node: Znode): void {
    if (this.#columns.isStale(node)) return;
    if (this.#notedCount === NOTED_MAX) this.#settle();
    this.#columns.setStale(node, true);
    this.#noted[this.#notedCount++] = node;
  }

  /** A znode is about to vanish. */
  removed(node: Znode): void {
    this.#columns.setStale(node, false);
    this.#replace(node, 0);
  }

  #settle(): void {
    for (let i = 0; i < this.#notedCount; i++) {
      const node = this.#noted[i] as Znode;
      if (!this.#columns.isStale(node)) continue;
      this.#columns.setStale(node, false);
      this.#replace(node, this.#digestOf(node));
    }
    this.#notedCount = 0;
  }

  #replace(node: Znode, digest: number): void {
    const difference = digest - this.#columns.digestOf(node);
    if (difference === 0) return;
    this.#columns.setDigest(node, digest);
    const low = this.#low + difference;
    this.#low = low >>> 0;
    if (low > 0xffff_ffff) this.#high = (this.#high + 1) >>> 0;
    else if (low < 0) this.#high = (this.#high - 1) >>> 0;
  }

  #digestOf(node: Znode): number {
    // Reserved znodes may differ between otherwise equal servers, because each server counts quota usage itself.
    return isReserved(this.#columns.pathBytes(node)) ? 0 : this.#columns.crcOf(node);
  }
}

/** The size of the queue. Recomputing this many znodes takes well under a millisecond. */
const NOTED_MAX = 1024;
