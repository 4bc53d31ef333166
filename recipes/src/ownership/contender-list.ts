/**
 * One client's cached list of the contenders on a path (the line, see `contenders.ts`). The client's contenders share
 * it, so a long line is listed only once.
 *
 * What must always hold:
 * - Sequence numbers only rise. So a list that shows a contender also shows all its possible predecessors, and is
 *   sufficient while that contender exists. It says nothing about a contender that it does not show.
 * - The exception is a downgrade: a reader appears with the writer's number (CURATOR-621). So the line is listed again
 *   when a writer leaves, unless the writer was ours and did not downgrade.
 * - An outage breaks the order of events, so it discards the list.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { unlessAborted } from '../waiting/pause.ts';
import {
  childrenOf,
  isBefore,
  isWriter,
  kindOf,
  type Line,
  type LineName,
  lineNameOf,
  lineUp,
} from './contender-names.ts';
import { MissingChildren } from './missing-children.ts';

/** One of this client's contenders that waits, or has waited. */
export interface Waiter {
  readonly name: string;
  readonly lineName: LineName;
  isWaiting: boolean;
  /** The nearest known contender that blocks this waiter. The waiter watches it. */
  behind: string | undefined;
  /** The waiter's predecessor from another client has left, so all earlier contenders may be gone too. */
  isNearFront: boolean;
  /** See {@link ContenderList.offerLeases}. */
  readonly onRoom?: ((room: number) => void) | undefined;
}

/** The contender that blocks a waiter. */
export interface Ahead {
  readonly nearest: string | undefined;
  /** Whether the servers have shown just now that the waiter itself is there. */
  readonly isSeen: boolean;
  readonly list: KnownList;
}

/** One exists request costs about as many bytes as this many names in a list. */
const NAMES_FOR_A_REQUEST = 3;
/** Keeps the request that checks several contenders far below the servers' size limit. */
const CHECKED_NAMES_MAX = 256;
/** A single contender checks only once, so it would not learn in time whether one request can check several names. */
const CHECKED_NAMES_ALONE_MAX = 2;
/** Each call of {@link ContenderList.offerLeases} may cost this many listed names, on average. */
const NAMES_FOR_A_CALL = 10;

const views = new WeakMap<CuratorFramework, Map<string, ContenderList>>();

/** A contender with a plain name counts more children, so it needs another view. No path has two slashes in a row. */
const toKey = (path: string, plainName: string | undefined): string => (plainName === undefined ? path : `${path}//`);

export class ContenderList {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #plainName: string | undefined;
  readonly #missing: MissingChildren;
  /** The number of running acquires. The list is dropped when it reaches 0. */
  #users = 0;
  /** Whether several contenders have used this view. */
  #isShared = false;
  /** In the order in which they have joined. */
  readonly #waiting: Waiter[] = [];
  /** Our contenders that joined through this list, except those that have left or may have downgraded. */
  readonly #ours = new Map<string, Waiter>();
  #list: KnownList | undefined;
  #listing: Promise<KnownList> | undefined;
  /** The calls of {@link offerLeases} since it last listed the line. */
  #calls = 0;

  private constructor(client: CuratorFramework, path: string, plainName: string | undefined) {
    this.#client = client;
    this.#path = path;
    this.#plainName = plainName;
    this.#missing = new MissingChildren(client, path);
  }

  /** Returns the shared list at the start of an acquire. Call {@link exit} at its end. */
  static enter(client: CuratorFramework, path: string, plainName?: string): ContenderList {
    const ofClient = views.get(client) ?? new Map<string, ContenderList>();
    views.set(client, ofClient);
    const key = toKey(path, plainName);
    const view = ofClient.get(key) ?? new ContenderList(client, path, plainName);
    ofClient.set(key, view);
    if (++view.#users > 1) view.#isShared = true;
    return view;
  }

  /** Returns the shared list if this client has an acquire running on the path. */
  static of(client: CuratorFramework, path: string, plainName?: string): ContenderList | undefined {
    return views.get(client)?.get(toKey(path, plainName));
  }

  /** Call this before a writer creates its read znode. */
  static noteDowngrade(client: CuratorFramework, path: string, name: string): void {
    const view = ContenderList.of(client, path);
    if (view !== undefined) view.#ours.delete(name);
  }

  exit(): void {
    if (--this.#users === 0) views.get(this.#client)?.delete(toKey(this.#path, this.#plainName));
  }

  /** Whether no other contender of this client is acquiring. */
  get isForOne(): boolean {
    return this.#users === 1;
  }

  /** Adds a waiter. It first waits behind this client's previous waiter, although other clients may be between them. */
  join(waiter: Waiter): void {
    const last = this.#waiting.at(-1);
    // A waiter of another kind must read a list, which triggers the warning about mixed recipes.
    if (last !== undefined && kindOf[last.lineName] === kindOf[waiter.lineName] && isBefore(last.name, waiter.name)) {
      const isPassed = waiter.lineName === '__READ__' && last.lineName === '__READ__';
      waiter.behind = isPassed ? last.behind : last.name;
    }
    this.#waiting.push(waiter);
    this.#ours.set(waiter.name, waiter);
  }

  /** Removes a waiter that has left or has been granted. */
  part(waiter: Waiter, { isGranted }: { readonly isGranted: boolean }): void {
    const index = this.#waiting.indexOf(waiter);
    if (index >= 0) this.#waiting.splice(index, 1);
    waiter.isWaiting = false;
    if (!isGranted) return;
    this.#list?.noteFirst(waiter);
    // List now, so that our next waiter knows its predecessors before its turn.
    const [next] = this.#waiting;
    const isKnown = next === undefined || this.#list?.has(next.name) || this.#listing !== undefined;
    if (!isKnown) this.list().catch(() => undefined);
  }

  /**
   * Finds the contender that blocks the waiter, with as few requests as possible. Undefined if the waiter is not
   * listed.
   */
  async aheadOf(waiter: Waiter, signal: AbortSignal): Promise<Ahead | undefined> {
    const known = this.#list;
    if (known?.has(waiter.name) && waiter.isNearFront) await this.#lookForOthers(waiter, known, signal);
    const isSeen = !this.#list?.has(waiter.name);
    const list = isSeen ? await this.#listWith(waiter.name, signal) : this.#list;
    waiter.isNearFront = false;
    if (!list?.has(waiter.name)) return undefined;
    // Keep the current watch, even if other contenders are nearer.
    if (waiter.behind === undefined || !list.isInWay(waiter.behind, waiter)) waiter.behind = list.nearestTo(waiter);
    return { nearest: waiter.behind, isSeen, list };
  }

  /**
   * Offers `room` free leases to this client's waiters before their turn. A waiter is notified if a lease remains after
   * one for each predecessor. A longer line is listed less often, so the cost per call stays constant.
   * @param leaving the contender that is about to leave the line
   */
  async offerLeases(room: number, leaving: string): Promise<void> {
    if (++this.#calls * NAMES_FOR_A_CALL > (this.#list?.names.length ?? 0)) {
      await this.list();
      this.#calls = 0;
    }
    let left = room;
    for (const name of this.#list?.fromFront() ?? []) {
      const waiter = this.#ours.get(name);
      if (name === leaving || waiter?.isWaiting === false) continue;
      waiter?.onRoom?.(left);
      if (--left === 0) return;
    }
  }

  /** Records that the waiter's predecessor has left. */
  noteGone(waiter: Waiter, name: string): void {
    if (waiter.behind === name) waiter.behind = undefined;
    waiter.isNearFront = !this.#ours.has(name);
    this.#noteGone(name);
  }

  #noteGone(name: string): void {
    const isOurs = this.#ours.delete(name);
    this.#list?.noteGone(name);
    // The writer may have downgraded to a reader.
    if (!isOurs && isWriter(name)) this.forget();
  }

  /** Reads the first contender. Lists the line only if `read` finds that the first one known is gone. */
  async readFirst<T>(read: (name: string | undefined) => Promise<T | undefined>): Promise<T | undefined> {
    const [known] = this.#list?.fromFront() ?? [];
    return (await read(known)) ?? read((await (this.#listing ?? this.list())).names[0]);
  }

  onOutage(): void {
    this.#missing.onOutage();
    this.forget();
  }

  /** Discards the cached list. */
  forget(): void {
    this.#list = undefined;
    this.#listing = undefined;
  }

  /** Reads the list from the server. A caller that no longer needs it may ignore a rejection. */
  list(): Promise<KnownList> {
    const listing = this.#read();
    this.#listing = listing;
    const done = (list?: KnownList): void => {
      // The list was discarded, or a newer request has started.
      if (this.#listing !== listing) return;
      this.#listing = undefined;
      if (list !== undefined) this.#list = list;
    };
    listing.then(done, () => done());
    return listing;
  }

  async #read(): Promise<KnownList> {
    const names = await childrenOf(this.#client, this.#path);
    const list = new KnownList(lineUp(names, 'lock-', this.#plainName));
    for (const { name, isWaiting } of this.#ours.values()) if (!isWaiting && !list.has(name)) this.#ours.delete(name);
    return list;
  }

  /** A list that was asked for after the contender had joined, or one that shows it. */
  async #listWith(name: string, signal: AbortSignal): Promise<KnownList> {
    if (this.#listing !== undefined) {
      const list = await unlessAborted(this.#listing, signal);
      if (list.has(name)) return list;
    }
    return unlessAborted(this.#listing ?? this.list(), signal);
  }

  /** Checks whether the waiter's known predecessors still exist: by name or with a new list, whichever is shorter. */
  async #lookForOthers(waiter: Waiter, list: KnownList, signal: AbortSignal): Promise<void> {
    const worthAList = Math.ceil(list.names.length / NAMES_FOR_A_REQUEST);
    const others = list.allInWayOf(
      waiter,
      Math.min(worthAList, this.#isShared ? CHECKED_NAMES_MAX : CHECKED_NAMES_ALONE_MAX),
    );
    if (others === undefined) return this.forget();
    for (const name of await this.#missing.among(others, signal)) this.#noteGone(name);
  }
}

/** A list of contenders, minus those that are known to have left since. */
export class KnownList {
  /** In grant order. */
  readonly names: readonly string[];
  readonly strangers: readonly string[];
  /** The kinds of recipes in the list, as warnings name them. */
  readonly kinds: ReadonlySet<string>;
  readonly #places = new Map<string, number>();
  /** For each contender, the index of the nearest earlier one that is not a reader, or -1. */
  readonly #beforeReader: number[] = [];
  /** By index. */
  readonly #isGone: boolean[] = [];
  /** All contenders before this index have left. */
  #front = 0;

  constructor({ names, strangers }: Line) {
    this.names = names;
    this.strangers = strangers;
    const kinds = new Set<string>();
    this.kinds = kinds;
    let nearest = -1;
    names.forEach((name, place) => {
      const lineName = lineNameOf(name);
      kinds.add(kindOf[lineName]);
      this.#places.set(name, place);
      this.#beforeReader.push(nearest);
      if (lineName !== '__READ__') nearest = place;
    });
  }

  has(name: string): boolean {
    return this.#places.has(name);
  }

  noteGone(name: string): void {
    const place = this.#places.get(name);
    if (place !== undefined) this.#isGone[place] = true;
  }

  /** Records that a waiter has been granted. */
  noteFirst({ name, lineName }: Waiter): void {
    // Other readers may be in front of a reader.
    if (lineName !== '__READ__') this.#front = Math.max(this.#front, this.#places.get(name) ?? 0);
  }

  /** Whether `name` blocks the waiter, and is not known to be gone. */
  isInWay(name: string, waiter: Waiter): boolean {
    const [place, own] = [this.#places.get(name), this.#places.get(waiter.name)];
    if (place === undefined || own === undefined || this.#isGone[place]) return false;
    return this.#front <= place && place < own && !(waiter.lineName === '__READ__' && lineNameOf(name) === '__READ__');
  }

  /** Yields the contenders that may still exist, in grant order. */
  *fromFront(): Generator<string, void> {
    for (let place = this.#front; place < this.names.length; place++) {
      const name = this.names[place];
      if (name !== undefined && !this.#isGone[place]) yield name;
    }
  }

  nearestTo(waiter: Waiter): string | undefined {
    for (const name of this.#inWayOf(waiter)) return name;
    return undefined;
  }

  /** Returns all contenders that block the waiter, nearest first; undefined if there are `max` or more. */
  allInWayOf(waiter: Waiter, max: number): string[] | undefined {
    const all: string[] = [];
    for (const name of this.#inWayOf(waiter)) if (all.push(name) >= max) return undefined;
    return all;
  }

  *#inWayOf({ name, lineName }: Waiter): Generator<string, void> {
    const before = (place: number) => (lineName === '__READ__' ? (this.#beforeReader[place] ?? -1) : place - 1);
    for (let place = before(this.#places.get(name) ?? 0); place >= this.#front; place = before(place)) {
      const other = this.names[place];
      if (other !== undefined && !this.#isGone[place]) yield other;
    }
  }
}
