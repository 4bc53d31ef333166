/**
 * Stores the items of a queue. All puts that arrive during a transaction share the next one. So a thousand puts cost a
 * few round trips and a few syncs of the server's log.
 *
 * What must always hold:
 * - A put resolves when its item is stored, and not before; one that rejects with a refusal has stored nothing. An
 *   answer that was lost doesn't duplicate an item (`queue/item/exactly-once.ts`).
 * - Items are stored in the order in which they were put, also over lost connections.
 * - A refused item does not make other puts fail.
 * - With a limit, puts wait while the queue has that many items (`capacity.ts`).
 * - Every put settles: also when its signal fires, when the queue is closed, and when the client is.
 */
import {
  type CuratorFramework,
  hasCode,
  isRetryable,
  joinPath,
  type MultiResult,
  type TransactionOp,
} from 'zookeeper-client-ts';
import { onAbort } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../../recipe-state.ts';
import { doneUnlessOffline } from '../../waiting/closing.ts';
import { ExactlyOnce, refusedAt } from '../item/exactly-once.ts';
import { BATCH_ITEMS_MAX, QueueRoom } from './capacity.ts';
import { createdPath, findStored } from './stored-items.ts';
import { DuplicateIdError, type KnownIds, UniqueIds } from './unique-ids.ts';

/** The limit of one transaction: a server refuses frames of 1 MiB. */
const BATCH_BYTES_MAX = 256 * 1024;
/** The approximate size of an operation without its data and path. */
const OPERATION_BYTES = 64;

export interface QueueProducerOptions {
  /** How many children the queue may have. */
  readonly maxItems: number;
  readonly report: (error: unknown) => void;
  /** Whether names must be unique apart from their sequence numbers. */
  readonly hasUniqueIds?: boolean | undefined;
}

export interface PutOptions {
  /**
   * Aborting rejects with the signal's reason. An item that has not been sent is not stored. An item that has been sent
   * may still be stored.
   */
  readonly signal?: AbortSignal | undefined;
}

/** A put that has not settled. */
interface Put {
  readonly name: string;
  readonly data: Uint8Array;
  /** Whether to search for the item's path after a lost reply. */
  readonly findsPath: boolean;
  readonly signal: AbortSignal | undefined;
  /** Its batch was refused, perhaps because of another item: it gets a transaction of its own. */
  isAlone: boolean;
  readonly resolve: (path: string | undefined) => void;
  readonly reject: (error: unknown) => void;
}

/** Operations around the items of a transaction: the first for unique ids, the last for the room. */
interface Conditions {
  readonly first: TransactionOp | undefined;
  readonly last: TransactionOp | undefined;
}

/** Stores items below one path. */
export class QueueProducer {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #report: (error: unknown) => void;
  readonly #once: ExactlyOnce;
  readonly #ids: UniqueIds | undefined;
  /** Undefined without a limit. */
  readonly #room: QueueRoom | undefined;
  /** Not sent yet, oldest first. */
  #waiting: Put[] = [];
  /** Puts that have not settled. */
  readonly #open = new Set<Promise<unknown>>();
  #running: Promise<void> | undefined;
  #isClosed = false;

  constructor(client: CuratorFramework, path: string, { maxItems, report, hasUniqueIds }: QueueProducerOptions) {
    this.#client = client;
    this.#path = path;
    this.#report = report;
    this.#once = new ExactlyOnce(client, path, report);
    this.#ids = hasUniqueIds ? new UniqueIds(client, path) : undefined;
    const wanted = () => this.#waiting.length;
    this.#room = Number.isFinite(maxItems) ? new QueueRoom(client, path, { maxItems, wanted, report }) : undefined;
  }

  /**
   * Stores an item.
   * @param name the item's name without the sequence number
   * @throws RecipeStateError if the queue is closed first; ClientClosedError; ConnectionLossError if the outcome is
   *   unknown, or nothing was sent within the client's retry policy; and server errors
   */
  put(name: string, data: Uint8Array, options: PutOptions = {}): Promise<void> {
    // Hide the path from callers: it is missing after a lost reply.
    return this.#putOpen(name, data, { ...options, findsPath: false }) as Promise<unknown> as Promise<void>;
  }

  /** {@link put}, and resolves to the path of the item: undefined if it was gone before its path was known. */
  putAndFind(name: string, data: Uint8Array, options: PutOptions = {}): Promise<string | undefined> {
    return this.#putOpen(name, data, { ...options, findsPath: true });
  }

  #putOpen(name: string, data: Uint8Array, options: PutOptions & Pick<Put, 'findsPath'>): Promise<string | undefined> {
    const stored = this.#put(name, data, options);
    this.#open.add(stored);
    const onSettled = () => void this.#open.delete(stored);
    stored.then(onSettled, onSettled);
    return stored;
  }

  /** Resolves when all earlier puts are stored. Rejects with the first failure among them, or with `signal.reason`. */
  async flush({ signal }: PutOptions = {}): Promise<void> {
    signal?.throwIfAborted();
    const all = Promise.all(this.#open);
    if (signal === undefined) return void (await all);
    await new Promise<void>((resolve, reject) => {
      const stop = onAbort(signal, () => reject(signal.reason));
      all.finally(stop).then(() => resolve(), reject);
    });
  }

  /** Rejects unsent puts. While connected, waits until the sent ones have settled. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#refuseWaiting(this.#closedError());
    this.#room?.onWithdrawn();
    await doneUnlessOffline(this.#client, this.release());
  }

  /** Waits until all puts have settled, then removes the producer's mark and watches. Later puts create them again. */
  async release(): Promise<void> {
    while (this.#running !== undefined) await this.#running;
    await Promise.all([this.#once.close(), this.#room?.close(), this.#ids?.close(this.#report)]);
  }

  async #put(
    name: string,
    data: Uint8Array,
    { signal, findsPath }: PutOptions & Pick<Put, 'findsPath'>,
  ): Promise<string | undefined> {
    if (this.#isClosed) throw this.#closedError();
    signal?.throwIfAborted();
    let stop: (() => void) | undefined;
    try {
      return await new Promise((resolve, reject) => {
        const put = { name, data, findsPath, signal, isAlone: false, resolve, reject };
        stop = signal && onAbort(signal, () => this.#withdraw(put, signal.reason));
        this.#waiting.push(put);
        this.#start();
      });
    } finally {
      stop?.();
    }
  }

  #withdraw(put: Put, reason: unknown): void {
    this.#waiting = this.#waiting.filter((each) => each !== put);
    this.#room?.onWithdrawn();
    put.reject(reason);
  }

  #closedError(): RecipeStateError {
    return new RecipeStateError(`the queue ${this.#path} is closed`, { path: this.#path });
  }

  #refuseWaiting(reason: unknown): void {
    for (const { reject } of this.#waiting.splice(0)) reject(reason);
  }

  /** Puts of the same event loop turn share a transaction. */
  #start(): void {
    this.#running ??= new Promise((resolve) => {
      this.#client.clock.soon(() => this.#run().then(resolve));
    });
  }

  /** Never rejects. */
  async #run(): Promise<void> {
    while (this.#waiting.length > 0) {
      try {
        const { items, guard } = (await this.#room?.find()) ?? { items: BATCH_ITEMS_MAX };
        const known = items > 0 ? await this.#ids?.look() : undefined;
        const next = this.#nextBatch(items);
        const batch = known === undefined ? next : this.#refuseDuplicates(next, known);
        if (batch.length > 0) await this.#store(batch, { first: known?.unchanged, last: guard });
      } catch (error) {
        // The room or the ids can't be read: that holds for all waiting puts.
        this.#refuseWaiting(error);
      }
    }
    // No await since the loop's last check: any later put starts another run.
    this.#running = undefined;
  }

  #nextBatch(room: number): Put[] {
    let count = 0;
    let size = 0;
    for (const { name, data, isAlone } of this.#waiting.slice(0, Math.min(room, BATCH_ITEMS_MAX))) {
      size += data.length + name.length + this.#path.length + OPERATION_BYTES;
      if (count > 0 && size > BATCH_BYTES_MAX) break;
      count++;
      if (isAlone) break;
    }
    return this.#waiting.splice(0, count);
  }

  /** Returns the other puts. */
  #refuseDuplicates(batch: readonly Put[], known: KnownIds): Put[] {
    const added = new Map<string, Put>();
    for (const put of batch) {
      if (known.has(put.name) || added.has(put.name)) {
        const path = joinPath(this.#path, put.name);
        put.reject(new DuplicateIdError(`an item with this id is in the queue: ${path}`, { path }));
      } else added.set(put.name, put);
    }
    return [...added.values()];
  }

  /** The puts of a failed transaction wait again, or are rejected. */
  #onFailed(batch: readonly Put[], { last }: Conditions, error: unknown): void {
    if (this.#ids?.isOutdated(error)) this.#ids.onOutdated();
    else if (last === undefined || !this.#room?.onRefused(error)) {
      if (batch.length === 1 || isRetryable(error) || hasCode(error, 'CLIENT_CLOSED')) {
        for (const { reject } of batch) reject(error);
        return;
      }
      for (const put of batch) put.isAlone = true;
    }
    this.#waiting = batch.filter(({ signal }) => !signal?.aborted).concat(this.#waiting);
    if (this.#isClosed) this.#refuseWaiting(this.#closedError());
  }

  /** Never rejects. */
  async #store(batch: readonly Put[], conditions: Conditions): Promise<void> {
    let results: readonly MultiResult[];
    try {
      results = await this.#create(batch, conditions);
    } catch (error) {
      return this.#onFailed(batch, conditions, error);
    }
    this.#ids?.onStored();
    if (results.length === 0 && batch.some(({ findsPath }) => findsPath)) await this.#resolveWithPaths(batch);
    else for (const [index, { resolve }] of batch.entries()) resolve(createdPath(results[index]));
  }

  /** Finds the paths of a stored batch and settles its puts. The batch is not resent, even if the search fails. */
  async #resolveWithPaths(batch: readonly Put[]): Promise<void> {
    try {
      const zxid = await this.#once.lastZxid();
      const paths = await findStored(this.#client, this.#path, { zxid, stored: batch });
      for (const [index, { resolve }] of batch.entries()) resolve(paths[index]);
    } catch (error) {
      for (const { findsPath, resolve, reject } of batch) findsPath ? reject(error) : resolve(undefined);
    }
  }

  async #create(batch: readonly Put[], { first, last }: Conditions): Promise<readonly MultiResult[]> {
    const { op } = this.#client;
    const ops: TransactionOp[] = batch.map(({ name, data }) =>
      op.create(joinPath(this.#path, name), { mode: 'PERSISTENT_SEQUENTIAL', data }),
    );
    const all = [first, ...ops, last].filter((each) => each !== undefined);
    const start = first === undefined ? 0 : 1;
    for (;;) {
      try {
        return (await this.#once.transaction(all)).slice(start);
      } catch (error) {
        // `ExactlyOnce` puts one operation before ours.
        if (!hasCode(error, 'NO_NODE') || refusedAt(error) !== start + 1) throw error;
        // The queue's own znode, which the server may have deleted when it was empty.
        await this.#client.createContainers(this.#path);
      }
    }
  }
}
