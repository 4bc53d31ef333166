/**
 * The semaphore's shortcut. Short leases end faster than turns pass. So a caller that finds free leases in its turn
 * offers them to the callers of its client that wait behind it. An offer grants nothing: each caller still counts.
 *
 * A call that may not wait learns here of the earlier callers of its client, whose znodes its lists may not show yet.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { readLine } from '../ownership/line-order.ts';
import { SharedLooks } from './lease-look.ts';

/** A caller that waits for its turn. */
export interface LeaseWaiter {
  /** Its znode in the line of turns, once it has one. */
  readonly turnName: string | undefined;
  /** The number of leases that it asks for in its turn; 0 if it takes no turn. */
  readonly wanted: number;
  /** `room` leases would be free after one for each caller before it. */
  onRoom(room: number): void;
}

/** Each offer may cost this many listed names, on average. So a longer line is listed less often. */
const NAMES_FOR_AN_OFFER = 10;

const offersByClient = new WeakMap<CuratorFramework, Map<string, LeaseOffers>>();

/** Exists while callers of one client acquire at one path. */
export class LeaseOffers {
  readonly looks = new SharedLooks();
  /** The number of leases and turns that callers of this client may have given up. It only rises. */
  departures = 0;
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #waiters = new Set<LeaseWaiter>();
  /** The line of turns at the latest list, with the callers that are ours. */
  #line: readonly (LeaseWaiter | undefined)[] = [];
  #places = new Map<string, number>();
  #offersSinceList = 0;

  private constructor(client: CuratorFramework, path: string) {
    this.#client = client;
    this.#path = path;
  }

  /** @param path the folder of the turns */
  static enter(client: CuratorFramework, path: string, waiter: LeaseWaiter): LeaseOffers {
    const ofClient = offersByClient.get(client) ?? new Map<string, LeaseOffers>();
    const offers = ofClient.get(path) ?? new LeaseOffers(client, path);
    offersByClient.set(client, ofClient.set(path, offers));
    offers.#waiters.add(waiter);
    return offers;
  }

  static noteRelease(client: CuratorFramework, path: string): void {
    const offers = offersByClient.get(client)?.get(path);
    if (offers !== undefined) offers.departures++;
  }

  exit(waiter: LeaseWaiter): void {
    if (waiter.wanted > 0) this.departures += waiter.wanted + 1;
    this.#waiters.delete(waiter);
    if (this.#waiters.size === 0) offersByClient.get(this.#client)?.delete(this.#path);
  }

  /** How many leases the callers before this one wait for, without those whose turns are `listed`. */
  wantedBefore(caller: LeaseWaiter, listed: readonly string[]): number {
    const turns = new Set<string | undefined>(listed);
    let wanted = 0;
    for (const waiter of this.#waiters) {
      if (waiter === caller) break;
      if (!turns.has(waiter.turnName)) wanted += waiter.wanted;
    }
    return wanted;
  }

  /** Harmless if it fails: every waiter still gets its turn. @param turnName the znode whose turn it is */
  offer(room: number, turnName: string): void {
    if (room > 0 && this.#waiters.size > 1) this.#offer(room, turnName).catch(() => undefined);
  }

  async #offer(room: number, turnName: string): Promise<void> {
    if (++this.#offersSinceList * NAMES_FOR_AN_OFFER > this.#line.length || !this.#places.has(turnName))
      await this.#list();
    for (
      let place = (this.#places.get(turnName) ?? -1) + 1, left = room;
      left > 0 && place < this.#line.length;
      place++
    ) {
      const waiter = this.#line[place];
      if (waiter !== undefined && !this.#waiters.has(waiter)) continue;
      waiter?.onRoom(left);
      left--;
    }
  }

  async #list(): Promise<void> {
    const names = await readLine(this.#client, this.#path, { lineName: 'lock-' });
    const ours = new Map([...this.#waiters].map((waiter) => [waiter.turnName, waiter]));
    this.#line = names.map((name) => ours.get(name));
    this.#places = new Map(names.map((name, place) => [name, place]));
    this.#offersSinceList = 0;
  }
}
