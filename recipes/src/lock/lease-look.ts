/**
 * How a call for one lease that may not wait finds room in a semaphore. It takes no turn, because calls that come together would
 * refuse each other there. It looks, creates its lease if there seems to be room, and then counts the older ones.
 *
 * What must always hold:
 * - A look grants nothing. It keeps calls from creating leases that can't be granted, which would hold up the waiters.
 * - The call leaves a lease for each waiter. The first waiter has created all of its own, and so counts once more.
 * - No lease is missed that existed when ours was created. Two counts see to that, and the higher one decides. The
 *   folder's counter misses some if it has stopped or started anew. A later list misses those that have gone, and one
 *   that is so old that its number seems to be newer than ours.
 */

import { type CuratorFramework, joinPath, type Stat } from 'zookeeper-client-ts';
import { compareCounters, counterAfter, internalsOf, unlessAborted } from 'zookeeper-client-ts/internal';
import { isBefore, lineUp, sequenceIn } from '../ownership/contender-names.ts';
import { hasLateNumber } from '../ownership/line-order.ts';
import type { OwnedZnode } from '../ownership/owned-znode.ts';
import { childrenOf, listWithStat } from '../requests/listing.ts';

interface LookParts {
  readonly client: CuratorFramework;
  readonly turnsPath: string;
  readonly leasesPath: string;
  readonly limit: number;
}

/** A semaphore's znodes before a call has created its lease. */
class LeaseLook {
  readonly turns: readonly string[];
  /** The number of leases. It may include unknown children. */
  readonly count: number;
  readonly #parts: LookParts;
  /** Twice the number that the next lease would have got. */
  readonly #twiceNext: number;

  private constructor(parts: LookParts, turns: readonly string[], count: number, stat: Stat | undefined) {
    this.#parts = parts;
    this.turns = turns;
    this.count = count;
    this.#twiceNext = counterAfter(stat?.cversion ?? 0, stat?.numChildren ?? 0);
  }

  /** One round trip, or two if it seems full and nobody waits. No write. */
  static async take(parts: LookParts, signal: AbortSignal): Promise<LeaseLook> {
    const { client, turnsPath, leasesPath, limit } = parts;
    // A znode that this client has given up, and is still deleting, would pass for another caller's.
    const cleanUp = internalsOf(client).cleanUp;
    if (cleanUp !== undefined) await unlessAborted(cleanUp, signal);
    const [, inLine, stat] = await Promise.all([
      // Without it, a follower could show a lease whose release the program knows of. The reads meet any outage too.
      client.sync(leasesPath, { signal }).catch(() => undefined),
      // In this order, a waiter that gets its leases meanwhile is counted at least once.
      childrenOf(client, turnsPath, { signal }),
      client.checkExists(leasesPath, { signal }),
    ]);
    const turns = lineUp(inLine, 'lock-').names;
    const count = stat?.numChildren ?? 0;
    if (turns.length > 0 || count < limit) return new LeaseLook(parts, turns, count, stat);
    // Unknown children must not block a semaphore for good.
    const listed = await listWithStat(client, leasesPath, { signal });
    return new LeaseLook(parts, turns, lineUp(listed.children, 'lease-').names.length, listed.stat);
  }

  /** The most leases that there can have been when one of ours was created, with that one. @param listed a later list */
  async totalWith(lease: OwnedZnode, listed: readonly string[], signal: AbortSignal): Promise<number> {
    const sequence = sequenceIn(lease.name) ?? 0;
    const createdBetween = compareCounters(counterAfter(sequence, sequence), this.#twiceNext) / 2;
    const byCounter = this.count + createdBetween + 1;
    return Math.max(byCounter, await this.#placeOf(lease, listed, signal));
  }

  /** Its place among the listed leases by age, from 1 on. */
  async #placeOf(lease: OwnedZnode, listed: readonly string[], signal: AbortSignal): Promise<number> {
    const { client, leasesPath } = this.#parts;
    const isNewer = async (name: string): Promise<boolean> => {
      if (name === lease.name) return false;
      if (!hasLateNumber(name) && !hasLateNumber(lease.name)) return isBefore(lease.name, name);
      const stat = await client.checkExists(joinPath(leasesPath, name), { signal });
      return stat === undefined || stat.czxid > lease.token;
    };
    return (await Promise.all(listed.map(isNewer))).filter((isSo) => !isSo).length;
  }
}

/** A look, and how many leases the client's calls had asked for when it was sent. */
interface Looked {
  readonly look: LeaseLook;
  readonly triedBefore: number;
}

/**
 * The looks of one client. A lone call looks at once, so no later call overtakes it. While it does, the calls of one turn of
 * the event loop share a look. Otherwise each of a burst would be sent the whole list.
 */
export class SharedLooks {
  /** The number of leases that calls without a turn have begun to create. It only rises. */
  tried = 0;
  /** The look of a lone call, while it is under way. */
  lone: Promise<unknown> | undefined;
  /** The look that has not been sent yet. */
  #next: { readonly looked: Promise<Looked>; readonly unwanted: AbortController; callers: number } | undefined;

  async take(parts: LookParts, signal: AbortSignal): Promise<Looked> {
    if (this.lone !== undefined || this.#next?.callers) return await this.#share(parts, signal);
    const looking = this.#takeNow(parts, signal);
    this.lone = looking;
    try {
      return await looking;
    } finally {
      this.lone = undefined;
    }
  }

  async #share(parts: LookParts, signal: AbortSignal): Promise<Looked> {
    if (this.#next === undefined || this.#next.callers === 0) {
      const unwanted = new AbortController();
      this.#next = { looked: this.#takeSoon(parts, unwanted.signal), unwanted, callers: 0 };
    }
    const next = this.#next;
    next.callers++;
    try {
      return await unlessAborted(next.looked, signal);
    } catch (error) {
      if (--next.callers === 0) next.unwanted.abort();
      throw error;
    }
  }

  async #takeSoon(parts: LookParts, signal: AbortSignal): Promise<Looked> {
    await new Promise<void>((resolve) => parts.client.clock.soon(resolve));
    signal.throwIfAborted();
    this.#next = undefined;
    return await this.#takeNow(parts, signal);
  }

  async #takeNow(parts: LookParts, signal: AbortSignal): Promise<Looked> {
    const triedBefore = this.tried;
    return { look: await LeaseLook.take(parts, signal), triedBefore };
  }
}
