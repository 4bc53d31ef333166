/**
 * Reads the locks that a consumer has tried to create, and their items. Those of one event loop turn share a multiRead. That sets
 * no watches, so a lock is watched only if it is still held after a moment. Instant jobs then cost no request each.
 *
 * What must always hold: a multiRead is only a shortcut. Whatever it does not show as our lock with a readable item is
 * read again by itself, with a watch, retries, and its own error.
 */

import type { CuratorFramework, MultiReadOperation, ZnodeData } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { frameLimitsOf, toBatches } from '../../requests/batches.ts';
import { mayReadTogether, tryReadTogether } from '../../requests/reader.ts';
import { pause } from '../../waiting/pause.ts';
import type { ItemLock } from './item-lock.ts';

export type LockAndItem = readonly [lock: PromiseSettledResult<ZnodeData>, item: PromiseSettledResult<ZnodeData>];

/** The size that a reply should keep to. The client refuses about 1 MiB, and the next items may be larger. */
const REPLY_BYTES = 256 * 1024;
/** The paths of a request, or the stats of a reply, for one lock and its item, besides their lengths. */
const ENVELOPE_BYTES = 256;
/** Each round of reads forgets this much of the largest item. */
const SIZE_DECAY = 0.95;
/** A lock that somebody deletes by hand is noticed this much later than with a watch. */
const UNWATCHED_MS = 20;

interface Wanted {
  readonly lock: ItemLock;
  readonly resolve: (read: LockAndItem | Promise<LockAndItem>) => void;
}

export class LockReads {
  readonly #client: CuratorFramework;
  readonly #isOurs: (lock: ZnodeData) => boolean;
  readonly #closing = new AbortController();
  #wanted: Wanted[] = [];
  #unwatched: ItemLock[] = [];
  /** The largest of the recent items, as stored. Undefined before the first. */
  #itemBytes: number | undefined;

  /** @param client the bookkeeping view of the session */
  constructor(client: CuratorFramework, isOurs: (lock: ZnodeData) => boolean) {
    this.#client = client;
    this.#isOurs = isOurs;
  }

  /** Never rejects. The caller passes a lock that it then holds to {@link watchSoon}. */
  together(lock: ItemLock): Promise<LockAndItem> {
    return new Promise((resolve) => {
      if (this.#wanted.push({ lock, resolve }) === 1) void Promise.resolve().then(() => this.#send());
    });
  }

  /** Never rejects. Watches the lock, whoever holds it. */
  async alone(lock: ItemLock): Promise<LockAndItem> {
    const read = await Promise.allSettled([lock.readAndWatch(), this.#client.getData(lock.itemPath)]);
    if (read[1].status === 'fulfilled') this.#noteSize(read[1].value.stat.dataLength);
    return read;
  }

  watchSoon(lock: ItemLock): void {
    if (lock.isWatched || this.#unwatched.push(lock) > 1) return;
    void pause(this.#client.clock, UNWATCHED_MS, this.#closing.signal).then(() => {
      for (const each of this.#unwatched.splice(0)) each.watch();
    });
  }

  close(): void {
    this.#unwatched = [];
    this.#closing.abort();
  }

  #send(): void {
    const wanted = this.#wanted;
    this.#wanted = [];
    const itemBytes = this.#itemBytes;
    if (!mayReadTogether(this.#client, wanted.length) || itemBytes === undefined) {
      for (const { lock, resolve } of wanted) resolve(this.alone(lock));
      return;
    }
    this.#itemBytes = itemBytes * SIZE_DECAY;
    const weightOf = ({ lock }: Wanted) => itemBytes + lock.path.length + lock.itemPath.length + ENVELOPE_BYTES;
    const limits = {
      opsOf: readsOf,
      weightOf,
      weightMax: Math.min(REPLY_BYTES, frameLimitsOf(this.#client).replyBytesMax),
    };
    for (const part of toBatches(this.#client, wanted, limits)) void this.#readJoined(part);
  }

  /** Never rejects. */
  async #readJoined(wanted: readonly Wanted[]): Promise<void> {
    const results = (await tryReadTogether(this.#client, wanted.flatMap(readsOf))) ?? [];
    // The reply may have been too large.
    if (results.length === 0) this.#noteSize((2 * REPLY_BYTES) / wanted.length);
    for (const [index, { lock, resolve }] of wanted.entries()) {
      const [looked, item] = [results[2 * index], results[2 * index + 1]];
      if (looked?.kind !== 'getData' || item?.kind !== 'getData' || !this.#isOurs(looked)) resolve(this.alone(lock));
      else {
        this.#noteSize(item.stat.dataLength);
        internalsOf(this.#client)
          .decompress(lock.itemPath, item.data)
          .then(
            (data) =>
              resolve([
                { status: 'fulfilled', value: looked },
                { status: 'fulfilled', value: { data, stat: item.stat } },
              ]),
            () => resolve(this.alone(lock)),
          );
      }
    }
  }

  #noteSize(bytes: number): void {
    this.#itemBytes = Math.max(this.#itemBytes ?? 0, bytes);
  }
}

const readsOf = ({ lock }: Wanted): MultiReadOperation[] => [
  { kind: 'getData', path: lock.path },
  { kind: 'getData', path: lock.itemPath },
];
