/**
 * Chooses the items that one consumer tries. All pacing is here and in `ConsumerBackoff`: when to list, which item, and when.
 *
 * What must always hold:
 * - The consumers of one client try different items, each the first that is free.
 * - An outdated view is listed again when its items are used up. Where new items may come first, it is also listed
 *   after `itemsBeforeRefresh` items or `msBeforeRefresh`.
 * - Items that return from a pause alternate with the others, so neither starve.
 * - A locked item is skipped, and tried again when the lock is gone. No reservation outlives {@link Reservations.close}.
 */

import type { Clock } from 'zookeeper-client-ts';
import { type Next, pollUntil, SLEEP, sleepFor } from '../../waiting/recipe-loop.ts';
import type { ItemName } from '../item/item-names.ts';
import type { QueueView } from './view.ts';

/** An item that no other consumer of this client tries. */
export interface Reservation {
  readonly item: ItemName;
  /** By the monotonic clock. */
  readonly startedAt: number;
  /** Whether the server has given the item to us. */
  isWon: boolean;
}

/** How a reservation ends. */
export type ReservationEnd =
  /** We have deleted the item, or skip it until the next list. */
  | { readonly kind: 'removed' }
  /** Another client has deleted it. */
  | { readonly kind: 'deleted' }
  /** It stays in the queue, and is not tried for this long. */
  | { readonly kind: 'postponed'; readonly forMs: number }
  /** Another consumer holds it. `onFreed` calls back once that may have changed, perhaps at once. */
  | { readonly kind: 'locked'; readonly onFreed: (run: () => void) => void }
  /** This consumer can't read it, and does not try it again. */
  | { readonly kind: 'unusable' };

export const REMOVED = { kind: 'removed' } as const;
export const DELETED = { kind: 'deleted' } as const;
export const RETURNED = { kind: 'postponed', forMs: 0 } as const;

export interface ReservationOptions {
  /** The consumer lists a changed queue again after this many items. Never by default. */
  readonly itemsBeforeRefresh?: number | undefined;
  /** The consumer also lists a changed queue this long after the last list, in ms. Never by default. */
  readonly msBeforeRefresh?: number | undefined;
  /** How many items the consumer holds at most. 1 by default. */
  readonly prefetch?: number | undefined;
  /** Whether it locks several items together. */
  readonly takesBatches?: boolean | undefined;
  /** Unusable items. The set may outlast these reservations. */
  readonly unusable?: WeakSet<ItemName> | undefined;
}

/** Timers follow the monotonic clock. So a wait for a due time looks this often whether the wall clock has stepped. */
const WALL_CLOCK_CHECK_MS = 1_000;

export class Reservations {
  readonly #view: QueueView;
  readonly #clock: Clock;
  readonly #options: ReservationOptions;
  /** By name. A queue whose path was deleted uses the same names again. */
  readonly #open = new Map<string, Reservation>();
  /** Whether any attempt has ended. Until then, nothing is known of competitors. */
  #hasTried = false;
  #reservedSinceList = 0;
  /** By the monotonic clock. */
  #listedAt = 0;

  constructor(view: QueueView, clock: Clock, options: ReservationOptions = {}) {
    this.#view = view;
    this.#clock = clock;
    this.#options = options;
  }

  get size(): number {
    return this.#open.size;
  }

  /** Lists the queue, if that has to come before the next reservation. */
  prepare(): Promise<void> | undefined {
    if (this.#isFull || !this.#isRefreshDue()) return undefined;
    this.#reservedSinceList = 0;
    return this.#view.refresh().then(() => {
      this.#listedAt = this.#clock.now();
    });
  }

  /**
   * Reserves the next item, or returns how to wait unless the view changes.
   * @param options.isUrgent whether to skip the pause that leaves items to other clients
   */
  reserveNext({ isUrgent = false } = {}): Reservation | Next<never> {
    const view = this.#view;
    // The acknowledgement that has made room would outdate a new list.
    if (this.#isFull && this.#isRefreshDue()) return SLEEP;
    // A list that is due has come first, so no new item waits behind the retries for good.
    let item = this.#next();
    if (item === undefined || !this.#isDue(item)) {
      view.items.resumeSome(this.#clock.now());
      item = this.#next();
    }
    if (item === undefined || !this.#isDue(item)) {
      view.backoff.onIdle();
      const resumeMs = Math.min(view.items.nextResumeAt, view.lookAt) - this.#clock.now();
      if (item === undefined) return Number.isFinite(resumeMs) ? sleepFor(resumeMs) : SLEEP;
      return pollUntil(Math.min(item.dueAt - this.#clock.wallTime(), resumeMs), WALL_CLOCK_CHECK_MS);
    }
    // A pause helps only if the view learns meanwhile what others take.
    const pauseMs = view.followsOthers ? view.backoff.remainingMs() : 0;
    // The first attempt goes alone: consumers that start together would all want the same batch.
    if (this.size > 0 && !this.#hasTried && this.#options.takesBatches) return SLEEP;
    if (pauseMs > 0 && !isUrgent) return sleepFor(pauseMs);
    const reservation = { item, startedAt: this.#clock.now(), isWon: false };
    view.items.reserve(item, this);
    this.#open.set(item.name, reservation);
    this.#reservedSinceList++;
    return reservation;
  }

  /** The items that will probably be reserved next. None if other consumers would take most of them. */
  upcoming(): ItemName[] {
    const { prefetch = 1 } = this.#options;
    if (!this.#view.isForOne || this.size === 0) return [];
    const items: ItemName[] = [];
    for (const item of this.#view.items.free()) {
      if (items.length >= prefetch - this.size || !this.#isDue(item)) break;
      if (this.#mayTry(item)) items.push(item);
    }
    return items;
  }

  /** The server has given us the item. */
  onWon(reservation: Reservation, { isRetry = false } = {}): void {
    this.#view.items.onWon(reservation.item, { isRetry });
    reservation.isWon = true;
    this.#hasTried = true;
    this.#view.backoff.onSuccess(reservation.startedAt);
  }

  /** The program has finished a message. @param startedAt when it received the message, by the monotonic clock */
  onWorked(startedAt: number): void {
    const { takesBatches = false } = this.#options;
    this.#view.backoff.onWorked(this.#clock.now() - startedAt, { takesBatches });
  }

  release(reservation: Reservation, end: ReservationEnd): void {
    const { item } = reservation;
    const view = this.#view;
    if (end.kind === 'unusable') this.#options.unusable?.add(item);
    if (this.#open.get(item.name) !== reservation) return;
    this.#open.delete(item.name);
    this.#hasTried = true;
    const { takesBatches = false } = this.#options;
    if (!reservation.isWon && (end.kind === 'deleted' || end.kind === 'locked'))
      view.onCollision(reservation.startedAt, { takesBatches });
    if (end.kind === 'locked') return end.onFreed(() => view.release(item, this));
    const resumeAt = end.kind === 'postponed' && end.forMs > 0 ? this.#clock.now() + end.forMs : undefined;
    view.release(item, this, { isGone: end.kind === 'removed' || end.kind === 'deleted', resumeAt });
  }

  close(): void {
    this.#open.clear();
    this.#view.releaseAll(this);
  }

  get #isFull(): boolean {
    return this.#open.size >= (this.#options.prefetch ?? 1);
  }

  #isRefreshDue(): boolean {
    const view = this.#view;
    if (view.needsRefresh) return true;
    if (!view.isOutdated) return false;
    const { itemsBeforeRefresh = Number.POSITIVE_INFINITY, msBeforeRefresh = Number.POSITIVE_INFINITY } = this.#options;
    if (this.#reservedSinceList >= itemsBeforeRefresh || this.#clock.now() - this.#listedAt >= msBeforeRefresh)
      return true;
    const next = this.#next();
    return next === undefined || !this.#isDue(next);
  }

  #next(): ItemName | undefined {
    const { items } = this.#view;
    items.resumeOne(this.#clock.now());
    for (const item of items.free()) if (this.#mayTry(item)) return item;
    return undefined;
  }

  #mayTry(item: ItemName): boolean {
    return !this.#open.has(item.name) && !this.#options.unusable?.has(item);
  }

  #isDue({ dueAt }: ItemName): boolean {
    return dueAt === 0 || dueAt <= this.#clock.wallTime();
  }
}
