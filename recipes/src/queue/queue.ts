/**
 * A queue that delivers each item to one consumer, in the order in which the servers received the items (Curator's
 * `DistributedQueue`, compatible with it on the same path).
 *
 * ZooKeeper keeps all items in memory and writes them to its log. A queue suits thousands of small items, not millions
 * or large ones. The servers refuse requests of 1 MiB.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { shareClasses } from 'zookeeper-client-ts/internal';
import type { OptionsFor } from '../serializer/serializer.ts';
import { byName } from './item/item-names.ts';
import { ItemQueue, type QueueOptions } from './item-queue.ts';
import type { PutOptions } from './producer/producer.ts';

/**
 * Delivers each item to one consumer, in the order in which the servers received the items. It suits thousands of small
 * items. The first free consumer gets an item; there is no round robin.
 *
 * When the connection breaks, undelivered messages return to the queue. Delivered ones stay locked, and can be
 * acknowledged after the reconnect. After a lost session, other consumers get them. A single consumer keeps the order
 * in both cases. If the client is closed, others get the messages even while callbacks still run.
 *
 * ```ts
 * await using jobs = new DistributedQueue(client, '/queues/jobs', { serializer: json<Job>() });
 * await jobs.put(job);
 * for await (const message of jobs.consume({ signal, prefetch: 32 })) {
 *   await handle(message.value);
 *   await message.ack();
 * }
 * ```
 */
export class DistributedQueue<T = Uint8Array> extends ItemQueue<T> {
  constructor(client: CuratorFramework, path: string, ...[options = {}]: OptionsFor<T, QueueOptions<T>>) {
    super(client, path, options, { order: byName });
  }

  /**
   * Resolves when the value is stored; waits while the queue is full. Concurrent puts share a transaction, and keep
   * their order.
   * @throws RecipeStateError if the queue closes before the value is sent; ConnectionLossError if the outcome is
   *   unknown; serializer errors and server errors
   */
  put(value: T, options: PutOptions = {}): Promise<void> {
    return this.store('', [value], options);
  }

  /** Like {@link put}, but stores several values in one znode. One consumer receives them all. */
  putMulti(values: readonly T[], options: PutOptions = {}): Promise<void> {
    return this.store('', values, options);
  }
}

shareClasses({ DistributedQueue });
