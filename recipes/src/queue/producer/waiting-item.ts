/**
 * Taking an item out of its queue that no consumer has in hand: with the lock that consumers make, in the transaction that deletes it. So nobody
 * gets what was taken out, and nothing is taken out that somebody has.
 */
import {
  type CuratorFramework,
  hasCode,
  type MultiResult,
  parentOf,
  shareClasses,
  type TransactionOp,
  ZooKeeperError,
} from 'zookeeper-client-ts';
import { type ExactlyOnce, refusedAt } from '../item/exactly-once.ts';

/**
 * The item doesn't wait, and nothing was changed:
 * - `IN_HAND`: a consumer has locked it, perhaps ahead of time. If that one fails or gives it back, it is delivered again;
 * - `GONE`: there is no such item any more. It was dealt with, taken out, or stored again under another path (a requeue does that).
 */
export type NotWaitingReason = 'IN_HAND' | 'GONE';

/** What was to be cancelled or rescheduled doesn't wait any more; its `reason` says why. */
export class ItemNotWaitingError extends ZooKeeperError {
  override readonly name = 'ItemNotWaitingError';
  override readonly code = 'ITEM_NOT_WAITING';
  readonly reason: NotWaitingReason;

  constructor(path: string, reason: NotWaitingReason) {
    super(`${path} ${reason === 'GONE' ? 'is not in the queue any more' : 'is in the hands of a consumer'}`, { path });
    this.reason = reason;
  }
}

shareClasses({ ItemNotWaitingError });

/** An item, and where its lock is. */
export interface WaitingItem {
  readonly path: string;
  readonly lock: string;
  /** Any by default. */
  readonly version?: number | undefined;
}

/**
 * Deletes it, and applies what is to come in its place, or does nothing at all. Resolves to the results of that, or to none if only the answer was lost.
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
      // Behind the operation of `once` and the lock.
      if (refusedAt(error) === 2) throw new ItemNotWaitingError(path, 'GONE');
      await client.createContainers(parentOf(lock));
    }
  }
}
