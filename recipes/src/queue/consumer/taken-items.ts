/** An item of Curator's queues, from when the server has given it to us until its reservation ends. */
import type { Clock } from 'zookeeper-client-ts';
import type { LimitedCalls } from '../../call/limited-call.ts';
import type { Ownership } from '../../ownership/ownership.ts';
import type { Leavable } from '../../work/left-items.ts';
import type { PrefetchSlot, Taken } from '../../work/supply.ts';
import { ItemMessages, type QueueMessage, type Settlement } from '../item/message.ts';
import { REMOVED, type Reservation, type Reservations } from '../view/reservations.ts';
import type { HeldLock, WonItem } from './delivery.ts';

export interface TakenScope {
  readonly reservations: Reservations;
  readonly clock: Clock;
  readonly calls: LimitedCalls;
  readonly hasErrorPath: boolean;
  readonly report: (error: unknown, item: string) => void;
}

/** `at-least-once`: the messages of a znode share its lock, and are settled together. */
export class LockedItem<T> implements Taken<QueueMessage<T>>, Leavable {
  readonly kind = 'taken';
  readonly messages: readonly QueueMessage<T>[];
  readonly held: Ownership;
  readonly ended: Promise<void>;
  readonly leavable: Leavable = this;
  readonly peeks: number;
  readonly #scope: TakenScope;
  readonly #lock: HeldLock;
  readonly #item: ItemMessages<T>;
  #handedOut = 0;
  #handedOutAt = 0;

  constructor(
    scope: TakenScope,
    { reservation, slot, lock }: { reservation: Reservation; slot: PrefetchSlot; lock: HeldLock },
    won: WonItem<T>,
  ) {
    const { reservations, calls, hasErrorPath } = scope;
    const { held } = lock;
    const settle = (settlement: Settlement): Promise<void> => {
      reservations.onWorked(this.#handedOutAt);
      const settling = won.settle(settlement);
      // A message that is stored again may have to come next.
      const isStored = settlement.requeued.length + settlement.rejected.length > 0;
      if (isStored || !held.isHeld()) return settling;
      slot.mark('settling');
      settling.catch(() => slot.mark('delivered'));
      return settling;
    };
    this.#scope = scope;
    const { path, items, failed } = won;
    const handedOut = () => this.#handedOut;
    this.#item = new ItemMessages({ path, items, failed, held, hasErrorPath, calls, settle, handedOut });
    this.#lock = lock;
    this.peeks = lock.peeks;
    this.messages = this.#item.messages;
    this.held = held;
    this.ended = lock.ended.then((end) => reservations.release(reservation, end));
    lock.onRelease = () => {
      slot.mark('returning');
      return this.#item.progress;
    };
  }

  get unsettled(): number {
    return this.#handedOut - this.#item.settled;
  }

  leave(): void {
    this.#lock.leave();
  }

  onHandOut(index: number): void {
    this.#handedOut = index + 1;
    if (index === 0) this.#handedOutAt = this.#scope.clock.now();
  }

  giveBack(from: number): void {
    // Otherwise the last verdict on the delivered messages returns the others.
    if (from === 0 || !this.#item.expectOnly(from)) void this.held.release();
  }
}

/** `at-most-once`: the znode is deleted, so its messages are settled independently. It ends when all are handed out. */
export class DeletedItem<T> implements Taken<QueueMessage<T>> {
  readonly kind = 'taken';
  readonly messages: readonly QueueMessage<T>[];
  readonly held = undefined;
  readonly ended: Promise<void>;
  readonly #scope: TakenScope;
  readonly #won: WonItem<T>;
  readonly #end: () => void;
  #handedOutAt = 0;

  constructor(scope: TakenScope, reservation: Reservation, won: WonItem<T>) {
    const { reservations, calls, hasErrorPath } = scope;
    const settle = (settlement: Settlement): Promise<void> => {
      reservations.onWorked(this.#handedOutAt);
      return won.settle(settlement);
    };
    this.#scope = scope;
    this.#won = won;
    this.messages = won.items.flatMap(
      (item) =>
        new ItemMessages({
          path: won.path,
          items: [item],
          failed: won.failed,
          held: undefined,
          settle,
          hasErrorPath,
          calls,
        }).messages,
    );
    let onEnded: () => void;
    this.ended = new Promise((resolve) => (onEnded = resolve));
    this.#end = () => {
      reservations.release(reservation, REMOVED);
      onEnded();
    };
  }

  onHandOut(index: number): void {
    if (index === 0) this.#handedOutAt = this.#scope.clock.now();
    if (index === this.messages.length - 1) this.#end();
  }

  giveBack(from: number): void {
    const { path, items, settle } = this.#won;
    const storing = items
      .slice(from)
      .map(({ payload }) =>
        settle({ requeued: [payload], rejected: [], isUntried: true }).catch((error: unknown) =>
          this.#scope.report(error, path),
        ),
      );
    void Promise.all(storing).then(this.#end);
  }
}
