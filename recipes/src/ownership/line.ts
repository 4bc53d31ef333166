/**
 * What one client knows of the contenders on a path. Its waiters share this, so a long line is listed only once.
 *
 * What must always hold:
 * - A list that shows a contender shows all its possible predecessors, and is sufficient while that contender exists.
 *   It says nothing about a contender that it does not show.
 * - The exception is a downgrade: a reader appears with the writer's number (CURATOR-621). So the line is listed again
 *   when a writer leaves, unless it is known not to have downgraded.
 * - An outage breaks the order of events, so it ends a list.
 *
 * A waiter looks ahead: when the second contender before it goes, it checks the rest while the first still holds. The
 * release of the first then grants without a request.
 */

import { type CuratorFramework, EventType, hasCode, joinPath, parentOf, type WatchedEvent } from 'zookeeper-client-ts';
import { ChurnMap, getOrCreate, internalsOf, unlessAborted } from 'zookeeper-client-ts/internal';
import { type Children, listExisting, NO_CHILDREN } from '../requests/listing.ts';
import { areGone } from '../requests/reader.ts';
import { removeWatch } from '../waiting/one-shot-watches.ts';
import { CallOrder } from './call-order.ts';
import {
  byCzxids,
  hasLateNumber,
  isBefore,
  type LineName,
  type LineUp,
  lineNameOf,
  mayDowngrade,
  needsCzxids,
} from './contender-names.ts';
import type { Naming } from './naming.ts';
import type { Cover, OwnedZnode } from './owned-znode.ts';

/** A waiter's place in the line. */
export interface Place {
  /** The contenders to wait for, nearest first; none if we are first. Undefined if our znode is not in the line. */
  predecessors(signal: AbortSignal): Promise<readonly string[] | undefined>;
  /** The server has said that a predecessor is gone, or it is a neighbour that was given up. */
  noteGone(name: string): void;
  /** It waits no longer. */
  leave(outcome: { readonly isGranted: boolean }): void;
}

/** A contender, as far as the order needs it. */
interface Named {
  readonly name: string;
  readonly lineName: LineName;
}

interface Waiter extends Named {
  readonly naming: Naming;
  /** Present if it hands over. See {@link Line.neighbour}. */
  readonly znode: OwnedZnode | undefined;
  isWaiting: boolean;
  /**
   * Its look for rivals. One of ours that comes later finds this waiter, but another library's does not. So the look of an
   * election is `outdated` once it has waited.
   */
  look: 'due' | 'done' | 'outdated';
  /** A predecessor that is known without a list. While it exists, the waiter needs none. */
  follows: string | undefined;
  /** The predecessors that it watches, nearest first. */
  watched: readonly string[];
  /** The farthest of them has gone, and was another client's. So all before it may be gone too. */
  isNearFront: boolean;
}

const WATCHED_MAX = 2;
/** One exists request costs about as many bytes as this many names in a list. */
const NAMES_FOR_A_REQUEST = 3;
/** Keeps the request that checks several contenders far below the servers' size limit. */
const CHECKED_NAMES_MAX = 256;
/** The first check finds out whether one request can check several names. A lone waiter makes no second check. */
const CHECKED_NAMES_ALONE_MAX = 2;

const FORMER_WAITERS_MAX = 10_000;

const lines = new WeakMap<CuratorFramework, ChurnMap<string, Line>>();

export class Line {
  readonly calls = new CallOrder();
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #naming: Naming;
  /** The number of running acquires. The line is dropped when it reaches 0. */
  #users = 0;
  /** Whether it has had several users at once. */
  #isShared = false;
  /** In the order in which they have joined. */
  readonly #waiting: Waiter[] = [];
  /** Our waiters, and our former ones unless they may have downgraded. */
  readonly #ours = new Map<string, Waiter>();
  /** The latest list, and the client's `stateChanges` when it arrived. */
  #latest: { readonly list: KnownList; readonly stateChanges: number } | undefined;
  #listing: Promise<KnownList> | undefined;

  private constructor(client: CuratorFramework, path: string, naming: Naming) {
    this.#client = client;
    this.#path = path;
    this.#naming = naming;
  }

  /** Returns the line at the start of an acquire. Call {@link exit} at its end. */
  static enter(client: CuratorFramework, path: string, naming: Naming): Line {
    const ofClient = getOrCreate(lines, client, () => new ChurnMap());
    const line = ofClient.get(naming.key) ?? new Line(client, path, naming);
    if (++line.#users > 1) line.#isShared = true;
    else ofClient.set(naming.key, line);
    return line;
  }

  /** The line, if this client has an acquire running there. @param key see {@link Naming.key} */
  static of(client: CuratorFramework, key: string): Line | undefined {
    return lines.get(client)?.get(key);
  }

  /** The lines of a client whose paths are children of `parent`. */
  static below(client: CuratorFramework, parent: string): Line[] {
    return [...(lines.get(client)?.values() ?? [])].filter((line) => parentOf(line.#path) === parent);
  }

  exit(): void {
    if (--this.#users === 0) lines.get(this.#client)?.delete(this.#naming.key);
  }

  /** Whether no other contender of this client is acquiring. */
  get isForOne(): boolean {
    return this.#users === 1;
  }

  /** Whether a new waiter would have another one of this client to wait behind, and so needs no list yet. */
  get hasWaiters(): boolean {
    return this.#waiting.length > 0;
  }

  /** The znode of a contender of this client that blocks nobody here once it is given up. */
  neighbour(name: string): OwnedZnode | undefined {
    return this.#ours.get(name)?.znode;
  }

  /**
   * Adds a waiter. It first waits behind this client's previous waiter, although other clients may be between them.
   * @param znode makes it a {@link neighbour}
   */
  join(name: string, naming: Naming, znode?: OwnedZnode): Place {
    const { lineName } = naming;
    const waiter: Waiter = {
      name,
      lineName,
      naming,
      znode,
      isWaiting: true,
      look: 'due',
      follows: undefined,
      watched: [],
      isNearFront: false,
    };
    const last = this.#waiting.at(-1);
    // Late numbers may show no order.
    const isBehind = last !== undefined && isBefore(last.name, name) && !hasLateNumber(last.name);
    if (isBehind) {
      const isPassed = lineName === '__READ__' && last.lineName === '__READ__';
      waiter.follows = isPassed ? (last.follows ?? last.watched[0]) : last.name;
    }
    this.#waiting.push(waiter);
    this.#ours.set(name, waiter);
    return {
      predecessors: (signal) => this.#predecessorsOf(waiter, signal),
      noteGone: (gone) => this.#notePredecessorGone(waiter, gone),
      leave: ({ isGranted }) => this.#part(waiter, isGranted),
    };
  }

  /** Call this before one of our writers creates its read znode. */
  noteDowngrade(name: string): void {
    this.#ours.delete(name);
  }

  /** Reads the first contender. Lists the line only if `read` finds that the first one known is gone. */
  async readFirst<T>(read: (name: string | undefined) => Promise<T | undefined>): Promise<T | undefined> {
    return (await read(this.#list?.first)) ?? read((await (this.#listing ?? this.list())).names[0]);
  }

  /** Reads the list from the server. A caller that no longer needs it may ignore a rejection. */
  list(watch?: SiblingWatch): Promise<KnownList> {
    const onLine = (line: LineUp, stateChanges: number): KnownList => {
      const list = new KnownList(line);
      watch?.onList(list);
      if (this.#ours.size > 0) this.#dropFormerWaiters((name) => !list.has(name));
      // Otherwise the list was discarded, or a newer request has started.
      if (this.#listing === listing) {
        this.#listing = undefined;
        this.#latest = { list, stateChanges };
      }
      return list;
    };
    const fail = (error: unknown): never => {
      if (this.#listing === listing) this.#listing = undefined;
      // Whoever awaits this list gets the error. If nobody does, the next waiter lists again and meets it then.
      listing.catch(() => undefined);
      throw error;
    };
    const onChildren = ({ children, stat }: Children): KnownList | Promise<KnownList> => {
      const [line, { stateChanges }] = [this.#naming.lineUp(children), internalsOf(this.#client)];
      if (!needsCzxids(line, stat)) return onLine(line, stateChanges);
      const statOf = (name: string) => this.#client.checkExists(joinPath(this.#path, name));
      return byCzxids(line, statOf).then((ordered) => onLine(ordered, stateChanges), fail);
    };
    const listing: Promise<KnownList> = listExisting(this.#client, this.#path, { watcher: watch?.watcher }).then(
      onChildren,
      (error: unknown) => (hasCode(error, 'NO_NODE') ? onChildren(NO_CHILDREN) : fail(error)),
    );
    this.#listing = listing;
    return listing;
  }

  get #list(): KnownList | undefined {
    return this.#latest?.stateChanges === internalsOf(this.#client).stateChanges ? this.#latest.list : undefined;
  }

  #forget(): void {
    this.#latest = undefined;
    this.#listing = undefined;
  }

  #dropFormerWaiters(isDropped: (name: string) => boolean): void {
    for (const { name, isWaiting } of this.#ours.values()) if (!isWaiting && isDropped(name)) this.#ours.delete(name);
  }

  async #predecessorsOf(waiter: Waiter, signal: AbortSignal): Promise<readonly string[] | undefined> {
    if (waiter.follows !== undefined && waiter.naming.isElection) waiter.look = 'outdated';
    if (waiter.follows !== undefined) return [waiter.follows];
    while (waiter.isNearFront) await this.#checkUnwatched(waiter, signal);
    let list = this.#list;
    // A list that is under way may be older than our znode. The one after it is not.
    if (!list?.has(waiter.name) && this.#listing !== undefined) list = await unlessAborted(this.#listing, signal);
    if (!list?.has(waiter.name)) list = await unlessAborted(this.#listing ?? this.list(), signal);
    if (!list.has(waiter.name)) return undefined;
    const checking = waiter.look === 'due' ? waiter.naming.checkStrangers(list.strangers, signal) : undefined;
    if (checking !== undefined) await checking;
    if (waiter.look === 'due') waiter.look = 'done';
    // The list may have ended meanwhile.
    if (checking !== undefined) return await this.#predecessorsOf(waiter, signal);
    waiter.watched = list.predecessorsOf(waiter, WATCHED_MAX);
    if (waiter.watched.length > 0 && waiter.naming.isElection) waiter.look = 'outdated';
    if (waiter.watched.length > 0 || waiter.look === 'done') return waiter.watched;
    waiter.look = 'due';
    this.#forget();
    return await this.#predecessorsOf(waiter, signal);
  }

  /** Checks whether a waiter's unwatched predecessors still exist: by name or by a new list, whichever is shorter. */
  async #checkUnwatched(waiter: Waiter, signal: AbortSignal): Promise<void> {
    waiter.isNearFront = false;
    const list = this.#list;
    if (!list?.has(waiter.name)) return;
    const worthAList = Math.ceil(list.names.length / NAMES_FOR_A_REQUEST);
    const max = Math.min(worthAList, this.#isShared ? CHECKED_NAMES_MAX : CHECKED_NAMES_ALONE_MAX);
    const unwatched = list.predecessorsOf(waiter, max + WATCHED_MAX).filter((name) => !waiter.watched.includes(name));
    if (unwatched.length === 0) return;
    if (unwatched.length >= max) return this.#forget();
    const paths = unwatched.map((name) => joinPath(this.#path, name));
    const gone = await areGone(this.#client, paths, signal);
    for (const [index, name] of unwatched.entries()) if (gone[index]) this.#noteGone(name);
  }

  #notePredecessorGone(waiter: Waiter, name: string): void {
    const isFarthest = name === (waiter.follows ?? waiter.watched.at(-1));
    if (isFarthest && !this.#ours.has(name)) waiter.isNearFront = true;
    if (name === waiter.follows) waiter.follows = undefined;
    waiter.watched = waiter.watched.filter((other) => other !== name);
    this.#noteGone(name);
  }

  #noteGone(name: string): void {
    this.#list?.noteGone(name);
    if (!this.#ours.has(name) && mayDowngrade(name)) this.#forget();
  }

  #part(waiter: Waiter, isGranted: boolean): void {
    this.#waiting.splice(this.#waiting.indexOf(waiter), 1);
    waiter.isWaiting = false;
    // To forget that a contender was ours costs a request, but is safe.
    if (this.#ours.size > 2 * this.#waiting.length + FORMER_WAITERS_MAX) this.#dropFormerWaiters(() => true);
    if (!isGranted) return;
    this.#list?.noteGranted(waiter);
    // List now, so that our next waiter knows its predecessors before it is first.
    const next = this.#waiting[0];
    if (next !== undefined && !this.#list?.has(next.name) && this.#listing === undefined) void this.list();
  }
}

/** A list of contenders, minus those that are known to have left since. */
class KnownList {
  /** In grant order. */
  readonly names: readonly string[];
  readonly strangers: readonly string[];
  readonly #places = new Map<string, number>();
  /** For each contender, the index of the nearest earlier one that is not a reader, or -1. */
  readonly #beforeReader: number[] = [];
  /** By index. */
  readonly #isGone: boolean[] = [];
  /** All contenders before this index have left. */
  #front = 0;

  constructor({ names, strangers }: LineUp) {
    this.names = names;
    this.strangers = strangers;
    let nearest = -1;
    for (const name of names) {
      const place = this.#beforeReader.push(nearest) - 1;
      const lineName = lineNameOf(name);
      this.#places.set(name, place);
      if (lineName !== '__READ__') nearest = place;
    }
  }

  /** The first contender that may still exist. */
  get first(): string | undefined {
    return this.names.find((_name, place) => place >= this.#front && !this.#isGone[place]);
  }

  has(name: string): boolean {
    return this.#places.has(name);
  }

  noteGone(name: string): void {
    const place = this.#places.get(name);
    if (place !== undefined) this.#isGone[place] = true;
  }

  noteGranted({ name, lineName }: Named): void {
    // Other readers may be in front of a reader.
    if (lineName !== '__READ__') this.#front = Math.max(this.#front, this.#places.get(name) ?? 0);
  }

  /** Up to `max` contenders that block a listed one, nearest first. Readers don't block readers. */
  predecessorsOf({ name, lineName }: Named, max: number): string[] {
    const predecessors: string[] = [];
    for (let place = this.#places.get(name) ?? 0; predecessors.length < max;) {
      place = lineName === '__READ__' ? (this.#beforeReader[place] ?? -1) : place - 1;
      if (place < this.#front) break;
      const other = this.names[place];
      if (other !== undefined && !this.#isGone[place]) predecessors.push(other);
    }
    return predecessors;
  }
}

/**
 * The child watch that comes with a contender's first list. It also fires when the contender's own znode is deleted, so
 * a lock that nobody else asks for needs no request to watch that znode.
 */
export class SiblingWatch implements Cover {
  /** Called when a child has come or gone. */
  onChange: (() => void) | undefined;
  readonly #client: CuratorFramework;
  readonly #path: string;
  #phase: { readonly kind: 'requested' | 'unwanted' | 'fired' } | { readonly kind: 'set'; readonly list: KnownList } =
    REQUESTED;

  constructor(client: CuratorFramework, path: string) {
    this.#client = client;
    this.#path = path;
  }

  /** Whether the list has shown this child, and no child has come or gone since. */
  shows(name: string): boolean {
    return this.#phase.kind === 'set' && this.#phase.list.has(name);
  }

  onList(list: KnownList): void {
    if (this.#phase.kind === 'unwanted') this.#remove();
    else if (this.#phase.kind === 'requested') this.#phase = { kind: 'set', list };
  }

  /** @param leaving the znode that the contender is about to delete. If the list shows it, that uses the watch up. */
  stop(leaving = ''): void {
    if (this.#phase.kind === 'requested') this.#phase = { kind: 'unwanted' };
    else if (this.#phase.kind === 'set' && !this.shows(leaving)) this.#remove();
  }

  readonly watcher = ({ type }: WatchedEvent): void => {
    if (type === EventType.None) return;
    this.#phase = FIRED;
    this.onChange?.();
  };

  #remove(): void {
    removeWatch(this.#client, this.#path, this.watcher);
  }
}

const REQUESTED = { kind: 'requested' } as const;
const FIRED = { kind: 'fired' } as const;
