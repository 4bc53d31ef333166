/**
 * How a call that may not wait finds room in a semaphore. It takes no turn, because calls that come together would
 * refuse each other there. It looks, creates its leases if there seems to be room, and then counts the older ones.
 *
 * What must always hold:
 * - A look grants nothing. It keeps calls from creating leases that can't be granted, which would hold up the waiters.
 * - The call leaves room for all that the waiters ask for. A waiter that is just taking its leases may count twice.
 * - No lease is missed that existed when ours was created. Two counts see to that, and the higher one decides. The
 *   folder's counter misses some if it has stopped or started anew. A later list misses those that have gone, and one
 *   that is so old that its number seems to be newer than ours.
 */
import { type CuratorFramework, joinPath } from 'zookeeper-client-ts';
import { CLEAN_UP, compareCounters, counterAfter, unlessAborted } from 'zookeeper-client-ts/internal';
import { isBefore, lineUp, sequenceIn } from '../ownership/contender-names.ts';
import { hasLateNumber } from '../ownership/line-order.ts';
import type { OwnedZnode } from '../ownership/owned-znode.ts';
import { type Children, childrenOf, listWithStat } from '../requests/listing.ts';
import { readContender } from './lock-wait.ts';

/** The data of a waiter's turn, if it asks for several leases. Any other turn asks for one, as each of Curator's does. */
export const toTurnData = (quantity: number, holder: Uint8Array | string = ''): string | undefined =>
  quantity > 1 ? `${quantity} leases for ${Buffer.from(holder)}` : undefined;

const quantityIn = (turnData: string): number => Number(/^([0-9]+) leases for /.exec(turnData)?.[1] ?? 1);

interface LookParts {
  readonly client: CuratorFramework;
  readonly turnsPath: string;
  readonly leasesPath: string;
  readonly signal: AbortSignal;
}

/** A semaphore's znodes before a call has created its leases. */
export class LeaseLook {
  readonly turns: readonly string[];
  /** All children of the leases' folder. */
  readonly leases: readonly string[];
  readonly #parts: LookParts;
  /** Twice the number that the next lease would have got. */
  readonly #twiceNext: number;

  private constructor(parts: LookParts, turns: readonly string[], { children, stat }: Children) {
    this.#parts = parts;
    this.turns = turns;
    this.leases = children;
    this.#twiceNext = counterAfter(stat?.cversion ?? 0, stat?.numChildren ?? 0);
  }

  /** One round trip, and no write. */
  static async take(parts: LookParts): Promise<LeaseLook> {
    const { client, turnsPath, leasesPath, signal } = parts;
    // A znode that this client has given up, and is still deleting, would pass for another caller's.
    const cleanUp = client[CLEAN_UP];
    if (cleanUp !== undefined) await unlessAborted(cleanUp, signal);
    const [, turns, leases] = await Promise.all([
      // Without it, a follower could show a lease whose release the program knows of. The lists meet any outage too.
      client.sync(leasesPath, { signal }).catch(() => undefined),
      // In this order, a waiter that gets its leases meanwhile is in at least one list.
      childrenOf(client, turnsPath, { signal }),
      listWithStat(client, leasesPath, { signal }),
    ]);
    return new LeaseLook(parts, lineUp(turns, 'lock-').names, leases);
  }

  /** How many leases the waiters ask for. One round trip, if there are any. */
  async countWanted(): Promise<number> {
    const { client, turnsPath, signal } = this.#parts;
    const reading = Promise.all(this.turns.map((name) => readContender(client, turnsPath, name)));
    return (await unlessAborted(reading, signal)).reduce((sum, turn) => sum + (turn ? quantityIn(turn.data) : 0), 0);
  }

  /** The most leases that there can have been when one of ours was created, with that one. @param listed a later list */
  async totalWith(lease: OwnedZnode, listed: readonly string[]): Promise<number> {
    const sequence = sequenceIn(lease.name) ?? 0;
    const createdBetween = compareCounters(counterAfter(sequence, sequence), this.#twiceNext) / 2;
    const byCounter = lineUp(this.leases, 'lease-').names.length + createdBetween + 1;
    return Math.max(byCounter, await this.#placeOf(lease, listed));
  }

  /** Its place among the listed leases by age, from 1 on. */
  async #placeOf(lease: OwnedZnode, listed: readonly string[]): Promise<number> {
    const { client, leasesPath, signal } = this.#parts;
    const isNewer = async (name: string): Promise<boolean> => {
      if (name === lease.name) return false;
      if (!hasLateNumber(name) && !hasLateNumber(lease.name)) return isBefore(lease.name, name);
      const stat = await client.checkExists(joinPath(leasesPath, name), { signal });
      return stat === undefined || stat.czxid > lease.token;
    };
    return (await Promise.all(listed.map(isNewer))).filter((isSo) => !isSo).length;
  }
}
