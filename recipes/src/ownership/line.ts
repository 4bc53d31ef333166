/**
 * What one client knows of the contenders on a path. Its waiters share this, so a long line is listed only once.
 *
 * What must always hold:
 * - A list that shows a contender shows all its possible predecessors, and is sufficient while that contender exists.
 *   It says nothing about a contender that it does not show.
 * - The exception is a downgrade: a reader appears with the writer's number (CURATOR-621). So the line is listed again
 *   when a writer leaves, unless it is known not to have downgraded.
 * - An outage breaks the order of events, so it ends a list.
 * - A long list grows without being read again. Each create below the path raises its counter. So a znode of ours that has
 *   the next number is the only newcomer, if a later stat shows that the path was not made anew.
 *
 * A waiter looks ahead: when the second contender before it goes, it checks the rest while the first still holds. The
 * release of the first then grants without a request. For that, an election that is next in a short line also keeps a
 * watch on all children: it must know that no rival has come.
 */

import type { CuratorFramework, Stat, WatchedEvent } from 'zookeeper-client-ts';
import { EventType, hasCode, joinPath, parentOf } from 'zookeeper-client-ts';
import { ChurnMap, counterAfter, getOrCreate, internalsOf, unlessAborted } from 'zookeeper-client-ts/internal';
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
  sequenceIn,
} from './contender-names.ts';
import type { Naming } from './naming.ts';
import type { Cover, OwnedZnode } from './owned-znode.ts';
import { mayBeRival } from './rivals.ts';
import { isAtEnd, twiceCounterOf } from './stopped-counter.ts';

/** A waiter's place in the line. */
export interface Place {
  /** The contenders to wait for, nearest first; none if we are first. Undefined if our znode is not in the line. */
  predecessors(signal: AbortSignal): Promise<readonly string[] | undefined>;
  /** The server has said that a predecessor is gone, or it is a neighbour that was given up. */
  noteGone(name: string): void;
  /** It waits no longer. */
  leave(outcome: { readonly isGranted: boolean }): void;
}

interface Waiter {
  readonly name: string;
  readonly lineName: LineName;
  readonly naming: Naming;
  readonly znode: OwnedZnode;
  /** Its znode, if it hands over. See {@link Line.neighbour}. */
  readonly neighbour: OwnedZnode | undefined;
  isWaiting: boolean;
  /**
   * Its look for rivals. One of ours that comes later finds this waiter, but another library's does not. So the look of an
   * election is `outdated` once it has waited. A `due` look takes the latest list.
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

/** Up to this many names, a new list is cheap enough, and saves the round trips that an old one can cost. */
export const SHORT_LIST_MAX = 64;
const FORMER_WAITERS_MAX = 10_000;

const lines = new WeakMap<CuratorFramework, ChurnMap<string, Line>>();

/** The line, if this client has an acquire running there, or many readers. @param key see {@link Naming.key} */
export const lineOf = (client: CuratorFramework, key: string): Line | undefined => lines.get(client)?.get(key);

/** The lines of a client whose paths are children of `parent`. */
export const linesBelow = (client: CuratorFramework, parent: string): Line[] =>
  [...(lines.get(client)?.values() ?? [])].filter(({ path }) => parentOf(path) === parent);

export class Line {
  readonly calls = new CallOrder();
  readonly path: string;
  readonly #client: CuratorFramework;
  readonly #naming: Naming;
  /** The number of running acquires. */
  #users = 0;
  /** Our readers that hold in a long line. They keep its list for the next reader, as the users do. */
  readonly #readers = new Set<Waiter>();
  /** Whether it has had several users at once. */
  #isShared = false;
  /** In the order in which they have joined. */
  readonly #waiting: Waiter[] = [];
  /** Our waiters, and our former ones unless they may have downgraded. */
  readonly #ours = new Map<string, Waiter>();
  /** The latest list, and the client's `stateChanges` when it arrived. */
  #latest: { readonly list: KnownList; readonly stateChanges: number } | undefined;
  #listing: Promise<KnownList> | undefined;
  /** The latest {@link #renewList}. It may have settled. */
  #renewing: Promise<void> | undefined;
  /** That of the latest list that had one. */
  #siblings: SiblingWatch | undefined;

  private constructor(client: CuratorFramework, path: string, naming: Naming) {
    this.#client = client;
    this.path = path;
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

  exit(): void {
    this.#users--;
    this.#dropIfUnused();
  }

  #dropIfUnused(): void {
    if (this.#users + this.#readers.size === 0) lines.get(this.#client)?.delete(this.#naming.key);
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
    return this.#ours.get(name)?.neighbour;
  }

  /**
   * Adds a waiter. It first waits behind this client's previous waiter, although other clients may be between them.
   * @param handsOver makes it a {@link neighbour}
   */
  join(znode: OwnedZnode, naming: Naming, handsOver: boolean, mayWait: boolean): Place {
    const [{ name }, { lineName }] = [znode, naming];
    const waiter: Waiter = {
      name,
      lineName,
      naming,
      znode,
      neighbour: handsOver ? znode : undefined,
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
    // An old list shows contenders that have left. A first waiter would have to ask for each, and they would refuse an attempt.
    const [list, isReader] = [this.#list, lineName === '__READ__'];
    if (mayWait ? isBehind || isReader : isReader && list?.lastExclusive === -1) list?.add(znode);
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
    return (await read(this.#list?.first)) ?? read((await (this.#listing ?? this.#readList())).names[0]);
  }

  /** Call it behind a create. The server executes requests in order, so the answer places that znode in the same trip. */
  lookBehindCreate({ watches }: { readonly watches: boolean }): SiblingWatch | undefined {
    // So many share the lists that they ask for afterwards.
    if (this.#users > SHORT_LIST_MAX) return;
    if (!this.#isCrowded) return watches ? this.#readAndWatch() : void this.#readList();
    return void this.#renewList();
  }

  #readAndWatch(): SiblingWatch {
    this.#siblings = new SiblingWatch(this.#client, this.path, this.#keepWatch);
    void this.#readList(this.#siblings);
    return this.#siblings;
  }

  /** Gives an election that is next in line a watched list. In a long line, a list at each change would cost too much. */
  readonly #keepWatch = (): void => {
    const [next, list] = [this.#waiting[0], this.#list];
    if (next?.look !== 'outdated' || (next.follows === undefined && next.watched.length !== 1) || this.#listing) return;
    if (!list || (list !== this.#siblings?.list && list.names.length <= SHORT_LIST_MAX)) this.#readAndWatch();
  };

  /** Whether the list is long, and this client was the last to join it twice in a row. */
  get #isCrowded(): boolean {
    return !!this.#list?.mayGrow && this.#ours.has(this.#list.names.at(-2) ?? '');
  }

  /** Reads the path's stat in place of a list. If that is not enough, the list ends. Never rejects. */
  #renewList(): Promise<void> {
    const list = this.#list;
    const onStat = (stat?: Stat): void => {
      if (!list?.renew(stat) && list === this.#list) this.#latest = undefined;
    };
    // The next list meets a lasting error.
    this.#renewing = this.#client.checkExists(this.path).then(onStat, () => onStat());
    return this.#renewing;
  }

  /** Reads the list from the server. A caller that no longer needs it may ignore a rejection. */
  #readList(watch?: SiblingWatch): Promise<KnownList> {
    const onLine = (line: LineUp, stat: Stat | undefined, stateChanges: number): KnownList => {
      const list = new KnownList(line, stat);
      watch?.onList(list);
      if (this.#ours.size > 0) this.#dropFormerWaiters((name) => !list.has(name));
      // Otherwise the list was discarded, or a newer request has started.
      if (this.#listing === listing) {
        this.#listing = undefined;
        this.#latest = { list, stateChanges };
        this.#keepWatch();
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
      if (!needsCzxids(line, stat)) return onLine(line, stat, stateChanges);
      const statOf = (name: string) => this.#client.checkExists(joinPath(this.path, name));
      return byCzxids(line, statOf).then((ordered) => onLine(ordered, stat, stateChanges), fail);
    };
    const listing: Promise<KnownList> = listExisting(this.#client, this.path, { watcher: watch?.watcher }).then(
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
    if (waiter.follows !== undefined) return this.#waitFor(waiter, [waiter.follows]);
    while (waiter.isNearFront) await this.#checkUnwatched(waiter, signal);
    // A request that is under way may be older than our znode. The one after it is not.
    if (this.#renewing && this.#list?.added.has(waiter.name)) await unlessAborted(this.#renewing, signal);
    if (this.#list?.added.has(waiter.name)) await unlessAborted(this.#renewList(), signal);
    let list = this.#list;
    if (!list?.has(waiter.name) && this.#listing !== undefined) list = await unlessAborted(this.#listing, signal);
    if (!list?.has(waiter.name)) list = await unlessAborted(this.#listing ?? this.#readList(), signal);
    if (!list.has(waiter.name)) return undefined;
    const checking = waiter.look === 'due' ? waiter.naming.checkStrangers(list.strangers, signal) : undefined;
    if (checking !== undefined) await checking;
    if (waiter.look === 'due') waiter.look = 'done';
    // The list may have ended meanwhile.
    if (checking !== undefined) return await this.#predecessorsOf(waiter, signal);
    waiter.watched = list.predecessorsOf(waiter, WATCHED_MAX);
    if (waiter.watched.length > 0) return this.#waitFor(waiter, waiter.watched);
    if (waiter.look === 'done') return waiter.watched;
    const isCrowded = this.#isCrowded;
    if (isCrowded) await unlessAborted(this.#renewList(), signal);
    if (!(isCrowded && this.#list?.isComplete)) this.#forget();
    waiter.look = 'due';
    return await this.#predecessorsOf(waiter, signal);
  }

  #waitFor(waiter: Waiter, predecessors: readonly string[]): readonly string[] {
    if (waiter.naming.isElection) waiter.look = 'outdated';
    this.#keepWatch();
    return predecessors;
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
    const paths = unwatched.map((name) => joinPath(this.path, name));
    const gone = await areGone(this.#client, paths, signal);
    for (const [index, name] of unwatched.entries()) if (gone[index]) this.#noteGone(name);
  }

  #notePredecessorGone(waiter: Waiter, name: string): void {
    const isFarthest = name === (waiter.follows ?? waiter.watched.at(-1));
    if (isFarthest && !this.#ours.has(name)) waiter.isNearFront = true;
    if (name === waiter.follows) waiter.follows = undefined;
    waiter.watched = waiter.watched.filter((other) => other !== name);
    this.#noteGone(name);
    // Events arrive in order, and a deletion's own comes before that of its parent. So if the list's watch has not fired,
    // the list was still true when the last predecessor went.
    const list = this.#list;
    if (waiter.look !== 'outdated' || !list?.has(waiter.name) || list !== this.#siblings?.list) return;
    if (list.predecessorsOf(waiter, 1).length === 0) waiter.look = 'due';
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
    if (waiter.look === 'outdated') this.#siblings?.stop(waiter.name);
    this.#keepWatch();
    if (!isGranted) return;
    const list = this.#list;
    list?.noteGranted(waiter);
    if (waiter.lineName === '__READ__' && list?.mayGrow) {
      this.#readers.add(waiter);
      waiter.znode.onDoubt(() => this.#readers.delete(waiter) && this.#dropIfUnused());
    }
    // List now, so that our next waiter knows its predecessors before it is first.
    const next = this.#waiting[0];
    if (next === undefined || list?.has(next.name) || this.#listing) return;
    void (list?.added.has(next.name) ? this.#renewList() : this.#readList());
  }
}

/** A list of contenders, minus those that are known to have left since. */
class KnownList {
  /** In grant order. */
  readonly names: string[] = [];
  readonly strangers: readonly string[];
  /** Our znodes that directly follow the last name, by name. Each enters the list when a stat is as new as it is. */
  readonly added = new Map<string, OwnedZnode>();
  /** The latest one of the path. */
  #stat: Stat | undefined;
  /** Twice the number of the first child that it knows nothing of. */
  #twiceNext: number | undefined;
  /** The index of the last contender that is not a reader, or -1. */
  lastExclusive = -1;
  readonly #places = new Map<string, number>();
  /** For each contender, the index of the nearest earlier one that is not a reader, or -1. */
  readonly #beforeReader: number[] = [];
  /** By index. */
  readonly #isGone: boolean[] = [];
  /** All contenders before this index have left. */
  #front = 0;

  constructor({ names, strangers }: LineUp, stat: Stat | undefined) {
    this.strangers = strangers;
    this.#stat = stat;
    this.#twiceNext = stat && twiceCounterOf(stat);
    for (const name of names) this.#push(name);
  }

  #push(name: string): void {
    const place = this.names.push(name) - 1;
    this.#beforeReader.push(this.lastExclusive);
    this.#places.set(name, place);
    if (lineNameOf(name) !== '__READ__') this.lastExclusive = place;
  }

  /** Only a new list shows that a rival has left. A stopped counter counts nothing. */
  get mayGrow(): boolean {
    return this.names.length > SHORT_LIST_MAX && !this.strangers.some(mayBeRival) && !isAtEnd(this.#stat);
  }

  /** Whether it knows of each child that was created before the latest stat. */
  get isComplete(): boolean {
    return this.mayGrow && !!this.#stat && twiceCounterOf(this.#stat) === this.#twiceNext;
  }

  /** Does nothing unless the znode has the next number. */
  add(znode: OwnedZnode): void {
    if (!this.mayGrow || hasLateNumber(znode.name) || znode.token < (this.#stat?.czxid ?? 0)) return;
    const number = sequenceIn(znode.name) ?? 0;
    if (counterAfter(number, number) !== this.#twiceNext) return;
    this.#twiceNext = counterAfter(number, number + 2);
    this.added.set(znode.name, znode);
    this.renew(this.#stat);
  }

  /** False if the path is gone or was made anew, or if most of the listed contenders have left. */
  renew(stat: Stat | undefined): boolean {
    if (stat === undefined || stat.czxid !== this.#stat?.czxid) return false;
    this.#stat = stat;
    for (const { name, token } of this.added.values()) {
      if (token > stat.pzxid) break;
      this.added.delete(name);
      this.#push(name);
    }
    return this.names.length <= 2 * stat.numChildren;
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

  noteGranted({ name, lineName }: Waiter): void {
    // Other readers may be in front of a reader.
    if (lineName !== '__READ__') this.#front = Math.max(this.#front, this.#places.get(name) ?? 0);
  }

  /** Up to `max` contenders that block a listed one, nearest first. Readers don't block readers. */
  predecessorsOf({ name, lineName }: Waiter, max: number): string[] {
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
 * The child watch that comes with a contender's first list, or an election's last. It also fires when the contender's own
 * znode is deleted, so a lock that nobody else asks for needs no request to watch that znode.
 */
export class SiblingWatch implements Cover {
  /** Called when a child has come or gone. */
  onChange: (() => void) | undefined;
  /** Present from the reply until a child comes or goes. */
  list: KnownList | undefined;
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #onFired: () => void;
  #phase: 'requested' | 'unwanted' | 'answered' = 'requested';

  constructor(client: CuratorFramework, path: string, onFired: () => void) {
    this.#client = client;
    this.#path = path;
    this.#onFired = onFired;
  }

  /** Whether the list has shown this child, and no child has come or gone since. */
  shows(name: string): boolean {
    return this.list?.has(name) ?? false;
  }

  onList(list: KnownList): void {
    if (this.#phase === 'unwanted') this.#remove();
    else if (this.#phase === 'requested') this.list = list;
    this.#phase = 'answered';
  }

  /** @param leaving the znode that the contender is about to delete. If the list shows it, that uses the watch up. */
  stop(leaving = ''): void {
    if (this.#phase === 'requested') this.#phase = 'unwanted';
    else if (this.list?.has(leaving) === false) this.#remove();
  }

  readonly watcher = ({ type }: WatchedEvent): void => {
    if (type === EventType.None) return;
    this.#phase = 'answered';
    this.list = undefined;
    this.onChange?.();
    this.#onFired();
  };

  #remove(): void {
    removeWatch(this.#client, this.#path, this.watcher);
  }
}
