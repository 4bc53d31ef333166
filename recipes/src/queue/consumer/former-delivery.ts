/** Types that the sub-path `/queue-delivery` has published. The consumer does not use them. */
import type { CuratorFramework, SessionId } from 'zookeeper-client-ts';
import type { Ownership } from '../../ownership/ownership.ts';
import type { AttemptLimit } from '../item/attempts.ts';
import type { ItemName } from '../item/item-names.ts';
import type { ReadItem, Settlement } from '../item/message.ts';
import type { Competition } from './delivery.ts';

/** One consumer, in one session. */
export interface DeliveryScope<T> {
  /** For `at-least-once`, bound to the session. */
  readonly client: CuratorFramework;
  readonly sessionId: SessionId;
  readonly path: string;
  readonly lockPath: string;
  readonly errorPath: string | undefined;
  /** @throws DeserializationError */
  readonly read: (path: string, data: Uint8Array) => readonly ReadItem<T>[];
  /** Puts something into the queue again. */
  readonly requeue: (label: string, data: Uint8Array) => Promise<void>;
  /** @param item the path of the item that the error is about */
  readonly report: (error: unknown, item?: string) => void;
  /** How often items are tried, if there is a limit. */
  readonly limit?: AttemptLimit | undefined;
  /**
   * Called when the consumer no longer holds the item. With `retryAt`, the item exists and must not be tried earlier.
   */
  readonly onLeft: (name: string, retryAt?: number) => void;
  /** The consumer has deleted the item. Called before `onLeft`. */
  readonly onDeleted?: (name: string) => void;
  /** What is known of other consumers. It saves requests for items that they get. */
  readonly view?: Competition;
}

/** An item that this consumer has taken. */
export interface TakenItem<T> {
  readonly kind: 'taken';
  readonly path: string;
  readonly items: readonly ReadItem<T>[];
  readonly held: Ownership | undefined;
  readonly settle: (settlement: Settlement) => Promise<void>;
}

/** The result of an attempt to take an item. */
export type Taken<T> =
  | TakenItem<T>
  /** The item is deleted, or `onLeft` has received the time of its next attempt. */
  | { readonly kind: 'gone' }
  /** Another consumer holds the item. `onFreed` calls back once that may have changed, perhaps at once. */
  | { readonly kind: 'locked'; readonly onFreed: (run: () => void) => void }
  /** The item is unreadable. It has been reported, and stays in the queue. */
  | { readonly kind: 'unusable' };

/** Takes and settles items in one delivery mode. */
export interface ItemTaker<T> {
  /** May reject with a retryable error or with SessionFailedError. */
  take(item: ItemName): Promise<Taken<T>>;
  /** Reads items that will probably be taken next. They stay in the queue. */
  readAhead?(items: readonly ItemName[]): void;
  close(): void;
}
