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
 * - Every request is bookkeeping: it ends with a reply or with the session. So no lock of ours is ever unknown to us.
 * - Unreadable items are not lost: they go to `errorPath`, or stay. (Curator's consumer deletes them.)
 */
import { type CuratorFramework, hasCode, type TransactionOp, type ZnodeData } from 'zookeeper-client-ts';
import { bookkeeping, randomUuid } from 'zookeeper-client-ts/internal';
import { retryTimeOf } from '../item/attempts.ts';
import { decodeAttempts } from '../item/item-format.ts';
import type { ItemName } from '../item/item-names.ts';
import type { Settlement } from '../item/message.ts';
import { type ClaimEnd, DELETED, REMOVED } from '../view/claims.ts';
import { storeItem, type Taker, type TakerScope, type WonItem } from './delivery.ts';
import { ItemLock } from './item-lock.ts';
import { TransactionBatches } from './transaction-batches.ts';

/** The view has seen another consumer's lock, and will also see its end. */
const seenLocked: ClaimEnd = { kind: 'locked', onFreed: (run) => run() };

export class AtLeastOnce<T> implements Taker<T> {
  readonly #scope: TakerScope<T>;
  readonly #client: CuratorFramework;
  /** The data of our locks. After a lost reply it distinguishes our lock from another consumer's. */
  readonly #id: string;
  /** An acknowledgement and the next lock share a transaction. */
  readonly #batches: TransactionBatches;
  /** Resolves when the locks' parent exists. Undefined before the first lock, and when the parent may be gone. */
  #folder: Promise<void> | undefined;

  constructor(scope: TakerScope<T>) {
    this.#scope = scope;
    this.#id = randomUuid(scope.client.random);
    this.#client = bookkeeping(scope.client);
    this.#batches = new TransactionBatches(this.#client);
  }

  async take(item: ItemName): Promise<WonItem<T> | ClaimEnd> {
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

  /** Returns undefined if the caller must try again. */
  async #take(lock: ItemLock): Promise<WonItem<T> | ClaimEnd | undefined> {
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
      if (!view.isContended) reads = read();
    };
    const isFutile = () => view.isTaken(lock.item.name);
    if (view.isLive) this.#batches.widen();
    const locking = await this.#batches.transaction([checkItem, createLock], { onSent, isFutile });
    if (locking.kind === 'dropped') return seenLocked;
    const refusal = locking.kind === 'refused' ? locking : undefined;
    if (refusal !== undefined && reads === undefined) {
      if (refusal.code === 'NO_NODE' && refusal.op === checkItem) return DELETED;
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
      if (refusal.op === checkItem) return DELETED;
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
    lock.hold(looking.value);
    if (reading.status === 'rejected') {
      await lock.held.release();
      if (hasCode(reading.reason, 'NO_NODE')) return DELETED;
      throw reading.reason;
    }
    return this.#deliver(lock, reading.value);
  }

  #isOurs({ data, stat }: ZnodeData): boolean {
    return stat.ephemeralOwner === this.#scope.sessionId && data.toString() === this.#id;
  }

  async #deliver(lock: ItemLock, { data, stat }: ZnodeData): Promise<WonItem<T> | ClaimEnd> {
    const { client, errorPath, read, report } = this.#scope;
    try {
      const items = read(lock.itemPath, data);
      const attempts = decodeAttempts(data);
      const retryAt = retryTimeOf(attempts, client.clock.wallTime());
      if (retryAt !== undefined) {
        const forMs = retryAt - client.clock.wallTime();
        await lock.held.release();
        return { kind: 'postponed', forMs };
      }
      lock.onRead({ attempts, version: stat.version });
      const settle = (settlement: Settlement) => lock.settle(settlement);
      return { kind: 'taken', path: lock.itemPath, items, lock, settle };
    } catch (error) {
      report(error, lock.itemPath);
      if (errorPath === undefined) {
        await lock.held.release();
        return { kind: 'unusable' };
      }
      await lock.end([storeItem(client, errorPath, { label: lock.item.label, data })]);
      return REMOVED;
    }
  }
}
