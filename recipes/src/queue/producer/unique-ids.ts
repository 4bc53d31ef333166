/**
 * Keeps the ids of a queue unique. A producer checks the existing ids, then sends a transaction that fails if another
 * producer has stored items since. This znode detects the conflict:
 *
 *     <path>-ids      empty, and a container only for a temporary queue: its version rises with each transaction that stores
 *
 * Its only children are those of the queue in which a producer that keeps losing waits for the right of way.
 * So consumers have nothing extra to delete, and a crash leaves nothing behind.
 */

import { type CuratorFramework, joinPath, type Stat, ZooKeeperError } from 'zookeeper-client-ts';
import { atExactVersion, internalsOf, shareClasses } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../../lifecycle/recipe-state.ts';
import { Contest, GateClosed } from '../../value/contest.ts';
import { ConflictBackoff } from '../../waiting/conflict-backoff.ts';
import { pause } from '../../waiting/pause.ts';
import type { SameZnode } from '../../work/exactly-once.ts';
import { createQueuePath } from '../../work/queue-paths.ts';
import { bySequence, ITEM_PREFIX, type ItemName } from '../item/item-names.ts';
import { isAmbiguous, isSameId, readId } from '../item/stored-ids.ts';
import { QueueView, type ViewUser } from '../view/view.ts';

/** An item with that id is in the queue: it waits, or a consumer holds it. Nothing was stored. */
export class DuplicateIdError extends ZooKeeperError {
  override readonly name = 'DuplicateIdError';
  override readonly code = 'DUPLICATE_ID';
}

shareClasses({ DuplicateIdError });

export const idsPathOf = (queuePath: string): string => `${queuePath}-ids`;

/** The ids in the queue. */
export interface KnownIds {
  /** Whether {@link has} can answer for this name, without its number. If not, the next look will. */
  readonly covers: (name: string) => boolean;
  /** Whether an item has this name, and this exact id if several ids share the name. */
  readonly has: (name: string, id: string | undefined) => boolean;
  /** Fails the transaction that stores new items if another producer has stored some since. */
  readonly unchanged: SameZnode;
}

/** Many equal producers often lose a few races in a row. With the right of way for each, a put would take five times the requests. */
const PATIENT = { extraRaces: 4 };
const GIVEN_UP = new Error('no put is left');

export class UniqueIds {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #keepPaths: boolean | undefined;
  readonly #versionPath: string;
  readonly #user: ViewUser = { needsEveryChange: true };
  readonly #backoff: ConflictBackoff;
  #contest: Contest;
  #view: QueueView | undefined;
  /** Present during an attempt. */
  #wanted: AbortController | undefined;
  #lookedAt = 0;
  /** The pause before the next look. */
  #pauseMs = 0;

  constructor(client: CuratorFramework, path: string, keepPaths?: boolean) {
    this.#client = client;
    this.#path = path;
    this.#keepPaths = keepPaths;
    this.#versionPath = idsPathOf(path);
    this.#backoff = new ConflictBackoff(client);
    this.#contest = new Contest(client, [this.#versionPath], PATIENT);
  }

  /**
   * Looks at the ids, and then calls `store`. After {@link giveUp}, it may resolve without either.
   * @param names those that are about to be stored, without their numbers
   */
  async attempt(names: readonly string[], store: (known: KnownIds) => Promise<void>): Promise<void> {
    this.#wanted = new AbortController();
    const { signal } = this.#wanted;
    try {
      if (this.#pauseMs > 0) await pause(this.#client.clock, this.#pauseMs);
      this.#pauseMs = 0;
      await this.#contest.attempt(async (hasRightOfWay) => store(await this.#look(names, hasRightOfWay)), signal);
    } catch (error) {
      if (error !== GIVEN_UP) throw error;
    } finally {
      this.#wanted = undefined;
    }
  }

  /** No put is left, so the present attempt leaves the line. */
  giveUp(): void {
    this.#wanted?.abort(GIVEN_UP);
  }

  async #look(names: readonly string[], hasRightOfWay: boolean): Promise<KnownIds> {
    const client = this.#client;
    this.#lookedAt = client.clock.now();
    this.#view ??= QueueView.enter(client, { path: this.#path, order: bySequence }, this.#user);
    const { stateChanges } = internalsOf(client);
    const view = this.#view;
    // Without the sync, we might still see an item that was acknowledged through another server.
    await client.sync(this.#path);
    const { version, czxid } = await this.#version(hasRightOfWay);
    // Update the view after reading the version, so that it has all items stored up to that version.
    await view.catchUp();
    const itemsOf = (name: string) => view.items.withLabel(name.slice(ITEM_PREFIX.length));
    const ids = await this.#readIds(view, [...new Set(names.filter(isAmbiguous))].flatMap(itemsOf));
    const op = atExactVersion(client.op.setData(this.#versionPath, '', { version, compressed: false }));
    return {
      covers: (name) => !isAmbiguous(name) || itemsOf(name).every((item) => ids.has(item)),
      has: (name, id) => itemsOf(name).some((item) => isSameId(ids.get(item), id)),
      unchanged: { op, czxid, stateChanges },
    };
  }

  /** The transaction after the last look was applied. */
  onStored(): void {
    this.#backoff.onSuccess();
    this.#contest = new Contest(this.#client, [this.#versionPath], PATIENT);
  }

  /** Another producer was faster. */
  onOutdated(): void {
    this.#contest.onLost();
    this.#backoff.onCollision(this.#client.clock.now() - this.#lookedAt);
    this.#pauseMs = this.#backoff.drawPauseMs();
  }

  /** Removes the watches. Never rejects. */
  async close(report: (error: unknown) => void): Promise<void> {
    const view = this.#view;
    this.#view = undefined;
    await view?.exit(this.#user, report);
  }

  /** Items that are gone are left out. They may have been requeued under another name. */
  async #readIds(view: QueueView, items: readonly ItemName[]): Promise<Map<ItemName, string | undefined>> {
    const ids = new Map<ItemName, string | undefined>();
    const read = async (item: ItemName) => {
      const stored = await readId(this.#client, joinPath(this.#path, item.name));
      if (stored !== undefined) ids.set(item, stored.id);
      else if (view.items.has(item.name)) view.outdate();
    };
    await Promise.all(items.map(read));
    return ids;
  }

  async #version(hasRightOfWay: boolean): Promise<Stat> {
    for (;;) {
      const stat = await this.#client.checkExists(this.#versionPath);
      if (stat?.dataLength) {
        const path = this.#versionPath;
        throw new RecipeStateError(`uniqueIds would overwrite the data of ${path}: give the queue another path`, {
          path,
        });
      }
      if (stat?.numChildren && !hasRightOfWay) throw new GateClosed();
      if (stat !== undefined) return stat;
      await createQueuePath(this.#client, this.#versionPath, this.#keepPaths);
    }
  }
}
