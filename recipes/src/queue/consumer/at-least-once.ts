/**
 * Delivery `at-least-once`, by Curator's protocol (`lockPath` of its `QueueBuilder`, compatible with it on the same paths):
 *
 *     <lockPath>/<name of the item>      ephemeral: somebody has the item in hand
 *
 * What must always hold:
 * - An item is delivered only when the server has shown our lock on it, made in this session; and it is locked only if it is still there,
 *   which the server checks in the same transaction. Java's consumer makes locks of items that are gone, and deletes them again.
 * - What becomes of an item is one transaction: our lock is deleted, and with it the item, or neither (CURATOR-605). It is sent in the
 *   session of the lock alone. While that session lives, nobody else can have made a lock of the same name.
 * - An item that is tried again stays under its name, and may be locked by others as soon as ours is gone: from then on, only a lock with
 *   our czxid is deleted.
 * - A lock that isn't needed is deleted in its session or goes with it; never later, when the name may be somebody else's.
 * - Bytes that nobody can read are not lost: they go to `errorPath`, or stay. (Curator's consumer deletes them.)
 */
import {
  type CuratorFramework,
  EventType,
  hasCode,
  isRetryable,
  joinPath,
  randomUuid,
  type TransactionOp,
  type WatchedEvent,
  type ZnodeData,
} from 'zookeeper-client-ts';
import { doneUnlessOffline } from '../../closing.ts';
import { Ownership, OwnershipLostError, type OwnershipLostReason } from '../../ownership/ownership.ts';
import { type Attempts, countAttempt, retryTimeOf } from '../item/attempts.ts';
import { refusedAt } from '../item/exactly-once.ts';
import { decodeAttempts, encodeItems } from '../item/item-format.ts';
import type { ItemName } from '../item/item-names.ts';
import type { Settlement } from '../item/message.ts';
import { type DeliveryScope, type ItemTaker, storeAgain, storeItem, type Taken } from './delivery.ts';
import { TransactionBatches } from './transaction-batches.ts';

/** Why an ownership may have ended although our lock may be there: the session decides. */
const doubts: ReadonlySet<OwnershipLostReason> = new Set(['SUSPENDED', 'READ_ONLY', 'LEASE_ENDED']);

/** Before another attempt to delete a lock without a connection, ms. */
const PAUSE_MS = 1_000;

export class AtLeastOnce<T> implements ItemTaker<T> {
  readonly #scope: DeliveryScope<T>;
  /** In the data of our locks: an answer that was lost can't be mistaken for the lock of somebody else. */
  readonly #id: string;
  readonly #locking: TransactionBatches;
  readonly #ending: TransactionBatches;
  /** Settled when there is a folder for locks. Absent until one is needed, and when there may be none. */
  #folder: Promise<void> | undefined;

  constructor(scope: DeliveryScope<T>) {
    this.#scope = scope;
    this.#id = randomUuid(scope.client.random);
    this.#locking = new TransactionBatches(scope.client);
    this.#ending = new TransactionBatches(scope.client);
  }

  async take(item: ItemName): Promise<Taken<T>> {
    for (;;) {
      const lock = new ItemLock(this.#scope, item, this.#ending);
      try {
        const taken = await this.#take(lock);
        if (taken !== undefined) return taken;
      } catch (error) {
        this.#folder = undefined;
        if (isRetryable(error)) await this.#clear(lock);
        throw error;
      }
    }
  }

  close(): void {
    // Locks are given back by those who have them in hand.
  }

  /** Undefined if it has to be tried again. */
  async #take(lock: ItemLock<T>): Promise<Taken<T> | undefined> {
    const { client, lockPath, view } = this.#scope;
    const { itemPath } = lock;
    this.#folder ??= client.createContainers(lockPath);
    await this.#folder;
    const read = () =>
      Promise.allSettled([
        client.getData(lock.path, { watcher: lock.onEvent, decompressed: false }),
        client.getData(itemPath),
      ]);
    let reads: ReturnType<typeof read> | undefined;
    const ops = [
      client.op.check(itemPath),
      client.op.create(lock.path, { mode: 'EPHEMERAL', data: this.#id, compressed: false }),
    ];
    // The reads follow without waiting for the reply, unless a competitor may make them useless.
    const onSent = () => {
      if (!view?.isContended) reads = read();
    };
    let isSentOnce = true;
    const stopListening = client.zookeeper.on('session', () => {
      isSentOnce = false;
    });
    const [locking] = await Promise.allSettled([this.#locking.transaction(ops, onSent)]);
    stopListening();
    if (locking.status === 'rejected' && reads === undefined) {
      const { reason } = locking;
      if (hasCode(reason, 'NO_NODE') && refusedAt(reason) === 0) return { kind: 'gone' };
      // After a lost reply the lock may be ours.
      const isOthers = isSentOnce && hasCode(reason, 'NODE_EXISTS');
      if (isOthers && view?.isTaken(lock.item.name)) return { kind: 'locked', onFreed: (run) => run() };
    }
    let [looking, reading] = await (reads ?? read());
    // Sent again, behind what was read: that was nothing yet, or the lock of somebody before us, whose end has used up the watch.
    if (locking.status === 'fulfilled' && !(looking.status === 'fulfilled' && this.#isOurs(looking.value))) {
      lock.forgetEvents();
      [looking, reading] = await read();
    }
    if (locking.status === 'rejected' && !hasCode(locking.reason, 'NODE_EXISTS')) {
      const { reason } = locking;
      if (!hasCode(reason, 'NO_NODE')) throw reason;
      if (refusedAt(reason) === 0) return { kind: 'gone' };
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

  /** After an unknown outcome: there may be a lock of ours, which nobody knows of. */
  async #clear({ path }: ItemLock<T>): Promise<void> {
    const { client } = this.#scope;
    for (;;) {
      try {
        if (this.#isOurs(await client.getData(path, { decompressed: false }))) await client.delete(path);
        return;
      } catch (error) {
        if (!isRetryable(error)) return;
        await pause(client);
      }
    }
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

const pause = ({ clock }: CuratorFramework): Promise<void> =>
  new Promise((resolve) => void clock.after(PAUSE_MS, resolve));

const isSessionOver = (error: unknown): boolean => hasCode(error, 'SESSION_FAILED', 'CLIENT_CLOSED');

/** An item as it was when it was read. */
interface ReadState {
  readonly attempts: Attempts;
  readonly version: number;
}

/** What an item becomes that stays in its place. */
interface Retry {
  readonly data: Uint8Array;
  /** That it has before. */
  readonly version: number;
  readonly retryAt: number;
}

/** The lock on one item. */
class ItemLock<T> {
  readonly path: string;
  readonly itemPath: string;
  readonly item: ItemName;
  readonly #scope: DeliveryScope<T>;
  readonly #ending: TransactionBatches;
  #held: Ownership | undefined;
  /** Present when it is somebody else's. */
  #onFreed: (() => void) | undefined;
  /** Its watch has fired. */
  #fired: EventType | undefined;
  /** We are about to delete it. */
  #isEnding = false;
  /** Present while lock and item are being deleted. */
  #underWay: Promise<void> | undefined;
  /** Lock and item are gone. */
  #isOver = false;
  #retryAt: number | undefined;
  /** The lock of that name, since the item may have been given to others by us. */
  #mayBeOthers = false;

  constructor(scope: DeliveryScope<T>, item: ItemName, ending: TransactionBatches) {
    this.#scope = scope;
    this.#ending = ending;
    this.item = item;
    this.path = joinPath(scope.lockPath, item.name);
    this.itemPath = joinPath(scope.path, item.name);
  }

  readonly onEvent = ({ type }: WatchedEvent): void => {
    if (type === EventType.None) return;
    this.#fired = type;
    this.#onFired();
  };

  /** They were those of another lock. */
  forgetEvents(): void {
    this.#fired = undefined;
  }

  /** It is somebody else's. */
  awaitFreed(run: () => void): void {
    this.#onFreed = run;
    this.#onFired();
  }

  /** It is ours. */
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
    // Whoever has written to it: it is watched no more, and what comes of it will show.
    if (this.#onFreed !== undefined) return this.#onFreed();
    if (this.#isEnding || this.#held === undefined) return;
    const isDeleted = this.#fired === EventType.NodeDeleted;
    this.#held.end(isDeleted ? 'NODE_DELETED' : 'UNVERIFIED');
    if (isDeleted) this.#scope.onLeft(this.item.name);
  }

  /** The item stays for others, and for us: until then, if that is said, nobody wants it. */
  async giveBack(retryAt?: number): Promise<void> {
    this.#retryAt = retryAt;
    await this.#held?.release();
  }

  settle(settlement: Settlement, { attempts: before, version }: ReadState): Promise<void> {
    const { client, limit } = this.#scope;
    const { attempts, ...counted } = countAttempt(settlement, { before, limit, now: client.clock.wallTime() });
    if (attempts.failed === 0) return this.end(storeAgain(this.#scope, this.item, counted));
    const data = encodeItems(counted.requeued, attempts);
    const storing = storeAgain(this.#scope, this.item, { ...counted, requeued: [] });
    return this.end(storing, { data, version, retryAt: attempts.retryAt });
  }

  /** Deletes the lock, and the item unless it is to be tried again, and stores what is left of it elsewhere, in one transaction. */
  async end(storing: readonly TransactionOp[], retry?: Retry): Promise<void> {
    const reason: unknown = this.#held?.signal.reason;
    if (hasCode<OwnershipLostError>(reason, 'OWNERSHIP_LOST') && !doubts.has(reason.reason)) throw reason;
    this.#isEnding = true;
    this.#mayBeOthers = retry !== undefined;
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
    const { client, errorPath } = this.#scope;
    const { op } = client;
    const change = retry ? op.setData(this.itemPath, retry.data, { version: retry.version }) : op.delete(this.itemPath);
    for (;;) {
      try {
        const ops = [op.delete(this.path), change, ...storing];
        // What has to be stored may be as large as a request can be.
        if (storing.length > 0 || retry !== undefined) await client.transaction(ops);
        else await this.#ending.transaction(ops);
        return;
      } catch (error) {
        // We have done it, and the answer was lost; or somebody has given it other data meanwhile, which have not been tried.
        if (hasCode(error, 'BAD_VERSION')) return await this.#deleteOurs();
        if (!hasCode(error, 'NO_NODE')) throw error;
        const refused = refusedAt(error);
        if (refused === 0) {
          // We have done it, and the answer was lost; or somebody has deleted our lock.
          const stat = await client.checkExists(this.itemPath);
          if (stat === undefined || (retry !== undefined && stat.version !== retry.version)) return;
          throw new OwnershipLostError(this.path, 'NODE_DELETED');
        }
        // Somebody has deleted the item, who cares for no locks: that was its end.
        if (refused === 1) return await client.delete(this.path, { quietly: true });
        await client.createContainers(errorPath ?? this.#scope.path);
      }
    }
  }

  async #delete(): Promise<void> {
    const { client, onLeft, report } = this.#scope;
    this.#isEnding = true;
    const deleted = this.#deleteUnlessOver(client)
      // It has gone with its session, or stays for as long as that lives: nobody else can do anything about it.
      .catch((error: unknown) => (isSessionOver(error) ? undefined : report(error, this.itemPath)))
      .then(() => onLeft(this.item.name, this.#retryAt));
    await doneUnlessOffline(client, deleted);
  }

  async #deleteUnlessOver(client: CuratorFramework): Promise<void> {
    // Whoever has settled it hears what comes of that.
    await this.#underWay?.catch(() => undefined);
    // Of that name there may be somebody else's.
    if (!this.#isOver && this.#fired !== EventType.NodeDeleted) await this.#deleteInSession(client);
  }

  async #deleteOurs(): Promise<void> {
    const { client } = this.#scope;
    const stat = await client.checkExists(this.path);
    if (stat?.czxid === this.#held?.token) await client.delete(this.path, { quietly: true });
  }

  async #deleteInSession(client: CuratorFramework): Promise<void> {
    for (;;) {
      try {
        return await (this.#mayBeOthers ? this.#deleteOurs() : client.delete(this.path, { quietly: true }));
      } catch (error) {
        if (!isRetryable(error)) throw error;
        await pause(client);
      }
    }
  }
}
