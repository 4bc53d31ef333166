/**
 * Finds the items that may have killed a consumer, so that only their runs cost a write (`item/crashes.ts`).
 *
 * Such an item was locked before. A running consumer has seen that lock. A new one has not, and the item is among its first.
 * So the transactions of its first locks also create and delete a child of the item. That leaves a trace in the item's
 * `cversion`, which outlasts the session, and which no other client minds.
 */
import { joinPath, type Stat, type TransactionOp } from 'zookeeper-client-ts';

/** So many urgent or retried items may come before those that a crashed consumer has held. */
const SPARE_LOCKS = 32;

export class FirstLocks {
  /** How many more locks leave a trace. Undefined before the first list. */
  #left: number | undefined;

  /** In a queue that is empty at first, an item can only be locked while the consumer watches. */
  onListed(items: number, prefetch: number): void {
    this.#left ??= items > 0 ? prefetch + SPARE_LOCKS : 0;
  }

  /** The operations to add to the transaction of a lock. */
  traceFor(itemPath: string): TransactionOp[] {
    if (!this.#left) return [];
    const path = joinPath(itemPath, 'locked');
    return [
      { kind: 'create', path, data: '', compressed: false },
      { kind: 'delete', path },
    ];
  }

  onLocked(): void {
    if (this.#left) this.#left--;
  }

  /** An ACL, a quota or a schema forbids the child. The consumer does without. */
  onRefused(): void {
    this.#left = 0;
  }
}

/** @param trace what our own lock has added */
export const hasEarlierTrace = ({ cversion }: Stat, trace: readonly TransactionOp[]): boolean =>
  cversion > trace.length;
