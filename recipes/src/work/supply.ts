/** What a `QueueConsumer` needs of a queue. A supply knows the znodes; the consumer knows room, order and callers. */
import type { CuratorFramework, SessionScope } from 'zookeeper-client-ts';
import type { Ownership } from '../ownership/ownership.ts';
import type { Next } from '../waiting/recipe-loop.ts';
import type { Leavable } from './left-items.ts';

/**
 * Opens the supply of one consumer in one session. The previous one has been closed.
 * @param wake makes the consumer ask again, if it has room or the supply is broken
 */
export type OpenSupply<Message> = (scope: SessionScope<CuratorFramework>, wake: () => void) => Supply<Message>;

/**
 * The consumer asks for items only while it has room and the client can write. If `prepare` or a take rejects because of
 * an outage or the end of the session, the consumer asks again. Any other error ends the consumer.
 */
export interface Supply<Message> {
  /** Called before each {@link takeNext}. Returns the work that has to come first, such as a list, if there is any. */
  prepare?(): Promise<void> | undefined;
  /**
   * Starts taking the next item, or says how to wait. It is called repeatedly in one turn while there is room, so those
   * takes can share their requests. Items are handed out in the order of these calls.
   * @param room how many items the consumer would take now
   */
  takeNext(place: PrefetchSlot, room: number): Promise<Take<Message>> | Next<never>;
  /** The consumer has no more room for now. */
  onFull?(): void;
  /** The consumer has stopped taking. In a drain it may go on later. */
  onStop?(): void;
  /** When set, the consumer treats this supply as that of a lost session, and opens another. Call `wake` after setting it. */
  readonly isBroken?: boolean;
  /**
   * Called once: when the consumer has ended and so have all its items, when the session is over, or when the supply is
   * broken. In the last two cases, takes and delivered items may be left. Never rejects.
   */
  close(): Promise<void>;
}

/** An item's place among the `prefetch` of its consumer. */
export interface PrefetchSlot {
  /**
   * Reports what has become of a delivered item, before it ends:
   * - `settling`: its acknowledgement is sent. That makes room, so the next take shares the round trip;
   * - `delivered`: the acknowledgement has failed;
   * - `returning`: it is on its way back to the queue. No item is taken meanwhile, so none overtakes it.
   */
  mark(state: 'settling' | 'delivered' | 'returning'): void;
}

export type Take<Message> = Taken<Message> | NotTaken;

/** An item that the consumer holds. */
export interface Taken<Message> {
  readonly kind: 'taken';
  /** At least one. */
  readonly messages: readonly Message[];
  /** Messages are handed out only while it is held. Undefined if the item is already deleted. */
  readonly held: Ownership | undefined;
  /** Undefined if its messages need no settling. */
  readonly leavable?: Leavable | undefined;
  /** Resolves when the item is settled, given back or lost. Never rejects. */
  readonly ended: Promise<unknown>;
  /**
   * Returns the unsettled messages from index `from` on to the queue; a settlement that is under way goes first. With
   * 0, {@link ended} must follow, also if the session is over. An item with `held` may get this call again.
   */
  giveBack(from: number): void;
  /** Called just before a caller receives the message with this index. */
  onHandOut?(index: number): void;
}

/** The consumer holds nothing, and asks for another item at once. */
export interface NotTaken {
  readonly kind: 'deleted' | 'postponed' | 'locked' | 'unusable';
}
