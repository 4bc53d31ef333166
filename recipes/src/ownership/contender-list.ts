/**
 * What one client knows of a line in which its contenders wait. They share it, so that a long line is listed once for all of them, and not
 * by each.
 *
 * What must always hold:
 * - Numbers only rise: once a list shows a contender, all who can ever stand in front of it are in that list, and can only go. So a list
 *   says nothing of a contender that it doesn't show, and enough of one that it does, for as long as that one is there.
 * - The exception is a writer that becomes a reader, with another name at the same place (CURATOR-621). When a writer has gone, the line is
 *   listed anew, unless it was ours and did no such thing.
 * - Over an outage the events of one session lose their order: what was known before is forgotten.
 */
import { type CuratorFramework, joinPath } from 'zookeeper-client-ts';
import { unlessAborted } from '../wake-up.ts';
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

/** One of this client's contenders that waits, or has waited. */
export interface Waiter {
  readonly name: string;
  readonly lineName: LineName;
  isWaiting: boolean;
  /** Whom it watches, or will: the nearest one in its way that is known. */
  behind: string | undefined;
  /** One of another client, whom it was behind, has gone. Perhaps all who stood in front of that one have gone before. */
  isNearFront: boolean;
  /** See {@link ContenderList.callOurs}. */
  readonly onRoom?: ((room: number) => void) | undefined;
}

/** Who stands in the way of a waiter. */
export interface Ahead {
  readonly nearest: string | undefined;
  /** Whether the servers have shown just now that the waiter itself is there. */
  readonly isSeen: boolean;
  readonly list: KnownList;
}

/** Asking for a znode takes about as many bytes as so many names in a list. */
const NAMES_FOR_A_REQUEST = 3;
/** As many names of a list may be read for each call of {@link ContenderList.callOurs}. */
const NAMES_FOR_A_CALL = 10;

const views = new WeakMap<CuratorFramework, Map<string, ContenderList>>();

/** A contender with a plain name counts more children, so it needs another view. No path has two slashes in a row. */
const toKey = (path: string, plainName: string | undefined): string => (plainName === undefined ? path : `${path}//`);

export class ContenderList {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #plainName: string | undefined;
  /** How many acquire at the moment; the view lives as long as there are any. */
  #users = 0;
  /** Whether several contenders have used this view. */
  #isShared = false;
  /** In the order in which they have joined. */
  readonly #waiting: Waiter[] = [];
  /** Our contenders that have joined since there is this view, but for those that have gone, or may have become readers. */
  #ours = new Map<string, Waiter>();
  #list: KnownList | undefined;
  #listing: Promise<KnownList> | undefined;
  /** Of {@link callOurs} since the line was listed for it. */
  #calls = 0;

  private constructor(client: CuratorFramework, path: string, plainName: string | undefined) {
    this.#client = client;
    this.#path = path;
    this.#plainName = plainName;
  }

  /** For one that begins to acquire. Call {@link exit} when that is over. */
  static enter(client: CuratorFramework, path: string, plainName?: string): ContenderList {
    const ofClient = views.get(client) ?? new Map<string, ContenderList>();
    views.set(client, ofClient);
    const key = toKey(path, plainName);
    const view = ofClient.get(key) ?? new ContenderList(client, path, plainName);
    ofClient.set(key, view);
    if (++view.#users > 1) view.#isShared = true;
    return view;
  }

  /** If any contender of this client acquires there. */
  static of(client: CuratorFramework, path: string, plainName?: string): ContenderList | undefined {
    return views.get(client)?.get(toKey(path, plainName));
  }

  /** To be called before the writer at this path may have become a reader. */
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

  /** Our contender stands in line now. If one of ours waits already, it is told whom to wait for, although others may have come between. */
  join(waiter: Waiter): void {
    const last = this.#waiting.at(-1);
    // Who finds another kind in the line warns of it: that takes a list.
    if (last !== undefined && kindOf[last.lineName] === kindOf[waiter.lineName] && isBefore(last.name, waiter.name)) {
      const isPassed = waiter.lineName === '__READ__' && last.lineName === '__READ__';
      waiter.behind = isPassed ? last.behind : last.name;
    }
    this.#waiting.push(waiter);
    this.#ours.set(waiter.name, waiter);
  }

  /** It waits no more: it has left, or it was granted what it waited for, and nobody is in its way. */
  part(waiter: Waiter, { isGranted }: { readonly isGranted: boolean }): void {
    const index = this.#waiting.indexOf(waiter);
    if (index >= 0) this.#waiting.splice(index, 1);
    waiter.isWaiting = false;
    if (!isGranted) return;
    this.#list?.noteFirst(waiter);
    // So that the next of ours knows who is in its way before it is its turn.
    const [next] = this.#waiting;
    const isKnown = next === undefined || this.#list?.has(next.name) || this.#listing !== undefined;
    if (!isKnown) this.list().catch(() => undefined);
  }

  /** Who stands in its way. Asks the servers for no more than is unknown. Undefined if they don't show the waiter. */
  async aheadOf(waiter: Waiter, signal: AbortSignal): Promise<Ahead | undefined> {
    const known = this.#list;
    if (known?.has(waiter.name) && waiter.isNearFront) await this.#lookForOthers(waiter, known, signal);
    const isSeen = !this.#list?.has(waiter.name);
    const list = isSeen ? await this.#listWith(waiter.name, signal) : this.#list;
    waiter.isNearFront = false;
    if (!list?.has(waiter.name)) return undefined;
    // It goes on watching the one that it watches, also if others have come between.
    if (waiter.behind === undefined || !list.isInWay(waiter.behind, waiter)) waiter.behind = list.nearestTo(waiter);
    return { nearest: waiter.behind, isSeen, list };
  }

  /**
   * There is room for so many, and the line goes round more slowly than that is used: calls those of ours for whom some is left if each in
   * front of them takes a part. What is known of a long line may be older than of a short one, so that it costs no more.
   * @param leaving the contender that is about to leave the line
   */
  async callOurs(room: number, leaving: string): Promise<void> {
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

  /** Whom the waiter was behind has gone. */
  noteGone(waiter: Waiter, name: string): void {
    if (waiter.behind === name) waiter.behind = undefined;
    waiter.isNearFront = !this.#ours.has(name);
    this.#noteGone(name);
  }

  #noteGone(name: string): void {
    const isOurs = this.#ours.delete(name);
    this.#list?.noteGone(name);
    // A reader may stand in its place.
    if (!isOurs && isWriter(name)) this.forget();
  }

  /** Reads the first contender. Lists the line only if `read` finds that the first one known is gone. */
  async readFirst<T>(read: (name: string | undefined) => Promise<T | undefined>): Promise<T | undefined> {
    const [known] = this.#list?.fromFront() ?? [];
    return (await read(known)) ?? read((await (this.#listing ?? this.list())).names[0]);
  }

  /** Nothing that was known counts any more. */
  forget(): void {
    this.#list = undefined;
    this.#listing = undefined;
  }

  /** Asks for the line now. */
  list(): Promise<KnownList> {
    const listing = this.#read();
    this.#listing = listing;
    const done = (list?: KnownList): void => {
      // Forgotten meanwhile, or overtaken.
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
    this.#ours = new Map([...this.#ours].filter(([name, { isWaiting }]) => isWaiting || list.has(name)));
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

  /** Those who are still in its way, as far as was known, may all be gone. Whatever takes fewer bytes says so: asking for each, or the line. */
  async #lookForOthers(waiter: Waiter, list: KnownList, signal: AbortSignal): Promise<void> {
    const worthAList = Math.ceil(list.names.length / NAMES_FOR_A_REQUEST);
    // A single contender sends at most one request, or its requests would grow with the number of clients.
    const others = list.allInWayOf(waiter, this.#isShared ? worthAList : Math.min(worthAList, 2));
    if (others === undefined) return this.forget();
    const isThere = (name: string) => this.#client.checkExists(joinPath(this.#path, name), { signal });
    const stats = await Promise.all(others.map(isThere));
    others.forEach((name, index) => {
      if (stats[index] === undefined) this.#noteGone(name);
    });
  }
}

/** A list of the line, less those who have been seen gone since. */
export class KnownList {
  /** The first in line first. */
  readonly names: readonly string[];
  readonly strangers: readonly string[];
  /** What stands in the line, as warnings call it. */
  readonly kinds: ReadonlySet<string>;
  readonly #places = new Map<string, number>();
  /** Of each, the place of the nearest one before it that is no reader; -1 if there is none. */
  readonly #beforeReader: number[] = [];
  readonly #gone = new Set<string>();
  /** Nobody is there any more before this place. */
  #front = 0;

  constructor({ names, strangers }: Line) {
    this.names = names;
    this.strangers = strangers;
    const lineNames = names.map(lineNameOf);
    this.kinds = new Set([...new Set(lineNames)].map((lineName) => kindOf[lineName]));
    let nearest = -1;
    names.forEach((name, place) => {
      this.#places.set(name, place);
      this.#beforeReader.push(nearest);
      if (lineNames[place] !== '__READ__') nearest = place;
    });
  }

  has(name: string): boolean {
    return this.#places.has(name);
  }

  noteGone(name: string): void {
    this.#gone.add(name);
  }

  /** It was granted what it waited for. */
  noteFirst({ name, lineName }: Waiter): void {
    // Other readers may be in front of a reader.
    if (lineName !== '__READ__') this.#front = Math.max(this.#front, this.#places.get(name) ?? 0);
  }

  /** Whether `name` is in the way of the waiter, and not known to be gone. */
  isInWay(name: string, waiter: Waiter): boolean {
    const [place, own] = [this.#places.get(name), this.#places.get(waiter.name)];
    if (place === undefined || own === undefined || this.#gone.has(name)) return false;
    return this.#front <= place && place < own && !(waiter.lineName === '__READ__' && lineNameOf(name) === '__READ__');
  }

  /** All who may still be there, the first in line first. */
  *fromFront(): Generator<string, void> {
    for (let place = this.#front; place < this.names.length; place++) {
      const name = this.names[place];
      if (name !== undefined && !this.#gone.has(name)) yield name;
    }
  }

  nearestTo(waiter: Waiter): string | undefined {
    for (const name of this.#inWayOf(waiter)) return name;
    return undefined;
  }

  /** All of them, the nearest first; undefined if they are `max` or more. */
  allInWayOf(waiter: Waiter, max: number): string[] | undefined {
    const all: string[] = [];
    for (const name of this.#inWayOf(waiter)) if (all.push(name) >= max) return undefined;
    return all;
  }

  *#inWayOf({ name, lineName }: Waiter): Generator<string, void> {
    const before = (place: number) => (lineName === '__READ__' ? (this.#beforeReader[place] ?? -1) : place - 1);
    for (let place = before(this.#places.get(name) ?? 0); place >= this.#front; place = before(place)) {
      const other = this.names[place];
      if (other !== undefined && !this.#gone.has(other)) yield other;
    }
  }
}
