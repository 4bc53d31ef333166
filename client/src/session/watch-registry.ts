/**
 * The watches of one session (ZooKeeper's `ZKWatchManager`). Paths are the server's, with the chroot.
 *
 * An event removes the one-shot watches (`data`, `exist`, `child`) that it matches. Persistent watches stay. The same
 * function on the same path is one watch, and an event calls each function once. After a reconnect, the client sends
 * its watches with its last zxid, and the server sends the missed events. Watches end with the session. One-shot
 * watchers are notified of that in the next session.
 *
 * Servers up to 3.8 keep only the last requested mode for each connection and path. The client therefore never requests
 * a weaker mode where a stronger one is set. See `covers` and `modeFor`.
 */
import {
  AddWatchMode,
  EventType,
  type KeeperState,
  parentOf,
  type SetWatches2Request,
  WatcherType,
  type Zxid,
} from 'zookeeper-protocol-ts';
import { ChurnMap } from '../collections/churn-map.ts';

/** The event that a watcher receives. */
export interface WatchedEvent {
  /** `None` for a change of the connection or the session, and for a watch that was lost with its session. */
  readonly type: EventType;
  /** The state of the connection, when the event came. */
  readonly state: KeeperState;
  /** The znode; empty for a change of the connection. */
  readonly path: string;
}

/**
 * A watch callback (ZooKeeper's `Watcher`). A read's watcher is called once, and should then read again. It is called
 * when the znode changes, or when a new session replaces a lost one (type `None`, with the path). An `addWatch` watcher
 * is called for each change. It also receives type `None`, without a path, for each change of connection or session.
 */
export type Watcher = (event: WatchedEvent) => void;

/**
 * `data`: getData, and exists on a znode that exists. `exist`: exists on one that doesn't. `child`: getChildren.
 * `persistent` and `persistentRecursive`: addWatch.
 */
export type WatchKind = 'data' | 'exist' | 'child' | 'persistent' | 'persistentRecursive';

/** The size limit of one setWatches request, as in the Java client. The server's frame limit is far higher. */
export const SET_WATCHES_BYTES_MAX = 128 * 1024;

type PersistentKind = 'persistent' | 'persistentRecursive';
type OneShotKind = Exclude<WatchKind, PersistentKind>;
const ONE_SHOT_KINDS: readonly OneShotKind[] = ['data', 'exist', 'child'];

type Watches = ChurnMap<string, Set<Watcher>>;

/** The result of removing watches. */
export interface RemovedWatches {
  /** The removed watchers, grouped by the event that notifies them. Empty if nothing matched. */
  readonly removed: readonly { readonly type: EventType; readonly watchers: readonly Watcher[] }[];
  readonly unneeded: WatcherType | undefined;
}

const KINDS_OF_TYPE: Readonly<Record<WatcherType, readonly WatchKind[]>> = {
  [WatcherType.Children]: ['child'],
  [WatcherType.Data]: ['data', 'exist'],
  [WatcherType.Any]: ['data', 'exist', 'child', 'persistent', 'persistentRecursive'],
  [WatcherType.Persistent]: ['persistent'],
  [WatcherType.PersistentRecursive]: ['persistentRecursive'],
};

const REMOVED_EVENTS: Readonly<Record<WatchKind, EventType>> = {
  data: EventType.DataWatchRemoved,
  exist: EventType.DataWatchRemoved,
  child: EventType.ChildWatchRemoved,
  persistent: EventType.PersistentWatchRemoved,
  persistentRecursive: EventType.PersistentWatchRemoved,
};

export class WatchRegistry {
  readonly #watches: Readonly<Record<WatchKind, Watches>> = {
    data: new ChurnMap(),
    exist: new ChurnMap(),
    child: new ChurnMap(),
    persistent: new ChurnMap(),
    persistentRecursive: new ChurnMap(),
  };

  /** Watches of the previous session. Their znodes may have changed without an event. */
  readonly #lost: Readonly<Record<OneShotKind, Watches>> = {
    data: new ChurnMap(),
    exist: new ChurnMap(),
    child: new ChurnMap(),
  };

  /** Persistent watches with a request in flight. The server may have set them already. */
  readonly #asked: Readonly<Record<PersistentKind, Map<string, number>>> = {
    persistent: new Map(),
    persistentRecursive: new Map(),
  };

  /**
   * Paths whose watch on the server was made recursive. It stays recursive while the path has any persistent watch. (A
   * reconnect may weaken it. The server then sends the child events that the client otherwise derives.)
   */
  readonly #madeRecursive = new Set<string>();

  /** Call this only when the reply confirms that the server has set the watch. */
  add(kind: WatchKind, path: string, watcher: Watcher): void {
    addTo(this.#watches[kind], path, [watcher]);
  }

  /**
   * Takes over the one-shot watches of the session before this one, to be called back by {@link takeLost}.
   * @param toPath gives this session's path for one of that session's
   */
  inherit(previous: WatchRegistry, toPath: (path: string) => string): void {
    for (const kind of ONE_SHOT_KINDS) {
      for (const watches of [previous.#lost[kind], previous.#watches[kind]]) {
        for (const [path, watchers] of watches) addTo(this.#lost[kind], toPath(path), watchers);
        watches.clear();
      }
    }
  }

  /**
   * Takes the watchers of the lost session, to be called now that this one is connected. Each appears once per path.
   */
  takeLost(): { readonly path: string; readonly watcher: Watcher }[] {
    const byPath: Watches = new ChurnMap();
    for (const kind of ONE_SHOT_KINDS) {
      for (const [path, watchers] of this.#lost[kind]) addTo(byPath, path, watchers);
      this.#lost[kind].clear();
    }
    return [...byPath].flatMap(([path, watchers]) => [...watchers].map((watcher) => ({ path, watcher })));
  }

  /** Records a request for a persistent watch. Call the returned function when the request settles. */
  beginAsking(kind: PersistentKind, path: string): () => void {
    const asked = this.#asked[kind];
    asked.set(path, (asked.get(path) ?? 0) + 1);
    return () => {
      const left = (asked.get(path) ?? 0) - 1;
      if (left > 0) asked.set(path, left);
      else asked.delete(path);
    };
  }

  /** To be called when the server has answered a request in that mode. */
  noteMode(path: string, mode: AddWatchMode): void {
    if (mode === AddWatchMode.PERSISTENT_RECURSIVE) this.#madeRecursive.add(path);
  }

  /** Whether a persistent watch on the path already delivers the event, so that the server needs no one-shot watch. */
  covers(kind: 'data' | 'child', path: string): boolean {
    return this.#hasOrAsks('persistent', path) || (kind === 'data' && this.#hasOrAsks('persistentRecursive', path));
  }

  /** What to ask the server for, so that a recursive watch at the path stays one. */
  modeFor(path: string, recursive: boolean): AddWatchMode {
    const isRecursive = recursive || this.#hasOrAsks('persistentRecursive', path);
    return isRecursive ? AddWatchMode.PERSISTENT_RECURSIVE : AddWatchMode.PERSISTENT;
  }

  #hasOrAsks(kind: PersistentKind, path: string): boolean {
    return this.#watches[kind].has(path) || this.#asked[kind].has(path);
  }

  /**
   * The parent whose children the event changes, if a recursive watch may suppress the server's own child event. A
   * server that keeps several modes sends that event too, so a persistent watcher is notified twice.
   */
  unspokenChildrenChange(type: EventType, path: string): string | undefined {
    if (this.#madeRecursive.size === 0) return undefined;
    if ((type !== EventType.NodeCreated && type !== EventType.NodeDeleted) || path === '/') return undefined;
    const parent = parentOf(path);
    return this.#madeRecursive.has(parent) ? parent : undefined;
  }

  /** Returns each watcher of the event once, and removes the matching one-shot watches. */
  take(type: EventType, path: string): Watcher[] {
    const { data, exist, child, persistent, persistentRecursive } = this.#watches;
    const taken = new Set<Watcher>();
    switch (type) {
      case EventType.NodeCreated:
      case EventType.NodeDataChanged:
        takeFrom(data, path, taken);
        takeFrom(exist, path, taken);
        break;
      case EventType.NodeDeleted:
        takeFrom(data, path, taken);
        // The server knows no difference between the two: an exist watch may have seen the znode come and go.
        takeFrom(exist, path, taken);
        takeFrom(child, path, taken);
        break;
      case EventType.NodeChildrenChanged:
        takeFrom(child, path, taken);
        break;
      default:
        return [];
    }
    addAll(persistent.get(path), taken);
    // A recursive watch learns of children from their own events.
    if (type !== EventType.NodeChildrenChanged && persistentRecursive.size > 0) {
      for (const at of pathAndAncestors(path)) addAll(persistentRecursive.get(at), taken);
    }
    return [...taken];
  }

  /**
   * Removes the matching watches of a path locally, or those of all watchers if none is given. Returns the watchers to
   * notify, and the type of watch that the server may drop, if any.
   */
  remove(path: string, type: WatcherType, watcher?: Watcher): RemovedWatches {
    const removed: RemovedWatches['removed'][number][] = [];
    for (const kind of KINDS_OF_TYPE[type]) {
      const leaving = new Set(removeFrom(this.#watches[kind], path, watcher));
      if (isOneShot(kind)) addAll(new Set(removeFrom(this.#lost[kind], path, watcher)), leaving);
      if (leaving.size > 0) removed.push({ type: REMOVED_EVENTS[kind], watchers: [...leaving] });
    }
    return { removed, unneeded: this.unneeded(path) };
  }

  /**
   * The type of watch that the server may drop at a path, if any. It keeps one table for data and one for children;
   * persistent watches are in both.
   */
  unneeded(path: string): RemovedWatches['unneeded'] {
    const isWatched = (...kinds: WatchKind[]) => kinds.some((kind) => this.#watches[kind].has(path));
    if (isWatched('persistent', 'persistentRecursive')) return undefined;
    this.#madeRecursive.delete(path);
    const needsData = isWatched('data', 'exist');
    const needsChildren = isWatched('child');
    if (needsData && needsChildren) return undefined;
    if (needsData) return WatcherType.Children;
    return needsChildren ? WatcherType.Data : WatcherType.Any;
  }

  /** Every watcher once, for an event of the connection or the session. None is used up. */
  all(): Watcher[] {
    return watchersIn(Object.values(this.#watches));
  }

  /** The persistent watchers among {@link all}. */
  persistent(): Watcher[] {
    return watchersIn([this.#watches.persistent, this.#watches.persistentRecursive]);
  }

  /** Removes all persistent watches, for a server without support for them. Returns their watchers by path. */
  removePersistent(): Map<string, Watcher[]> {
    const removed = new Map<string, Watcher[]>();
    for (const watches of [this.#watches.persistent, this.#watches.persistentRecursive]) {
      for (const [path, watchers] of watches) removed.set(path, [...(removed.get(path) ?? []), ...watchers]);
    }
    this.clearPersistent();
    return removed;
  }

  clearPersistent(): void {
    this.#watches.persistent.clear();
    this.#watches.persistentRecursive.clear();
    this.#madeRecursive.clear();
  }

  /** Removes all watches of this session. */
  clear(): void {
    for (const watches of Object.values(this.#watches)) watches.clear();
    this.#madeRecursive.clear();
  }

  /**
   * All watches as the requests that restore them on another connection, each below {@link SET_WATCHES_BYTES_MAX}
   * unless a single path is longer. Persistent ones, which a server may refuse, get separate requests. Empty if nothing
   * is watched.
   */
  toRequests(relativeZxid: Zxid): SetWatches2Request[] {
    const requests: SetWatches2Request[] = [];
    let batch = emptyBatch();
    let bytes = 0;
    const endBatch = () => {
      if (bytes > 0) requests.push(toRequest(batch, relativeZxid));
      batch = emptyBatch();
      bytes = 0;
    };
    for (const kind of Object.keys(this.#watches) as WatchKind[]) {
      if (kind === 'persistent') endBatch();
      for (const path of this.#watches[kind].keys()) {
        const pathBytes = 4 + Buffer.byteLength(path);
        if (bytes + pathBytes >= BATCH_PATHS_BYTES_MAX) endBatch();
        batch[kind].push(path);
        bytes += pathBytes;
      }
    }
    endBatch();
    return requests;
  }
}

/** The paths' share of a request: the rest is the header (8), the zxid (8) and five counts. */
const BATCH_PATHS_BYTES_MAX = SET_WATCHES_BYTES_MAX - 8 - 8 - 5 * 4;

type Batch = Record<WatchKind, string[]>;

const emptyBatch = (): Batch => ({ data: [], exist: [], child: [], persistent: [], persistentRecursive: [] });

/** The request that sets a single watch after the fact. */
export const toSingleRequest = (kind: WatchKind, path: string, relativeZxid: Zxid): SetWatches2Request =>
  toRequest({ ...emptyBatch(), [kind]: [path] }, relativeZxid);

const toRequest = (batch: Batch, relativeZxid: Zxid): SetWatches2Request => ({
  relativeZxid,
  dataWatches: batch.data,
  existWatches: batch.exist,
  childWatches: batch.child,
  persistentWatches: batch.persistent,
  persistentRecursiveWatches: batch.persistentRecursive,
});

const isOneShot = (kind: WatchKind): kind is OneShotKind => kind !== 'persistent' && kind !== 'persistentRecursive';

function watchersIn(kinds: readonly Watches[]): Watcher[] {
  const all = new Set<Watcher>();
  for (const watches of kinds) for (const watchers of watches.values()) addAll(watchers, all);
  return [...all];
}

function addTo(watches: Watches, path: string, added: Iterable<Watcher>): void {
  const watchers = watches.get(path) ?? new Set();
  watches.set(path, watchers);
  for (const watcher of added) watchers.add(watcher);
}

/** Removes one watcher of the path, or all of them. */
function removeFrom(watches: Watches, path: string, watcher: Watcher | undefined): Watcher[] {
  const watchers = watches.get(path);
  if (watchers === undefined) return [];
  const leaving = watcher === undefined ? [...watchers] : [watcher].filter((each) => watchers.has(each));
  for (const each of leaving) watchers.delete(each);
  if (watchers.size === 0) watches.delete(path);
  return leaving;
}

function takeFrom(watches: Watches, path: string, into: Set<Watcher>): void {
  if (watches.size === 0) return;
  addAll(watches.get(path), into);
  watches.delete(path);
}

function addAll(watchers: ReadonlySet<Watcher> | undefined, into: Set<Watcher>): void {
  if (watchers !== undefined) for (const watcher of watchers) into.add(watcher);
}

function* pathAndAncestors(path: string): Generator<string> {
  yield path;
  for (let at = path; at !== '/';) {
    at = parentOf(at);
    yield at;
  }
}
