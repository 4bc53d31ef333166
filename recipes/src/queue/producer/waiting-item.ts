/**
 * Removes an item that no consumer holds. The transaction that deletes the item also creates its consumer lock. So a
 * removed item is never delivered, and a held item is never removed.
 */
import {
  type CuratorFramework,
  hasCode,
  type MultiResult,
  parentOf,
  type TransactionOp,
  ZooKeeperError,
} from 'zookeeper-client-ts';
import { shareClasses } from 'zookeeper-client-ts/internal';
import { type ExactlyOnce, refusedAt } from '../item/exactly-once.ts';

/**
 * Why an item is not waiting. In both cases nothing was changed:
 * - `IN_HAND`: a consumer has locked it, perhaps by prefetching. If that consumer fails or gives it back, it is
 *   delivered again;
 * - `GONE`: there is no such item any more. It was consumed, removed, or stored again under another path (a requeue
 *   does that).
 */
export type NotWaitingReason = 'IN_HAND' | 'GONE';

/** The item to cancel or reschedule is no longer waiting; `reason` says why. */
export class ItemNotWaitingError extends ZooKeeperError {
  override readonly name = 'ItemNotWaitingError';
  override readonly code = 'ITEM_NOT_WAITING';
  readonly reason: NotWaitingReason;

  constructor(path: string, reason: NotWaitingReason) {
    super(`${path} ${reason === 'GONE' ? 'is not in the queue any more' : 'is held by a consumer'}`, { path });
    this.reason = reason;
  }
}

shareClasses({ ItemNotWaitingError });

/** An item, and where its lock is. */
export interface WaitingItem {
  readonly path: string;
  readonly lock: string;
  /** The required version of the item. By default any version matches. */
  readonly version?: number | undefined;
}

/**
 * Deletes the item and applies `instead` in one transaction. Resolves to the results of `instead`, or to an empty list
 * if they were applied but the reply was lost.
 * @throws ItemNotWaitingError; BadVersionError if it has another version
 */
export async function takeOut(
  client: CuratorFramework,
  once: ExactlyOnce,
  { path, lock, version }: WaitingItem,
  instead: readonly TransactionOp[] = [],
): Promise<readonly MultiResult[]> {
  const { op } = client;
  for (;;) {
    try {
      const results = await once.transaction([
        op.create(lock, { mode: 'EPHEMERAL', data: '', compressed: false }),
        op.delete(path, { version }),
        op.delete(lock),
        ...instead,
      ]);
      return results.slice(3);
    } catch (error) {
      if (hasCode(error, 'NODE_EXISTS')) throw new ItemNotWaitingError(path, 'IN_HAND');
      if (!hasCode(error, 'NO_NODE')) throw error;
      // Operations 0 and 1 are the mark of `once` and the lock.
      if (refusedAt(error) === 2) throw new ItemNotWaitingError(path, 'GONE');
      await client.createContainers(parentOf(lock));
    }
  }
}
