/**
 * A consumer of a queue: claims items in its client's `QueueView`, takes them, and hands them out in their order.
 *
 * What must always hold:
 * - An outdated view is listed again when its items are used up. Where new items may come first, it is also listed
 *   after `itemsBeforeRefresh` items or `msBeforeRefresh`.
 * - The consumer tries the first free item. It skips a locked one, and tries it again when the lock is gone.
 * - At most `prefetch` znodes are taken and not settled. Then no others are taken until half of them are handed out,
 *   because those that are taken in one turn share a transaction.
 * - An acknowledgement makes room as soon as it is sent. The next lock follows it, in the same round trip.
 * - With `at-least-once`, no item is handed out whose lock is uncertain.
 * - With `at-most-once`, an item is deleted only for a caller that waits for it.
 * - A consumer that ends returns its undelivered items to the queue. No claim outlives the consumer or its session.
 */
import {
  ClientClosedError,
  type CuratorFramework,
  hasCode,
  isRetryable,
  joinPath,
  type SessionScope,
  type Timer,
} from 'zookeeper-client-ts';
import { onAbort } from 'zookeeper-client-ts/internal';
import { LimitedCalls } from '../../limited-call.ts';
import type { Ownership } from '../../ownership/ownership.ts';
import { doneUnlessOffline } from '../../waiting/closing.ts';
import { WakeUp } from '../../waiting/wake-up.ts';
import type { AttemptLimit } from '../item/attempts.ts';
import type { ItemName, QueueOrder } from '../item/item-names.ts';
import { type QueueMessage, type Settlement, ZnodeInHand } from '../item/message.ts';
import { UnreadableItems } from '../item/unreadable-items.ts';
import { QueueView, type ViewUser } from '../item/view.ts';
import { AtLeastOnce } from './at-least-once.ts';
import { AtMostOnce } from './at-most-once.ts';
import type { Delivery, DeliveryScope, ItemTaker, Taken, TakenItem } from './delivery.ts';

/** A queue, as its consumers know it. */
export interface ConsumedQueue<T>
  extends Pick<DeliveryScope<T>, 'path' | 'lockPath' | 'errorPath' | 'read' | 'requeue' | 'report'> {
  readonly client: CuratorFramework;
  readonly order: QueueOrder;
  /** The consumer lists a changed queue again after this many items. */
  readonly itemsBeforeRefresh: number;
  /** The consumer also lists a changed queue this long after the last list, in ms. */
  readonly msBeforeRefresh: number;
  readonly reportUnknownChildren: (names: readonly string[]) => void;
}

export interface ConsumerOptions {
  readonly delivery: Delivery;
  readonly prefetch: number;
  readonly limit?: AttemptLimit | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Called when the consumer has ended and holds no item. */
  readonly onEnd: () => void;
}

/** The pause before a retry when no event is certain to arrive, in ms. */
const PAUSE_MS = 1_000;
/** Timers wait no longer than this. */
const WAIT_MS_MAX = 3_600_000;

/** The consumer's state in one session. It owns the claims in the view. */
interface SessionState<T> {
  readonly view: QueueView;
  /** By name, from the claim until the item is settled or turns out to be somebody else's. */
  readonly slots: Map<string, Slot<T>>;
  /** The slots whose acknowledgement is under way. */
  readonly acknowledged: Set<Slot<T>>;
  /** Each ends the claim of an item that waits for its next attempt. */
  readonly postponed: Set<Timer>;
  isOver: boolean;
}

/** An item that is being taken, or was taken. */
interface Slot<T> {
  readonly item: ItemName;
  readonly session: SessionState<T>;
  /** The znode is known to be deleted. */
  isGone: boolean;
  /** Set when the taker holds the item no more. */
  left: { readonly retryAt: number | undefined } | undefined;
  /** The item's lock, with `at-least-once`. */
  held: Ownership | undefined;
  /** Messages not delivered yet. Undefined until the server has replied. */
  messages: QueueMessage<T>[] | undefined;
  /** When its first message was handed out, by the monotonic clock. */
  handedOutAt?: number;
  /** Stores the last `count` messages again. Used when the znode is already deleted. */
  storeAgain: (count: number) => Promise<void>[];
}

interface Waiter<T> {
  readonly resolve: (result: IteratorResult<QueueMessage<T>, undefined>) => void;
  readonly reject: (error: unknown) => void;
}

/** Why the consumer ended: its user closed it, or a permanent error occurred. */
type End = { readonly kind: 'closed' } | { readonly kind: 'failed'; readonly error: unknown };

/** The consumer starts with the first call of `next`. */
export class QueueConsumer<T> implements AsyncIterator<QueueMessage<T>, undefined> {
  readonly #queue: ConsumedQueue<T>;
  readonly #options: ConsumerOptions;
  readonly #wakeUp: WakeUp;
  readonly #ending = new AbortController();
  #end: End | undefined;
  #stopListening: (() => void)[] = [];
  /** Background work that `return` waits for. These promises never reject. */
  readonly #work = new Set<Promise<void>>();
  #isStarted = false;
  #takenSinceList = 0;
  /** By the monotonic clock, ms. */
  #listedAt = 0;
  /** The slots of the present session. */
  #slots = new Map<string, Slot<T>>();
  #acknowledged = new Set<Slot<T>>();
  /** Items that this consumer can't read, and has reported. */
  readonly #unusable = new WeakSet<ItemName>();
  readonly #unreadable: UnreadableItems;
  /** True from when half of `prefetch` is delivered until `prefetch` is reached again. */
  #isFilling = true;
  /** Items that are requested or taken but not delivered, in delivery order. */
  readonly #pending: Slot<T>[] = [];
  readonly #waiters: Waiter<T>[] = [];

  constructor(queue: ConsumedQueue<T>, options: ConsumerOptions) {
    this.#queue = queue;
    this.#options = options;
    this.#unreadable = new UnreadableItems(queue.client, queue.path);
    this.#wakeUp = new WakeUp(queue.client.clock);
  }

  /**
   * Rejects, once, with the signal's reason, with ClientClosedError, or with a server error. After that the iterator is
   * done.
   */
  next(): Promise<IteratorResult<QueueMessage<T>, undefined>> {
    this.#start();
    return new Promise((resolve, reject) => {
      this.#waiters.push({ resolve, reject });
      this.#handOut();
      this.#wakeUp.call();
    });
  }

  /** Ends the consumer and returns all unsettled items to the queue. Waits for that only while connected. */
  async return(): Promise<IteratorReturnResult<undefined>> {
    this.stop();
    for (const { held } of this.#slots.values()) this.#release(held);
    const done = async () => {
      while (this.#work.size > 0) await Promise.all(this.#work);
    };
    await doneUnlessOffline(this.#queue.client, done());
    return { done: true, value: undefined };
  }

  /** Ends the consumer. Delivered messages stay with their receivers until they are settled. */
  stop(): void {
    this.#finish({ kind: 'closed' });
  }

  #start(): void {
    if (this.#isStarted || this.#end !== undefined) return;
    this.#isStarted = true;
    const { client } = this.#queue;
    const { signal } = this.#options;
    if (signal?.aborted) return this.#finish({ kind: 'failed', error: signal.reason });
    this.#stopListening = [
      client.on('state', this.#wakeUp.call),
      client.on('lifecycle', this.#wakeUp.call),
      ...(signal ? [onAbort(signal, () => this.#finish({ kind: 'failed', error: signal.reason }))] : []),
    ];
    this.#track(this.#run());
  }

  #finish(end: End): void {
    if (this.#end !== undefined) return;
    this.#end = end;
    for (const stop of this.#stopListening) stop();
    this.#ending.abort(new ClientClosedError(`the consumer has ended: ${this.#queue.path}`));
    for (const slot of this.#pending.splice(0)) this.#giveBack(slot);
    this.#wakeUp.call();
    this.#handOut();
    this.#tellIfOver();
  }

  // Looking for items.

  /** Never rejects. */
  async #run(): Promise<void> {
    const { client, path, order, report, itemsBeforeRefresh, msBeforeRefresh } = this.#queue;
    const user: ViewUser = {
      needsEveryChange: Number.isFinite(itemsBeforeRefresh) || Number.isFinite(msBeforeRefresh),
      onChange: () => {
        if (this.#hasRoom) this.#wakeUp.call();
      },
      onUnknownChildren: this.#queue.reportUnknownChildren,
    };
    const lockPath = this.#options.delivery === 'at-least-once' ? this.#queue.lockPath : undefined;
    const view = QueueView.enter(client, { path, order, lockPath }, user);
    while (this.#end === undefined) {
      this.#wakeUp.clear();
      try {
        if (client.lifecycle === 'LATENT') await this.#wakeUp.sleep();
        else
          await client.withSession((scope) => this.#consumeIn(scope, view), {
            mode: 'FAIL',
            signal: this.#ending.signal,
          });
      } catch (error) {
        if (hasCode(error, 'SESSION_FAILED') || this.#end !== undefined) continue;
        if (!isRetryable(error) && !hasCode(error, 'NOT_READ_ONLY')) this.#finish({ kind: 'failed', error });
        else await this.#wakeUp.sleep({ timeoutMs: PAUSE_MS });
      }
    }
    await view.exit(user, report);
  }

  async #consumeIn(scope: SessionScope<CuratorFramework>, view: QueueView): Promise<void> {
    const session: SessionState<T> = {
      view,
      slots: new Map(),
      acknowledged: new Set(),
      postponed: new Set(),
      isOver: false,
    };
    this.#slots = session.slots;
    this.#acknowledged = session.acknowledged;
    const taker = this.#takerIn(scope, session);
    const stop = onAbort(scope.signal, this.#wakeUp.call);
    try {
      while (this.#end === undefined && !scope.signal.aborted) await this.#lookFor(session, taker);
    } finally {
      stop();
      taker.close();
      session.isOver = true;
      for (const timer of session.postponed) timer.cancel();
      view.releaseAll(session);
    }
  }

  #takerIn({ client, sessionId }: SessionScope<CuratorFramework>, { view, slots }: SessionState<T>): ItemTaker<T> {
    const { path, lockPath, errorPath, read, requeue, report } = this.#queue;
    const onDeleted = (name: string): void => {
      const slot = slots.get(name);
      if (slot !== undefined) slot.isGone = true;
    };
    const onLeft = (name: string, retryAt?: number): void => {
      const slot = slots.get(name);
      if (slot === undefined) return;
      slot.left = { retryAt };
      // Otherwise `take` is still under way, and its result decides.
      if (slot.messages !== undefined) this.#vacate(slot);
    };
    const { limit } = this.#options;
    const scope = { path, lockPath, errorPath, read, requeue, report, limit, sessionId, view, onDeleted, onLeft };
    return this.#options.delivery === 'at-least-once'
      ? new AtLeastOnce({ ...scope, client })
      : new AtMostOnce({ ...scope, client: this.#queue.client });
  }

  /** Takes as many items as there is room for. Then lists the queue, or sleeps. */
  async #lookFor(session: SessionState<T>, taker: ItemTaker<T>): Promise<void> {
    const { prefetch } = this.#options;
    const { client } = this.#queue;
    const { view } = session;
    this.#wakeUp.clear();
    // A request would wait for the connection, and might be sent after the consumer has ended.
    if (!client.connected) return this.#wakeUp.sleep({ timeoutMs: PAUSE_MS });
    this.#isFilling ||= this.#pending.length <= prefetch / 2;
    while (this.#hasRoom) {
      const [item] = this.#nextItems(session, 1);
      if (this.#isRefreshDue(view, item)) {
        // The acknowledgement that has made room would outdate the new list.
        if (session.slots.size >= prefetch) return this.#wakeUp.sleep();
        this.#takenSinceList = 0;
        await view.refresh();
        this.#listedAt = client.clock.now();
        return;
      }
      const waitMs = view.waitMsFor(item);
      // After a collision attempts go one at a time: a whole batch would probably collide again.
      const isProbing = view.hasJustCollided && this.#pending.some(({ messages }) => messages === undefined);
      if (item === undefined || isProbing) return this.#wakeUp.sleep();
      if (waitMs > 0) return this.#wakeUp.sleep({ timeoutMs: Math.min(waitMs, WAIT_MS_MAX) });
      this.#take(session, taker, item);
    }
    if (this.#isFull) this.#isFilling = false;
    // Other consumers would take most of what this one reads ahead.
    if (view.isForOne && session.slots.size > 0) {
      taker.readAhead?.(this.#nextItems(session, prefetch - session.slots.size).filter((item) => this.#isDue(item)));
    }
    await this.#wakeUp.sleep();
  }

  get #isFull(): boolean {
    return this.#slots.size - this.#acknowledged.size >= this.#options.prefetch;
  }

  get #hasRoom(): boolean {
    const { delivery } = this.#options;
    if (this.#end !== undefined || this.#isFull) return false;
    const isWanted = delivery === 'at-least-once' ? this.#isFilling : this.#pending.length < this.#waiters.length;
    return isWanted && this.#queue.client.state !== 'READ_ONLY';
  }

  #isRefreshDue(view: QueueView, next: ItemName | undefined): boolean {
    if (view.needsRefresh) return true;
    const { client, itemsBeforeRefresh, msBeforeRefresh } = this.#queue;
    const isOld = this.#takenSinceList >= itemsBeforeRefresh || client.clock.now() - this.#listedAt >= msBeforeRefresh;
    return view.isOutdated && (isOld || next === undefined || !this.#isDue(next));
  }

  #isDue({ dueAt }: ItemName): boolean {
    return dueAt <= this.#queue.client.clock.wallTime();
  }

  #nextItems({ view, slots }: SessionState<T>, count: number): ItemName[] {
    const items: ItemName[] = [];
    for (const item of view.items.free()) {
      if (items.length >= count) break;
      if (!this.#unusable.has(item) && !slots.has(item.name)) items.push(item);
    }
    return items;
  }

  // Taking items, and handing them out.

  #take(session: SessionState<T>, taker: ItemTaker<T>, item: ItemName): void {
    const slot: Slot<T> = {
      item,
      session,
      isGone: false,
      left: undefined,
      held: undefined,
      messages: undefined,
      storeAgain: () => [],
    };
    session.view.items.claim(item, session);
    session.slots.set(item.name, slot);
    this.#pending.push(slot);
    this.#takenSinceList++;
    const startedAt = this.#queue.client.clock.now();
    const taking = async () => {
      try {
        this.#onTaken(slot, await taker.take(item), startedAt);
      } catch (error) {
        this.#removePending(slot);
        this.#onFailed(item, error);
        this.#vacate(slot);
      }
      this.#handOut();
      this.#wakeUp.call();
    };
    this.#track(taking());
  }

  #onTaken(slot: Slot<T>, taken: Taken<T>, startedAt: number): void {
    const { item, session } = slot;
    const { view } = session;
    if (taken.kind !== 'taken') this.#removePending(slot);
    switch (taken.kind) {
      case 'taken':
        view.onSuccess(startedAt);
        if (slot.left !== undefined) this.#vacate(slot);
        return this.#onOurs(slot, taken);
      case 'gone':
        if (slot.left === undefined) {
          view.onCollision(startedAt);
          slot.isGone = true;
        }
        return this.#vacate(slot);
      case 'unusable':
        this.#unusable.add(item);
        this.#track(this.#unreadable.note(item.name).catch(this.#reporterOf(item)));
        return this.#vacate(slot);
      case 'locked':
        view.onCollision(startedAt);
        session.slots.delete(item.name);
        return taken.onFreed(() => view.release(item, session));
    }
  }

  #onOurs(slot: Slot<T>, taken: TakenItem<T>): void {
    const { path, items, held } = taken;
    const hasErrorPath = this.#queue.errorPath !== undefined;
    const calls = new LimitedCalls(this.#queue.client, path);
    slot.held = held;
    const settle = (settlement: Settlement) => this.#settle(slot, taken, settlement);
    const toMessages = (items: TakenItem<T>['items']) =>
      new ZnodeInHand({ path, held, settle, items, hasErrorPath, calls }).messages;
    // The messages of a deleted znode can be settled independently.
    slot.messages = held === undefined ? items.flatMap((item) => toMessages([item])) : [...toMessages(items)];
    slot.storeAgain = (count) =>
      items.slice(-count).map(({ payload }) => taken.settle({ requeued: [payload], rejected: [], isUntried: true }));
    if (this.#end !== undefined) return this.#giveBack(slot);
    if (items.length > 0) return;
    // The znode holds no messages, so no caller would settle it.
    this.#removePending(slot);
    const settling = taken.settle({ requeued: [], rejected: [] }).catch(this.#reporterOf(slot.item));
    this.#track(settling.then(() => this.#vacate(slot)));
  }

  #settle(slot: Slot<T>, { held, settle }: TakenItem<T>, settlement: Settlement): Promise<void> {
    const { view, acknowledged } = slot.session;
    const takesBatches = held !== undefined && this.#options.prefetch > 1;
    if (slot.handedOutAt !== undefined) view.onWorked(slot.handedOutAt, { takesBatches });
    const settling = settle(settlement);
    // A message that is stored again may have to come next.
    if (held?.isHeld() && settlement.requeued.length + settlement.rejected.length === 0) {
      acknowledged.add(slot);
      settling.catch(() => acknowledged.delete(slot));
      this.#wakeUp.call();
    }
    return settling;
  }

  #onFailed(item: ItemName, error: unknown): void {
    if (isRetryable(error) || hasCode(error, 'NOT_READ_ONLY', 'SESSION_FAILED', 'CLIENT_CLOSED')) return;
    // Any other error would occur for every item.
    const isItsOwn = hasCode(error, 'DATA_INCONSISTENCY', 'FRAME_TOO_LARGE');
    if (!isItsOwn) return this.#finish({ kind: 'failed', error });
    this.#unusable.add(item);
    this.#reporterOf(item)(error);
  }

  #reporterOf({ name }: ItemName): (error: unknown) => void {
    return (error) => this.#queue.report(error, joinPath(this.#queue.path, name));
  }

  /** Makes room for another item, and ends the claim: now, or when the item's next attempt is due. */
  #vacate(slot: Slot<T>): void {
    const { item, session, isGone, left } = slot;
    const { view, slots, acknowledged, postponed } = session;
    acknowledged.delete(slot);
    if (slots.get(item.name) !== slot) return;
    slots.delete(item.name);
    if (left?.retryAt === undefined || session.isOver) view.release(item, session, { isGone });
    else {
      const { clock } = this.#queue.client;
      const timer = clock.after(Math.max(left.retryAt - clock.wallTime(), 0), () => {
        postponed.delete(timer);
        view.release(item, session);
      });
      postponed.add(timer);
    }
    this.#wakeUp.call();
    this.#tellIfOver();
  }

  #removePending(slot: Slot<T>): void {
    const index = this.#pending.indexOf(slot);
    if (index >= 0) this.#pending.splice(index, 1);
  }

  #handOut(): void {
    while (this.#waiters.length > 0) {
      const [slot] = this.#pending;
      if (slot === undefined || slot.messages === undefined) break;
      if (slot.held?.isHeld() === false) {
        // The lock became uncertain or was lost before delivery.
        this.#shiftPending();
        this.#giveBack(slot);
        continue;
      }
      const value = slot.messages.shift();
      slot.handedOutAt ??= this.#queue.client.clock.now();
      if (slot.messages.length === 0) {
        this.#shiftPending();
        if (slot.held === undefined) this.#vacate(slot);
      }
      if (value !== undefined) this.#waiters.shift()?.resolve({ done: false, value });
    }
    if (this.#end !== undefined) this.#settleWaiters(this.#end);
  }

  /** Removes the first pending item, which may make room for others. */
  #shiftPending(): void {
    this.#pending.shift();
    this.#wakeUp.call();
  }

  #settleWaiters(end: End): void {
    if (end.kind === 'failed' && this.#waiters.length > 0) {
      this.#end = { kind: 'closed' };
      this.#waiters.shift()?.reject(end.error);
    }
    for (const { resolve } of this.#waiters.splice(0)) resolve({ done: true, value: undefined });
  }

  // Giving back.

  /** Returns undelivered messages to the queue. If their znode is already deleted, stores them again. */
  #giveBack(slot: Slot<T>): void {
    const { item, held, messages = [], storeAgain } = slot;
    this.#release(held);
    const { length } = messages.splice(0);
    if (held !== undefined || length === 0) return;
    for (const storing of storeAgain(length)) this.#track(storing.catch(this.#reporterOf(item)));
    this.#vacate(slot);
  }

  #release(held: Ownership | undefined): void {
    if (held !== undefined) this.#track(held.release());
  }

  /** `work` must not reject. */
  #track(work: Promise<void>): void {
    const tracked = work.then(() => {
      this.#work.delete(tracked);
      this.#tellIfOver();
    });
    this.#work.add(tracked);
  }

  #tellIfOver(): void {
    if (this.#end !== undefined && this.#work.size === 0 && this.#slots.size === 0) this.#options.onEnd();
  }
}
