import { AddWatchMode, EventType, parentOf, WatcherType } from 'zookeeper-protocol-ts';
import { assert } from '../invariant.ts';
import { AncestorFilter } from '../tree/ancestors.ts';

/**
 * The watches on this server. Apache ZooKeeper has one `WatchManager` for data and one for children; here they are bits
 * in one table. Watches are soft state: they live as long as the connection, and clients set them again when they
 * reconnect (programmer's guide, "Watches").
 *
 * - A data watch and a child watch are one-shot: firing removes them.
 * - A persistent watch is both at once and stays.
 * - A persistent recursive watch gets the data events of its path and of all below it, and no child events.
 *
 * A watcher receives an event once, even if several of its watches match.
 *
 * The memory of watches is limited, for one watcher and for all. The methods that add a watch return false, and change
 * nothing, if it would exceed a limit. Apache ZooKeeper has no limit.
 *
 * Invariant: `#watchersAt` and `#pathsOf` are the same relation from both ends (WCH-2).
 *
 * @typeParam W the watcher, a connection; compared by identity
 */
export class WatchTable<W> {
  readonly #limits: WatchLimits;
  /** Path → watchers there, and the bits of their watches. */
  #watchersAt = new Map<string, Map<W, number>>();
  /** Paths deleted from `#watchersAt` since it was last copied. */
  #deletedCount = 0;
  readonly #pathsOf = new Map<W, WatchedPaths>();
  #watches = 0;
  /** The memory of all watches. See {@link WatchLimits}. */
  #bytes = 0;
  #refusal: WatchRefusal | undefined;
  /** The number of recursive watches. While it is 0, events skip the search of ancestors. */
  #recursive = 0;
  readonly #recursivePaths = new AncestorFilter();

  constructor(limits: WatchLimits = UNLIMITED) {
    this.#limits = limits;
  }

  /** The memory of all watches, in bytes as {@link WatchLimits} counts them. */
  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.#watches === 0;
  }

  /** Why the last watch was refused, if one was refused since the last call. */
  takeRefusal(): WatchRefusal | undefined {
    const refusal = this.#refusal;
    this.#refusal = undefined;
    return refusal;
  }

  /** Counts watched paths, watches and watchers. A watch is one combination of path, watcher and kind. */
  get counts(): { readonly paths: number; readonly watches: number; readonly watchers: number } {
    return { paths: this.#watchersAt.size, watches: this.#watches, watchers: this.#pathsOf.size };
  }

  /** Adds the watch of getData or exists. The path need not exist. */
  addData(path: string, watcher: W): boolean {
    return this.#add(path, watcher, Bit.data);
  }

  /** Adds the watch of getChildren. */
  addChild(path: string, watcher: W): boolean {
    return this.#add(path, watcher, Bit.child);
  }

  /** Adds the watch of addWatch. The path need not exist. */
  addPersistent(path: string, mode: AddWatchMode, watcher: W): boolean {
    return this.#add(path, watcher, mode === AddWatchMode.PERSISTENT ? Bit.persistent : Bit.recursive);
  }

  /**
   * Fires the watches for a change, and removes the one-shot ones. The znode's data watches fire first, then its child
   * watches, then the parent's child watches for a create or delete. Each group fires in registration order.
   * @param deliver must check the watcher's permissions itself, and must not change this table
   */
  trigger({ type, path }: WatchedChange, deliver: (watcher: W, type: EventType, path: string) => void): void {
    if (this.#watches === 0) return;
    const here = this.#watchersAt.get(path);
    const mayMatchTwice = this.#recursive > 0 || (type === EventType.NodeDeleted && here !== undefined);
    const notified = mayMatchTwice ? new Set<W>() : undefined;
    if (here !== undefined) this.#fire(path, here, { type, of: DATA_EVENT, notified }, deliver);
    if (notified !== undefined && this.#recursive > 0) this.#fireAbove(path, type, notified, deliver);
    if (type === EventType.NodeDataChanged) return;
    // Child watchers of a deleted znode also get NodeDeleted, unless a data watch has already sent it.
    if (type === EventType.NodeDeleted && here !== undefined) {
      this.#fire(path, here, { type, of: Bit.child, notified }, deliver);
    }
    if (path === '/') return;
    const parent = parentOf(path);
    const above = this.#watchersAt.get(parent);
    const childEvent = { type: EventType.NodeChildrenChanged, of: CHILD_EVENT, notified: undefined };
    if (above !== undefined) this.#fire(parent, above, childEvent, deliver);
  }

  /** Removes all watches of a closed connection. */
  removeWatcher(watcher: W): void {
    const watched = this.#pathsOf.get(watcher);
    if (watched === undefined) return;
    for (const path of watched.paths) {
      const watchers = this.#watchersAt.get(path);
      const bits = watchers?.get(watcher);
      assert(watchers !== undefined && bits !== undefined, 'WCH-2: a watcher has a path that lacks it', { path });
      this.#uncount(path, bits);
      watchers.delete(watcher);
      if (watchers.size === 0) this.#watchersAt.delete(path);
    }
    this.#bytes -= watched.bytes;
    this.#pathsOf.delete(watcher);
  }

  /** @returns whether there was such a watch */
  remove(path: string, kind: WatcherType, watcher: W): boolean {
    const watchers = this.#watchersAt.get(path);
    const bits = watchers?.get(watcher) ?? 0;
    const removed = bits & bitsOf(kind);
    if (watchers === undefined || removed === 0) return false;
    this.#reduce(path, watchers, watcher, bits, removed);
    return true;
  }

  has(path: string, kind: WatcherType, watcher: W): boolean {
    return ((this.#watchersAt.get(path)?.get(watcher) ?? 0) & bitsOf(kind)) !== 0;
  }

  /** Lists data watchers by path, for `wchp`. As in Apache ZooKeeper, it omits child watches. */
  *byPath(): IterableIterator<readonly [path: string, watchers: readonly W[]]> {
    for (const [path, watchers] of this.#watchersAt) {
      const ofData = [...watchers].filter(([, bits]) => bits & DATA_EVENT).map(([watcher]) => watcher);
      if (ofData.length > 0) yield [path, ofData];
    }
  }

  /** Lists data watches by watcher, for `wchc`. */
  *byWatcher(): IterableIterator<readonly [watcher: W, paths: readonly string[]]> {
    for (const [watcher, { paths }] of this.#pathsOf) {
      const ofData = [...paths].filter((path) => (this.#watchersAt.get(path)?.get(watcher) ?? 0) & DATA_EVENT);
      if (ofData.length > 0) yield [watcher, ofData];
    }
  }

  /**
   * Checks WCH-2 and the counts. For tests, the simulator and samples: it walks the whole table.
   * @throws InvariantError
   */
  assertConsistent(): void {
    let pairs = 0;
    let watches = 0;
    let recursive = 0;
    for (const [path, watchers] of this.#watchersAt) {
      assert(watchers.size > 0, 'WCH-2: a path without watchers is kept', { path });
      for (const [watcher, bits] of watchers) {
        assert(bits !== 0, 'WCH-2: a watcher without watches is kept', { path });
        assert(this.#pathsOf.get(watcher)?.paths.has(path) === true, 'WCH-2: a watcher lacks a path that has it', {
          path,
        });
        pairs++;
        watches += count(bits);
        if (bits & Bit.recursive) recursive++;
      }
    }
    let bytes = 0;
    for (const watched of this.#pathsOf.values()) {
      assert(watched.paths.size > 0, 'WCH-2: a watcher without paths is kept');
      pairs -= watched.paths.size;
      const counted = [...watched.paths].reduce((sum, path) => sum + bytesOf(path), 0);
      assert(counted === watched.bytes, 'WCH-3: the bytes of a watcher are wrong');
      bytes += counted;
    }
    assert(pairs === 0, 'WCH-2: a watcher has a path that lacks it');
    assert(bytes === this.#bytes, 'WCH-3: the bytes of all watches are wrong');
    assert(watches === this.#watches && recursive === this.#recursive, 'WCH-2: the counts are wrong');
  }

  #add(path: string, watcher: W, bit: number): boolean {
    let watchers = this.#watchersAt.get(path);
    const bits = watchers?.get(watcher) ?? 0;
    if (bits & bit) return true;
    const limit = bits === 0 ? this.#exceededLimit(path, watcher) : undefined;
    if (limit !== undefined) {
      this.#refusal = { path, limit };
      return false;
    }
    if (watchers === undefined) {
      watchers = new Map();
      this.#watchersAt.set(path, watchers);
    }
    watchers.set(watcher, bits | bit);
    this.#watches++;
    if (bit === Bit.recursive) {
      this.#recursive++;
      this.#recursivePaths.add(path);
    }
    if (bits === 0) this.#addPath(path, watcher);
    return true;
  }

  #exceededLimit(path: string, watcher: W): keyof WatchLimits | undefined {
    const { watchBytesMax, connectionWatchBytesMax } = this.#limits;
    const bytes = bytesOf(path);
    if ((this.#pathsOf.get(watcher)?.bytes ?? 0) + bytes > connectionWatchBytesMax) return 'connectionWatchBytesMax';
    return this.#bytes + bytes > watchBytesMax ? 'watchBytesMax' : undefined;
  }

  #addPath(path: string, watcher: W): void {
    let watched = this.#pathsOf.get(watcher);
    if (watched === undefined) {
      watched = { paths: new Set(), bytes: 0 };
      this.#pathsOf.set(watcher, watched);
    }
    const bytes = bytesOf(path);
    watched.paths.add(path);
    watched.bytes += bytes;
    this.#bytes += bytes;
  }

  /** Notifies the watchers at a path that match the bits, and removes the matching one-shot watches. */
  #fire(
    path: string,
    watchers: Map<W, number>,
    { type, of, notified }: { type: EventType; of: number; notified: Set<W> | undefined },
    deliver: (watcher: W, type: EventType, path: string) => void,
  ): void {
    for (const [watcher, bits] of watchers) {
      const matched = bits & of;
      if (matched === 0) continue;
      if (matched & ONE_SHOT) this.#reduce(path, watchers, watcher, bits, matched & ONE_SHOT);
      if (notified?.has(watcher)) continue;
      notified?.add(watcher);
      deliver(watcher, type, path);
    }
  }

  /** Notifies the recursive watchers of the path's ancestors. */
  #fireAbove(
    path: string,
    type: EventType,
    notified: Set<W>,
    deliver: (watcher: W, type: EventType, path: string) => void,
  ): void {
    for (const at of this.#recursivePaths.candidatesAbove(path)) {
      for (const [watcher, bits] of this.#watchersAt.get(at) ?? []) {
        if ((bits & Bit.recursive) === 0 || notified.has(watcher)) continue;
        notified.add(watcher);
        deliver(watcher, type, path);
      }
    }
  }

  #reduce(path: string, watchers: Map<W, number>, watcher: W, bits: number, removed: number): void {
    this.#uncount(path, removed);
    if (bits !== removed) {
      watchers.set(watcher, bits & ~removed);
      return;
    }
    // The last watcher goes with its map: emptying a `Map` allocates a new table.
    if (watchers.size === 1) this.#deletePath(path);
    else watchers.delete(watcher);
    const watched = this.#pathsOf.get(watcher);
    assert(watched?.paths.delete(path) === true, 'WCH-2: a watcher lacks a path that has it', { path });
    const bytes = bytesOf(path);
    watched.bytes -= bytes;
    this.#bytes -= bytes;
    if (watched.paths.size === 0) this.#pathsOf.delete(watcher);
  }

  /**
   * A `Map` keeps replacing its table as entries come and go, and each table points to the next. Once one is in V8's old
   * generation, all later ones and their values stay alive until a full garbage collection. A copy breaks the chain.
   */
  #deletePath(path: string): void {
    this.#watchersAt.delete(path);
    if (++this.#deletedCount < this.#watchersAt.size + DELETED_MIN || this.#watchersAt.size > COPIED_MAX) return;
    this.#watchersAt = new Map(this.#watchersAt);
    this.#deletedCount = 0;
  }

  #uncount(path: string, bits: number): void {
    this.#watches -= count(bits);
    if ((bits & Bit.recursive) === 0) return;
    this.#recursive--;
    this.#recursivePaths.delete(path);
  }
}

/** With the size, this many deletions pay for one copy of the paths. */
const DELETED_MIN = 256;
/** A copy of more paths would stall the server. Such a map rarely replaces its table. */
const COPIED_MAX = 4096;

/**
 * Memory limits for watches, in bytes, named as in `ServerConfig`. Each path of each watcher counts as its length plus
 * {@link WATCHED_PATH_BYTES}.
 */
export interface WatchLimits {
  readonly watchBytesMax: number;
  readonly connectionWatchBytesMax: number;
}

export interface WatchRefusal {
  readonly path: string;
  readonly limit: keyof WatchLimits;
}

/** The paths of one watcher. */
interface WatchedPaths {
  readonly paths: Set<string>;
  /** All paths as {@link WatchLimits} counts them. */
  bytes: number;
}

/** The measured overhead of one watcher at one path: its entries in both maps. */
export const WATCHED_PATH_BYTES = 300;

const bytesOf = (path: string): number => path.length + WATCHED_PATH_BYTES;

const UNLIMITED: WatchLimits = {
  watchBytesMax: Number.POSITIVE_INFINITY,
  connectionWatchBytesMax: Number.POSITIVE_INFINITY,
};

/** What happened to a znode. */
export interface WatchedChange {
  readonly type: typeof EventType.NodeCreated | typeof EventType.NodeDeleted | typeof EventType.NodeDataChanged;
  readonly path: string;
}

const Bit = { data: 1, child: 2, persistent: 4, recursive: 8 } as const;

/** The watch kinds that match an event of the znode itself, and an event of its children. */
const DATA_EVENT = Bit.data | Bit.persistent | Bit.recursive;
const CHILD_EVENT = Bit.child | Bit.persistent;
const ONE_SHOT = Bit.data | Bit.child;

function bitsOf(kind: WatcherType): number {
  switch (kind) {
    case WatcherType.Children:
      return Bit.child;
    case WatcherType.Data:
      return Bit.data;
    case WatcherType.Persistent:
      return Bit.persistent;
    case WatcherType.PersistentRecursive:
      return Bit.recursive;
    case WatcherType.Any:
      return DATA_EVENT | CHILD_EVENT;
  }
}

const count = (bits: number): number => (bits & 1) + ((bits >> 1) & 1) + ((bits >> 2) & 1) + ((bits >> 3) & 1);
