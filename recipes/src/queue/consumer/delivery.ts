/** Two ways to get an item out of a queue, for `QueueConsumer`: what they are given, and what may come of it. */
import { type CuratorFramework, joinPath, type SessionId, type TransactionOp } from 'zookeeper-client-ts';
import type { Ownership } from '../../ownership/ownership.ts';
import type { AttemptLimit } from '../item/attempts.ts';
import { encodeItems } from '../item/item-format.ts';
import { ITEM_PREFIX, type ItemName } from '../item/item-names.ts';
import type { ReadItem, Settlement } from '../item/message.ts';
import type { QueueView } from '../item/view.ts';

/**
 * - `at-least-once`: an item is locked, delivered, and deleted when it is acknowledged. Whoever crashes in between, or loses the session,
 *   leaves it to others, who get it again.
 * - `at-most-once`: an item is deleted, then delivered. Nobody gets it twice; what a consumer that crashes had in hand is lost.
 */
export type Delivery = 'at-least-once' | 'at-most-once';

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
  /** The consumer holds the item no more. With a time, the item is still there, and must not be tried before. */
  readonly onLeft: (name: string, retryAt?: number) => void;
  /** The consumer has deleted the item. Called before `onLeft`. */
  readonly onDeleted?: (name: string) => void;
  /** What is known of other consumers. It saves requests for items that they get. */
  readonly view?: Pick<QueueView, 'isContended' | 'isTaken'>;
}

/** It is ours. */
export interface TakenItem<T> {
  readonly kind: 'taken';
  readonly path: string;
  readonly items: readonly ReadItem<T>[];
  readonly held: Ownership | undefined;
  readonly settle: (settlement: Settlement) => Promise<void>;
}

/** What came of the wish to have an item. */
export type Taken<T> =
  | TakenItem<T>
  /** Somebody has had it, or `onLeft` was told when it may be tried. */
  | { readonly kind: 'gone' }
  /** Somebody else has it in hand. `onFreed` calls back once that may have changed, perhaps at once. */
  | { readonly kind: 'locked'; readonly onFreed: (run: () => void) => void }
  /** It can't be read, was reported, and stays where it is. */
  | { readonly kind: 'unusable' };

/** Gets items, and sees to their end. */
export interface ItemTaker<T> {
  /** Rejects with what waiting may cure, and with SessionFailedError. */
  take(item: ItemName): Promise<Taken<T>>;
  /** Reads items that will probably be taken next. They stay in the queue. */
  readAhead?(items: readonly ItemName[]): void;
  close(): void;
}

/** Stores again what a settlement leaves of an item. */
export function storeAgain(
  { client, path, errorPath }: Pick<DeliveryScope<unknown>, 'client' | 'path' | 'errorPath'>,
  { label }: ItemName,
  { requeued, rejected }: Settlement,
): TransactionOp[] {
  return [
    ...(requeued.length > 0 ? [storeItem(client, path, { label, data: encodeItems(requeued) })] : []),
    ...(rejected.length > 0 && errorPath !== undefined
      ? [storeItem(client, errorPath, { label, data: encodeItems(rejected) })]
      : []),
  ];
}

/** At the end of a queue, under the name that it had without its number (CURATOR-56, 224). */
export const storeItem = (
  { op }: CuratorFramework,
  path: string,
  { label, data }: { readonly label: string; readonly data: Uint8Array },
): TransactionOp => op.create(joinPath(path, `${ITEM_PREFIX}${label}`), { mode: 'PERSISTENT_SEQUENTIAL', data });
