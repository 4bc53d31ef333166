/**
 * Delivery `at-least-once`, by Curator's protocol (`lockPath` of its `QueueBuilder`, compatible with it on the same
 * paths):
 *
 *     <lockPath>/<name of the item>      ephemeral: the lock of the consumer that holds the item
 *
 * What must always hold:
 * - An item is delivered only after the server has shown our lock on it, created in this session. The transaction that
 *   creates the lock checks that the item exists. (Curator's consumer also locks deleted items, then removes those
 *   locks.)
 * - One transaction deletes both lock and item (CURATOR-605). It is sent only in the lock's session. While that session
 *   lives, no other consumer can have created a lock of the same name.
 * - A retried item keeps its name, and others may lock it as soon as our lock is gone. From then on, we delete a lock
 *   only if it has our czxid.
 * - An unneeded lock is deleted in its session or expires with it. In a later session the name may belong to another
 *   consumer.
 * - Every request is bookkeeping: it ends with a reply or with the session. So no lock of ours is ever unknown to us.
 * - Unreadable items are not lost: they go to `errorPath`, or stay. (Curator's consumer deletes them.)
 */
import {
  type CuratorFramework,
  EventType,
  hasCode,
  joinPath,
  type TransactionOp,
  type WatchedEvent,
  type ZnodeData,
} from 'zookeeper-client-ts';
import { bookkeeping, randomUuid, tryTransaction } from 'zookeeper-client-ts/internal';
import { Ownership, OwnershipLostError, type OwnershipLostReason } from '../../ownership/ownership.ts';
import { doneUnlessOffline } from '../../waiting/closing.ts';
import { type Attempts, countAttempt, retryTimeOf } from '../item/attempts.ts';
import { decodeAttempts, encodeItems } from '../item/item-format.ts';
import type { ItemName } from '../item/item-names.ts';
import type { Settlement } from '../item/message.ts';
import { deleteLock } from './delete-lock.ts';
import { type DeliveryScope, type ItemTaker, storeAgain, storeItem, type Taken } from './delivery.ts';
import { TransactionBatches } from './transaction-batches.ts';

/** Reasons that end an ownership although the lock may still exist. It does if the session survives. */
const doubts: ReadonlySet<OwnershipLostReason> = new Set(['SUSPENDED', 'READ_ONLY', 'LEASE_ENDED']);

/** The view has seen another consumer's lock, and will also see its end. */
const seenLocked: Taken<never> = { kind: 'locked', onFreed: (run) => run() };

export class AtLeastOnce<T> implements ItemTaker<T> {
  readonly #scope: DeliveryScope<T>;
  readonly #client: CuratorFramework;
  /** The data of our locks. After a lost reply it distinguishes our lock from another consumer's. */
  readonly #id: string;
  /** An acknowledgement and the next lock share a transaction. */
  readonly #batches: TransactionBatches;
  /** Resolves when the locks' parent exists. Undefined before the first lock, and when the parent may be gone. */
  #folder: Promise<void> | undefined;

  constructor(scope: DeliveryScope<T>) {
    this.#scope = scope;
    this.#id = randomUuid(scope.client.random);
    this.#client = bookkeeping(scope.client);
    this.#batches = new TransactionBatches(this.#client);
  }

  async take(item: ItemName): Promise<Taken<T>> {
    for (;;) {
      const lock = new ItemLock(this.#scope, item, this.#batches);
      try {
        const taken = await this.#take(lock);
        if (taken !== undefined) return taken;
      } catch (error) {
        this.#folder = undefined;
        throw error;
      }
    }
  }

  close(): void {
    // The holder of each lock releases it.
  }

  /** Returns undefined if the caller must try again. */
  async #take(lock: ItemLock<T>): Promise<Taken<T> | undefined> {
    const { lockPath, view } = this.#scope;
    const client = this.#client;
    const { itemPath } = lock;
    this.#folder ??= client.createContainers(lockPath);
    await this.#folder;
    const read = () =>
      Promise.allSettled([
        client.getData(lock.path, { watcher: lock.onEvent, decompressed: false }),
        client.getData(itemPath),
      ]);
    let reads: ReturnType<typeof read> | undefined;
    const checkItem: TransactionOp = { kind: 'check', path: itemPath };
    const createLock: TransactionOp = {
      kind: 'create',
      path: lock.path,
      mode: 'EPHEMERAL',
      data: this.#id,
      compressed: false,
    };
    // The reads follow without waiting for the reply, unless a competitor may make them useless.
    const onSent = () => {
      if (!view?.isContended) reads = read();
    };
    const isFutile = () => view?.isTaken(lock.item.name) === true;
    if (view?.isLive) this.#batches.widen();
    const locking = await this.#batches.transaction([checkItem, createLock], { onSent, isFutile });
    if (locking.kind === 'dropped') return seenLocked;
    const refusal = locking.kind === 'refused' ? locking : undefined;
    if (refusal !== undefined && reads === undefined) {
      if (refusal.code === 'NO_NODE' && refusal.op === checkItem) return { kind: 'gone' };
      // After a lost reply the lock may be ours.
      if (refusal.code === 'NODE_EXISTS' && !refusal.wasResent && isFutile()) return seenLocked;
    }
    let [looking, reading] = await (reads ?? read());
    // The transaction was resent after the reads. They saw no lock, or an earlier consumer's lock whose deletion used
    // up the watch.
    const mayBeOurs = refusal === undefined || (refusal.code === 'NODE_EXISTS' && refusal.wasResent);
    if (mayBeOurs && !(looking.status === 'fulfilled' && this.#isOurs(looking.value))) {
      lock.forgetEvents();
      [looking, reading] = await read();
    }
    if (refusal !== undefined && refusal.code !== 'NODE_EXISTS') {
      if (refusal.code !== 'NO_NODE') throw refusal.error;
      if (refusal.op === checkItem) return { kind: 'gone' };
      // The server deletes containers that are empty.
      this.#folder = undefined;
      return undefined;
    }
    if (looking.status === 'rejected') {
      // Somebody has deleted it in between.
      if (hasCode(looking.reason, 'NO_NODE')) return undefined;
      throw looking.reason;
    }
    if (!this.#isOurs(looking.value)) return { kind: 'locked', onFreed: (run) => lock.awaitFreed(run) };
    const held = lock.hold(looking.value);
    if (reading.status === 'rejected') {
      await lock.giveBack();
      if (hasCode(reading.reason, 'NO_NODE')) return { kind: 'gone' };
      throw reading.reason;
    }
    return this.#deliver(lock, held, reading.value);
  }

  #isOurs({ data, stat }: ZnodeData): boolean {
    return stat.ephemeralOwner === this.#scope.sessionId && data.toString() === this.#id;
  }

  async #deliver(lock: ItemLock<T>, held: Ownership, { data, stat }: ZnodeData): Promise<Taken<T>> {
    const { client, errorPath, read, report } = this.#scope;
    try {
      const items = read(lock.itemPath, data);
      const attempts = decodeAttempts(data);
      const retryAt = retryTimeOf(attempts, client.clock.wallTime());
      if (retryAt !== undefined) {
        await lock.giveBack(retryAt);
        return { kind: 'gone' };
      }
      const settle = (settlement: Settlement) => lock.settle(settlement, { attempts, version: stat.version });
      return { kind: 'taken', path: lock.itemPath, items, held, settle };
    } catch (error) {
      report(error, lock.itemPath);
      if (errorPath === undefined) {
        await lock.giveBack();
        return { kind: 'unusable' };
      }
      await lock.end([storeItem(client, errorPath, { label: lock.item.label, data })]);
      return { kind: 'gone' };
    }
  }
}

const isSessionOver = (error: unknown): boolean => hasCode(error, 'SESSION_FAILED', 'CLIENT_CLOSED');

/** An item as it was when it was read. */
interface ReadState {
  readonly attempts: Attempts;
  readonly version: number;
}

/** The update of an item that keeps its place for another attempt. */
interface Retry {
  readonly data: Uint8Array;
  /** The item's version before the update. */
  readonly version: number;
  readonly retryAt: number;
}

/** The lock on one item. */
class ItemLock<T> {
  readonly path: string;
  readonly itemPath: string;
  readonly item: ItemName;
  readonly #scope: DeliveryScope<T>;
  readonly #batches: TransactionBatches;
  #held: Ownership | undefined;
  /** Set when another consumer holds the lock. */
  #onFreed: (() => void) | undefined;
  /** The event that fired the lock's watch. */
  #fired: EventType | undefined;
  /** We are about to delete the lock. */
  #isEnding = false;
  /** Present while lock and item are being deleted. */
  #underWay: Promise<void> | undefined;
  /** Lock and item are gone. */
  #isOver = false;
  #retryAt: number | undefined;
  /** We may have deleted our lock already, so a lock of this name may belong to another consumer. */
  #mayBeOthers = false;

  constructor(scope: DeliveryScope<T>, item: ItemName, batches: TransactionBatches) {
    this.#scope = scope;
    this.#batches = batches;
    this.item = item;
    this.path = joinPath(scope.lockPath, item.name);
    this.itemPath = joinPath(scope.path, item.name);
  }

  readonly onEvent = ({ type }: WatchedEvent): void => {
    if (type === EventType.None) return;
    this.#fired = type;
    this.#onFired();
  };

  /** Discards the events of an earlier lock of the same name. */
  forgetEvents(): void {
    this.#fired = undefined;
  }

  /** Calls `run` when another consumer's lock changes or is deleted. */
  awaitFreed(run: () => void): void {
    this.#onFreed = run;
    this.#onFired();
  }

  /** Takes ownership of a lock that the server has shown to be ours. */
  hold({ stat }: ZnodeData): Ownership {
    const { client, sessionId } = this.#scope;
    this.#held = new Ownership({
      client,
      path: this.path,
      token: stat.czxid,
      sessionId,
      id: '',
      release: () => this.#delete(),
    });
    this.#onFired();
    return this.#held;
  }

  #onFired(): void {
    if (this.#fired === undefined) return;
    // A write also uses up the watch. The next attempt finds out whether the lock still exists.
    if (this.#onFreed !== undefined) return this.#onFreed();
    if (this.#isEnding || this.#held === undefined) return;
    const isDeleted = this.#fired === EventType.NodeDeleted;
    this.#held.end(isDeleted ? 'NODE_DELETED' : 'UNVERIFIED');
    if (isDeleted) this.#scope.onLeft(this.item.name);
  }

  /** Releases the lock and leaves the item in the queue. With `retryAt`, the item is not tried before that time. */
  async giveBack(retryAt?: number): Promise<void> {
    this.#retryAt = retryAt;
    await this.#held?.release();
  }

  settle(settlement: Settlement, { attempts: before, version }: ReadState): Promise<void> {
    const { client, limit } = this.#scope;
    const counted = countAttempt(settlement, { before, limit, now: client.clock.wallTime() });
    const { attempts } = counted;
    if (attempts.failed === 0) return this.end(storeAgain(this.#scope, this.item, counted));
    const data = encodeItems(counted.requeued, attempts);
    const storing = storeAgain(this.#scope, this.item, { ...counted, requeued: [] });
    return this.end(storing, { data, version, retryAt: attempts.retryAt });
  }

  /** In one transaction: deletes the lock, deletes the item (or updates it for a retry), and applies `storing`. */
  async end(storing: readonly TransactionOp[], retry?: Retry): Promise<void> {
    const reason: unknown = this.#held?.isHeld() ? undefined : this.#held?.signal.reason;
    if (hasCode<OwnershipLostError>(reason, 'OWNERSHIP_LOST') && !doubts.has(reason.reason)) throw reason;
    this.#isEnding = true;
    this.#mayBeOthers ||= retry !== undefined;
    this.#underWay = this.#end(storing, retry);
    try {
      await this.#underWay;
    } catch (error) {
      this.#isEnding = false;
      this.#onFired();
      throw error;
    } finally {
      this.#underWay = undefined;
    }
    this.#isOver = true;
    this.#held?.end('RELEASED');
    if (retry === undefined) this.#scope.onDeleted?.(this.item.name);
    this.#scope.onLeft(this.item.name, retry?.retryAt);
  }

  async #end(storing: readonly TransactionOp[], retry: Retry | undefined): Promise<void> {
    const { errorPath } = this.#scope;
    const client = bookkeeping(this.#scope.client);
    const { op } = client;
    const unlock = op.delete(this.path);
    const change = retry ? op.setData(this.itemPath, retry.data, { version: retry.version }) : op.delete(this.itemPath);
    const ops = [unlock, change, ...storing];
    // A transaction with data is not batched: it may be as large as the request limit.
    const hasData = storing.length > 0 || retry !== undefined;
    for (;;) {
      const outcome = await (hasData ? tryTransaction(client, ops) : this.#batches.transaction(ops));
      if (outcome.kind !== 'refused') return;
      // Either our write succeeded and its reply was lost, or another client wrote new data, which is still untried.
      if (outcome.code === 'BAD_VERSION') return await this.#deleteOurs();
      if (outcome.code !== 'NO_NODE') throw outcome.error;
      if (outcome.op === unlock) {
        // Either our transaction succeeded and its reply was lost, or another client deleted our lock.
        const stat = await client.checkExists(this.itemPath);
        if (stat === undefined || (retry !== undefined && stat.version !== retry.version)) return;
        throw new OwnershipLostError(this.path, 'NODE_DELETED');
      }
      // A client that ignores locks has deleted the item. Only the lock is left to delete.
      if (outcome.op === change) return await client.delete(this.path, { quietly: true });
      await client.createContainers(errorPath ?? this.#scope.path);
    }
  }

  async #delete(): Promise<void> {
    const { client, onLeft, report } = this.#scope;
    this.#isEnding = true;
    const deleted = this.#deleteUnlessOver()
      // The lock has expired with its session, or stays until it does. We can only report the error.
      .catch((error: unknown) => (isSessionOver(error) ? undefined : report(error, this.itemPath)))
      .then(() => onLeft(this.item.name, this.#retryAt));
    await doneUnlessOffline(client, deleted);
  }

  async #deleteUnlessOver(): Promise<void> {
    // The caller that settled the message receives this error.
    await this.#underWay?.catch(() => undefined);
    // Once our lock is gone, a lock of that name may belong to another consumer.
    if (!this.#isOver && this.#fired !== EventType.NodeDeleted) await this.#deleteOurs();
  }

  #deleteOurs(): Promise<void> {
    const client = bookkeeping(this.#scope.client);
    return deleteLock(client, this.path, async () => {
      const mayBeOthers = this.#mayBeOthers;
      this.#mayBeOthers = true;
      return !mayBeOthers || (await client.checkExists(this.path))?.czxid === this.#held?.token;
    });
  }
}
