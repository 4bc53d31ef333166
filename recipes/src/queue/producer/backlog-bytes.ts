/**
 * The bound of a queue's items in bytes. No znode has their sum, so a producer measures it: it lists the items, and reads
 * the stats of some. That is rare:
 *
 * - A short queue is within the bound whatever its items are, which one stat shows.
 * - Between two measurements, a producer adds up what it stores. The numbers of its items show how many the others have
 *   stored, and it assumes that those are like its own.
 *
 * What must always hold: only a measurement refuses a put. Producers that send at the same moment can exceed the bound by
 * one transaction each.
 */

import { type CuratorFramework, hasCode, joinPath, type Stat, ZooKeeperError } from 'zookeeper-client-ts';
import { compareCounters, getOrCreate, internalsOf, shareClasses } from 'zookeeper-client-ts/internal';
import { checkWhole } from '../../call/recipe-arguments.ts';
import { frameLimitsOf } from '../../requests/batches.ts';
import { childrenOf } from '../../requests/listing.ts';
import { UnreadableItems } from '../item/unreadable-items.ts';

/** The items of the queue would take more than `maxBacklogBytes`. Nothing was stored. */
export class QueueFullError extends ZooKeeperError {
  override readonly name = 'QueueFullError';
  override readonly code = 'QUEUE_FULL';
}

shareClasses({ QueueFullError });

const MIB = 2 ** 20;
/** What an item counts besides its data. */
const ITEM_BYTES = 100;
/** For such an item, another round trip costs little. So a producer that was idle does not store it on old knowledge. */
const LARGE_BYTES = 64 * 1024;
/** A producer looks again when the queue may have grown by this part of the bound. */
const STEP = 1 / 8;
/** Follow-ups may exceed the bound by this part of it. Otherwise a consumer that puts could never make room. */
const FOLLOW_UP_ROOM = 1 / 2;
/** How many stats a measurement reads: first one for so many items, and more if the queue seems half full. */
const SAMPLES = { min: 32, itemsEach: 16, max: 1_024, confirming: 4_096 };
/** A longer queue is listed at most once in a millisecond for each {@link ITEMS_PER_MS} items. */
const SHORT_ITEMS_MAX = 1_000;
const ITEMS_PER_MS = 10;
/** A client forgets the queues before the last so many. */
const QUEUES_MAX = 1_000;

export const weightOf = ({ data }: { readonly data: Uint8Array }): number => data.length + ITEM_BYTES;

/** @throws InvalidArgumentError */
export function checkBacklogBytes(bytes = 64 * MIB): number {
  if (bytes !== Number.POSITIVE_INFINITY)
    checkWhole('maxBacklogBytes', bytes, { min: 1, max: Number.MAX_SAFE_INTEGER });
  return bytes;
}

const ofClients = new WeakMap<CuratorFramework, Map<string, BacklogBytes>>();

/** A client's objects of one queue share what they know, so an object for each request measures no more often. */
export function backlogBytesOf(client: CuratorFramework, path: string, max: number): BacklogBytes {
  const known = getOrCreate(ofClients, client, () => new Map());
  const bytes = getOrCreate(known, `${max}${path}`, () => new BacklogBytes(client, path, max));
  const [oldest] = known.size > QUEUES_MAX ? known.keys() : [];
  if (oldest !== undefined) known.delete(oldest);
  return bytes;
}

interface Measurement {
  /** Of the queue's path. Undefined if it showed no items. */
  readonly stat: Stat | undefined;
  readonly bytes: number;
  /** The queue is not listed before this time, by the monotonic clock. */
  readonly listAt: number;
}

const NOTHING: Measurement = { stat: undefined, bytes: 0, listAt: 0 };

export class BacklogBytes {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #max: number;
  /** What the queue took at the last look: measured, or else the most that it can have taken. Undefined before the first. */
  #seen: number | undefined;
  #measured: Measurement | undefined;
  /** Stored by this client since that look. */
  #added = 0;
  /** Probably stored by others since then. */
  #guessed = 0;
  /** In transactions that are under way. */
  #sending = 0;
  /** What was under way during the last measurement, which may have counted it too. */
  #overlap = 0;
  #lastSequence: number | undefined;
  #looking: Promise<void> | undefined;

  constructor(client: CuratorFramework, path: string, max: number) {
    this.#client = client;
    this.#path = path;
    this.#max = max;
  }

  /**
   * Call it before {@link take}. Undefined if that needs no request.
   * @param bytes at least the weight of the next transaction
   * @param itemBytes the weight of its first item
   */
  look(bytes: number, itemBytes: number): Promise<void> | undefined {
    if (itemBytes < LARGE_BYTES && !this.#isDue(bytes)) return undefined;
    this.#looking ??= this.#look(bytes, itemBytes).finally(() => (this.#looking = undefined));
    return this.#looking;
  }

  /** Whether {@link take} can answer for so many bytes. Otherwise it needs another look. */
  decides(bytes: number): boolean {
    return this.#fits(bytes) || (this.#measured !== undefined && !this.#fits(bytes - this.#overlap));
  }

  /** Reserves room until {@link onEnded}, or returns the refusal. */
  take(bytes: number, { isFollowUp }: { readonly isFollowUp?: boolean | undefined }): QueueFullError | undefined {
    if (this.#fits(isFollowUp ? bytes - this.#max * FOLLOW_UP_ROOM : bytes)) {
      this.#sending += bytes;
      return undefined;
    }
    const path = this.#path;
    const remedy = isFollowUp
      ? 'raise maxBacklogBytes, and put new work through a queue object that has no loop, so that follow-ups keep their room'
      : 'start more consumers, put the item later, or raise maxBacklogBytes';
    return new QueueFullError(`${path} would have more than ${this.#max} bytes of items: ${remedy}`, { path });
  }

  /** The transaction that took these bytes has ended. */
  onEnded(bytes: number, { isStored }: { readonly isStored: boolean }): void {
    this.#sending -= bytes;
    if (isStored) this.#added += bytes;
  }

  /** @param sequence the number of the last of the stored items */
  onStored(sequence: number, { items, bytes }: { readonly items: number; readonly bytes: number }): void {
    const others = this.#lastSequence === undefined ? 0 : compareCounters(sequence, this.#lastSequence) - items;
    this.#lastSequence = sequence;
    // Numbers that go back belong to a new path.
    this.#guessed += others < 0 ? this.#max : (others * bytes) / items;
  }

  #fits(bytes: number): boolean {
    return (this.#seen ?? Number.POSITIVE_INFINITY) + this.#added + this.#sending + bytes <= this.#max;
  }

  #isDue(bytes: number): boolean {
    return this.#added + this.#guessed >= this.#max * STEP || !this.#fits(this.#guessed + bytes);
  }

  async #look(bytes: number, itemBytes: number): Promise<void> {
    try {
      await this.#read(bytes, itemBytes);
    } catch (error) {
      // A producer needs no right to read the queue. It then has no bound.
      if (!hasCode(error, 'NO_AUTH')) throw error;
      this.#note(0, NOTHING, this.#added);
    }
  }

  async #read(bytes: number, itemBytes: number): Promise<void> {
    const { clock } = this.#client;
    const added = this.#added;
    const stat = await this.#client.checkExists(this.#path);
    if (!stat?.numChildren) return this.#note(0, NOTHING, added);
    const items = stat.numChildren;
    const bytesMax = items * (Math.max(frameLimitsOf(this.#client).requestBytesMax, MIB) + ITEM_BYTES);
    if (bytesMax + this.#sending + bytes <= this.#max) return this.#note(bytesMax, undefined, added);
    const last = this.#measured;
    if (last?.stat !== undefined) {
      const itemsBefore = last.stat.numChildren;
      if (last.stat.pzxid === stat.pzxid && last.stat.czxid === stat.czxid) return this.#note(last.bytes, last, added);
      this.#guessed = Math.max(this.#guessed, (items - itemsBefore) * itemBytes - added);
      if (!this.#isDue(bytes)) return;
      if (items > SHORT_ITEMS_MAX && clock.now() < last.listAt && added < this.#max * STEP)
        return this.#note((last.bytes / itemsBefore) * items, last, 0);
    }
    const measured = await this.#measure();
    const listAt = items > SHORT_ITEMS_MAX ? clock.now() + items / ITEMS_PER_MS : 0;
    this.#note(measured, { stat, bytes: measured, listAt }, added);
  }

  /** @param added how much of what we have stored is included */
  #note(seen: number, measured: Measurement | undefined, added: number): void {
    this.#seen = seen;
    this.#measured = measured;
    this.#added -= added;
    this.#guessed = 0;
    this.#overlap = this.#added + this.#sending;
  }

  /** Unreadable items don't count, for no consumer would ever make room. */
  async #measure(): Promise<number> {
    const client = this.#client;
    const path = this.#path;
    const [children, unreadable] = await Promise.all([
      childrenOf(client, path),
      new UnreadableItems(client, path).names(),
    ]);
    const names = [...new Set(children).difference(new Set(unreadable))];
    const estimate = async (samples: number): Promise<number> => {
      const stride = Math.max(names.length / samples, 1);
      const reading = Array.from({ length: Math.min(samples, names.length) }, async (_, index) => {
        // By chance within its stretch, because sizes may repeat with any period.
        const name = names[Math.floor((index + internalsOf(client).random()) * stride)] ?? '';
        const stat = await client.checkExists(joinPath(path, name));
        return stat === undefined ? 0 : stat.dataLength + ITEM_BYTES;
      });
      return stride * (await Promise.all(reading)).reduce((sum, bytes) => sum + bytes, 0);
    };
    const samples = Math.min(Math.max(Math.ceil(names.length / SAMPLES.itemsEach), SAMPLES.min), SAMPLES.max);
    const bytes = await estimate(samples);
    return bytes < this.#max / 2 || names.length <= samples ? bytes : await estimate(SAMPLES.confirming);
  }
}
