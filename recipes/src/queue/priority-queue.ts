/**
 * A queue whose items have priorities: lower numbers come first, and items of equal priority keep their order
 * (Curator's `DistributedPriorityQueue`, compatible with it on the same path).
 *
 * A requeued item keeps its priority. (Curator's requeue loses it: the item then comes before all others that aren't
 * negative.)
 */
import { type CuratorFramework, InvalidArgumentError } from 'zookeeper-client-ts';
import { shareClasses } from 'zookeeper-client-ts/internal';
import type { OptionsFor } from '../serializer/serializer.ts';
import { byName, priorityLabel } from './item/item-names.ts';
import { ItemQueue, type QueueOptions } from './item-queue.ts';
import type { PutOptions } from './producer/producer.ts';

/** Options of a {@link DistributedPriorityQueue}. */
export interface PriorityQueueOptions<T> extends QueueOptions<T> {
  /**
   * How many items a consumer takes before it checks for more urgent ones: 16 by default. Items that it has already
   * prefetched are delivered first.
   */
  readonly minItemsBeforeRefresh?: number | undefined;
}

/**
 * A queue that delivers the item with the lowest priority number first.
 *
 * Items of equal priority keep their order. A requeued item keeps its priority.
 */
export class DistributedPriorityQueue<T = Uint8Array> extends ItemQueue<T> {
  constructor(client: CuratorFramework, path: string, ...[options = {}]: OptionsFor<T, PriorityQueueOptions<T>>) {
    const { minItemsBeforeRefresh = 16 } = options;
    if (!(Number.isSafeInteger(minItemsBeforeRefresh) && minItemsBeforeRefresh >= 0))
      throw new InvalidArgumentError(
        'minItemsBeforeRefresh',
        `${String(minItemsBeforeRefresh)} is not a whole number from 0 on`,
      );
    super(client, path, options, {
      recipe: 'DistributedPriorityQueue',
      order: byName,
      itemsBeforeRefresh: Math.max(minItemsBeforeRefresh, 1),
    });
  }

  /**
   * As `DistributedQueue.put`.
   * @param priority a 32-bit integer; lower ones come first
   */
  put(value: T, priority: number, options: PutOptions = {}): Promise<void> {
    return this.putMulti([value], priority, options);
  }

  /** Like {@link put}, but stores several values in one znode. One consumer receives them all. */
  async putMulti(values: readonly T[], priority: number, options: PutOptions = {}): Promise<void> {
    await this.store(() => toPriorityLabel(priority), values, options);
  }
}

shareClasses({ DistributedPriorityQueue });

function toPriorityLabel(priority: number): string {
  if (typeof priority !== 'number' || (priority | 0) !== priority)
    throw new InvalidArgumentError('priority', `${String(priority)} is not a 32-bit integer`);
  return priorityLabel(priority);
}
