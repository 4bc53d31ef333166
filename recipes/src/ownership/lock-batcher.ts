/**
 * How the contenders of `lockManager` and of shards join and leave their lines. Their names are many, and mostly new. A new
 * folder and its first znode are made in one transaction, whose success proves that the lock was free. The release
 * deletes both. {@link KnownFolder} guesses which folders are new, and {@link DeferredWatch} spares a short hold its watch.
 *
 * The joins of one turn of the event loop share transactions, and so do its releases.
 *
 * What must always hold:
 * - A transaction has at most one new znode for each folder, because its zxid is their token.
 * - The znodes of one join are made in one transaction. So all lines agree on the order of two joins.
 * - Nobody fails for another's sake: after a refusal, each goes alone.
 */

import { type CuratorFramework, hasCode, isZooKeeperError, type Timer } from 'zookeeper-client-ts';
import {
  bookkeeping,
  ChurnMap,
  type CreatedBatch,
  EphemeralBatches,
  getOrCreate,
  internalsOf,
  isOutage,
  type NewChild,
  startOwnTimer,
} from 'zookeeper-client-ts/internal';
import { type BatchLimits, toBatches } from '../requests/batches.ts';
import { mayMultiRead, tryMultiRead } from '../requests/reader.ts';
import { waitToStart } from '../waiting/starts.ts';
import { TurnBatches } from '../waiting/turn-batches.ts';
import { type Batcher, batchers, type ContenderOptions, type Joiner } from './contender.ts';
import { deleteNowOrLater } from './delete-now-or-later.ts';
import type { Line } from './line.ts';
import { type Cover, OwnedZnode } from './owned-znode.ts';
import { LeaseWatch } from './ownership.ts';

interface Join extends Joiner {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  /** The refusals that no wrong guess explains. */
  futileAttempts: number;
  /** One for each line, from its first attempt on. The client may forget a folder before the next one. */
  readonly folders: KnownFolder[];
}

/** One znode of a transaction. */
interface Child extends NewChild {
  readonly line: Line;
  readonly known: KnownFolder;
}

interface Leave {
  readonly path: string;
  readonly known: KnownFolder;
  readonly resolve: (deleted: Promise<void> | undefined) => void;
}

/** About sixty names. With more, client and server would alternate instead of working at the same time. */
const TRANSACTION_BYTES_MAX = 14 * 1024;
/** What the operations for a znode and its folder take, besides paths and data. */
const ZNODE_BYTES = 200;
const FUTILE_ATTEMPTS_MAX = 10;

export class LockBatcher implements Batcher {
  readonly #client: CuratorFramework;
  readonly #ephemeralBatches: EphemeralBatches;
  readonly #folders = new KnownFolders();
  readonly #newZnodes: NewZnodes;
  readonly #batches: TurnBatches;
  #joins: Join[] = [];
  #leaves: Leave[] = [];

  private constructor(client: CuratorFramework) {
    this.#client = client;
    this.#ephemeralBatches = new EphemeralBatches(internalsOf(bookkeeping(client)).operationScope);
    this.#newZnodes = new NewZnodes(client);
    this.#batches = new TurnBatches(client, () => this.flush());
  }

  static of(client: CuratorFramework): Batcher {
    return getOrCreate(batchers, client, () => new LockBatcher(client));
  }

  join({ lines, options, signal, wake }: Joiner): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#joins.push({ lines, options, signal, wake, resolve, reject, futileAttempts: 0, folders: [] });
      this.#batches.sendInTime();
    });
  }

  whenMayGrant(): Promise<void> {
    return waitToStart(this.#client.clock);
  }

  flush(): void {
    const [joins, leaves] = [this.#joins, this.#leaves];
    this.#joins = [];
    this.#leaves = [];
    for (const some of toBatches(this.#client, leaves, LEAVES)) void this.#sendLeaves(some);
    if (joins.length > 0) this.#sendJoins(joins);
  }

  /** Behind the transactions go the lists that show who else is in the folders that exist. */
  #sendJoins(joins: readonly Join[]): void {
    const toList = new Set<Line>();
    for (const { signal, reject } of joins) if (signal.aborted) reject(signal.reason);
    const wanted = joins.filter(({ signal }) => !signal.aborted);
    for (const some of toBatches(this.#client, wanted, JOINS)) {
      const children: Child[] = [];
      for (const join of some) for (const child of this.#toChildren(join)) children.push(child);
      const unknown = children.filter(({ makesFolder, line }) => !makesFolder && !line.hasWaiters);
      const isJoined = mayMultiRead(this.#client, unknown.length);
      const toRead: string[] = [];
      for (const { line, folder } of unknown) {
        if (isJoined && line.isForOne) toRead.push(folder);
        else toList.add(line);
      }
      void this.#create(some, children, toRead);
    }
    for (const line of toList) line.lookBehindCreate({ watches: false });
  }

  #toChildren({ lines, folders, options: { data, creator, isContended } }: Join): Child[] {
    return lines.map(({ path, line, naming }, index) => {
      const known = folders[index] ?? this.#folders.at(path);
      if (folders[index] === undefined && isContended?.()) known.noteContended();
      folders[index] = known;
      return {
        folder: path,
        makesFolder: known.enter(),
        id: naming.newId(),
        name: naming.lineName,
        data,
        creator,
        line,
        known,
      };
    });
  }

  /** Settles all joins. @param toRead the folders to list together */
  async #create(joins: readonly Join[], children: readonly Child[], toRead: readonly string[]): Promise<void> {
    const { stateChanges } = internalsOf(this.#client);
    let replies: [CreatedBatch, ReadonlySet<string> | undefined];
    try {
      const creating = this.#ephemeralBatches.create(children);
      const listing = toRead.length === 0 ? undefined : this.#findOnlyChildren(toRead);
      replies = await this.#batches.pass(Promise.all([creating, listing]), joins.length);
    } catch (error) {
      for (const { known, makesFolder } of children) known.undoEnter(makesFolder);
      for (const join of joins) {
        if (isOutage(error)) join.reject(error);
        else if (joins.length > 1) this.#sendJoins([join]);
        else this.#guessAgain(join, children, error).catch(join.reject);
      }
      return;
    }
    const [{ paths, stat }, onlyChildren] = replies;
    let index = 0;
    for (const { lines, options, wake, resolve } of joins) {
      const { id, onData } = options;
      for (const node of lines) {
        const { known, makesFolder } = children[index] as Child; // There is one for each line of each join.
        const created = { path: paths[index++] ?? '', stat };
        const remove = (path: string) => this.#leave(path, known, options);
        const deferred = new DeferredWatch(this.#newZnodes, stateChanges, wake);
        const znode = new OwnedZnode(this.#client, created, { id, onData, remove }, deferred);
        node.noteJoined(znode, makesFolder || (onlyChildren?.has(znode.name) ?? false));
      }
      resolve();
    }
  }

  /** Sends a refused join again if a wrong guess may be the cause. @throws the refusal otherwise */
  async #guessAgain(join: Join, children: readonly Child[], error: unknown): Promise<void> {
    if (!isZooKeeperError(error) || error.operationCodes === undefined) throw error;
    const isAboutFolder = hasCode(error, 'NODE_EXISTS', 'NO_NODE');
    // A missing permission to make a folder hides that it exists, and a refusal names only one folder of several.
    const exist =
      isAboutFolder && children.length === 1
        ? [hasCode(error, 'NODE_EXISTS')]
        : await Promise.all(children.map(({ folder }) => this.#exists(folder, join.signal)));
    const wasWrong = children.some(({ makesFolder }, index) => makesFolder === exist[index]);
    if (!wasWrong && (!isAboutFolder || ++join.futileAttempts === FUTILE_ATTEMPTS_MAX)) throw error;
    for (const [index, { known }] of children.entries()) known.note(exist[index] === true);
    this.#sendJoins([join]);
  }

  async #exists(path: string, signal: AbortSignal): Promise<boolean> {
    return (await bookkeeping(this.#client).checkExists(path, { signal })) !== undefined;
  }

  /** Never rejects: a contender that is not known to be alone lists its line, and meets a lasting error then. */
  async #findOnlyChildren(folders: readonly string[]): Promise<ReadonlySet<string>> {
    const reads = folders.map((path) => ({ kind: 'getChildren', path }) as const);
    const lists = (await tryMultiRead(this.#client, reads)) ?? [];
    return new Set(
      lists.flatMap((list) => (list.kind === 'getChildren' && list.children.length === 1 ? list.children : [])),
    );
  }

  /** Settles as `deleteNowOrLater` does. */
  #leave(path: string, known: KnownFolder, { isContended }: ContenderOptions): Promise<void> {
    if (isContended?.()) known.noteContended();
    return new Promise((resolve) => {
      this.#leaves.push({ path, known, resolve });
      this.#batches.sendInTime();
    });
  }

  async #sendLeaves(leaves: readonly Leave[]): Promise<void> {
    const client = this.#client;
    const emptied = leaves.filter(({ known }) => this.#ephemeralBatches.mayDeleteFolders && known.leave());
    const paths = leaves.map(({ path }) => path);
    const folders = emptied.map(({ known }) => known.path);
    try {
      await this.#batches.pass(
        this.#ephemeralBatches.delete(paths, folders, internalsOf(client).operationTimeoutMs),
        leaves.length,
      );
      for (const { resolve } of leaves) resolve(undefined);
    } catch (error) {
      for (const leave of leaves) {
        const deleted = this.#leaveAlone(leave, emptied.includes(leave));
        // The caller has waited long enough for a silent server.
        if (isOutage(error)) deleted.catch((failure: unknown) => internalsOf(client).reportError(failure));
        leave.resolve(isOutage(error) ? undefined : deleted);
      }
    }
  }

  /** A folder that can't be deleted, as a rule because somebody waits in it, is left to the server. */
  async #leaveAlone({ path, known }: Leave, deletesFolder: boolean): Promise<void> {
    const deleted = deleteNowOrLater(this.#client, path);
    if (!deletesFolder) return await deleted;
    const keep = (error: unknown) => known.note(!hasCode(error, 'NO_NODE'));
    await Promise.all([
      deleted,
      this.#ephemeralBatches.delete([], [known.path], internalsOf(this.#client).operationTimeoutMs).catch(keep),
    ]);
  }
}

/** As long as the id in a contender's name. */
const ANY_ID = '00000000-0000-0000-0000-000000000000';

const JOINS: BatchLimits<Join> = {
  opsOf: ({ lines, options: { data } }) =>
    lines.flatMap(({ path, naming }) => [
      { kind: 'create', path, data: '' },
      { kind: 'create', path: `${path}/_c_${ANY_ID}-${naming.lineName}`, data },
    ]),
  weightOf: ({ lines, options }) =>
    lines.reduce((sum, { path }) => sum + 2 * path.length + (options.data?.length ?? 0) + ZNODE_BYTES, 0),
  weightMax: TRANSACTION_BYTES_MAX,
  keysOf: ({ lines }) => lines.map(({ path }) => path),
};

const LEAVES: BatchLimits<Leave> = {
  opsOf: ({ path, known }) => [
    { kind: 'delete', path },
    { kind: 'delete', path: known.path },
  ],
  weightOf: ({ path }) => 2 * path.length + ZNODE_BYTES,
  weightMax: TRANSACTION_BYTES_MAX,
};

/** For each of two generations. */
const FOLDERS_MAX = 2_048;
/** Longer paths are not remembered, so that their number also limits their memory. */
const PATH_LENGTH_MAX = 1_024;
/**
 * A name that keeps coming keeps its folder, until the server removes it. Other clients make a missing folder and their
 * znode in separate requests, and give up after ten attempts.
 */
const DELETIONS_MAX = 4;

/**
 * What a client guesses of the folders of its lock names: whether one exists, and whether to delete it. A wrong guess
 * costs a round trip, and is never unsafe: the server refuses to make a folder twice, or to delete one with children.
 *
 * What must always hold: only a folder that this client has made is deleted. Others may have a program's ACL or data.
 */
class KnownFolder {
  readonly path: string;
  #state: 'missing' | 'ours' | 'foreign' = 'missing';
  /** Ours, with those that are being created. */
  #znodes = 0;
  #deletions = 0;

  constructor(path: string) {
    this.path = path;
  }

  /** Counts a znode whose create is sent now. Returns whether that must make the folder. */
  enter(): boolean {
    this.#znodes++;
    if (this.#state !== 'missing') return false;
    this.#state = 'ours';
    return true;
  }

  /** That create has failed. @param madeFolder what {@link enter} has returned */
  undoEnter(madeFolder: boolean): void {
    this.#znodes--;
    if (madeFolder) this.#state = 'missing';
  }

  /** Counts a znode whose delete is sent now. Returns whether that should delete the folder. */
  leave(): boolean {
    if (--this.#znodes > 0 || this.#state !== 'ours' || this.#deletions === DELETIONS_MAX) return false;
    this.#state = 'missing';
    this.#deletions++;
    return true;
  }

  /** Another client has a znode in it, so it can be neither made nor deleted. */
  noteContended(): void {
    this.#state = 'foreign';
  }

  /** The server has said whether it exists. */
  note(exists: boolean): void {
    if (!exists) this.#state = 'missing';
    else if (this.#state === 'missing') this.#state = 'foreign';
  }
}

/** The folders that were used last. Any other is taken to be missing. */
class KnownFolders {
  #recent = new Map<string, KnownFolder>();
  #older = new Map<string, KnownFolder>();

  at(path: string): KnownFolder {
    if (path.length > PATH_LENGTH_MAX) return new KnownFolder(path);
    let folder = this.#recent.get(path);
    if (folder !== undefined) return folder;
    folder = this.#older.get(path) ?? new KnownFolder(path);
    if (this.#recent.size === FOLDERS_MAX) [this.#older, this.#recent] = [this.#recent, new Map()];
    this.#recent.set(path, folder);
    return folder;
  }
}

const NEW_MS = 20;

/**
 * Spares a short hold the request that would watch its znode. A znode that the server has just created counts as
 * confirmed for up to {@link NEW_MS}, and gets its watch then, or at the first doubt about the connection. So a deletion
 * by hand is noticed that much later. The end of a session is not: the lease guards against that.
 */
class DeferredWatch implements Cover {
  onChange: (() => void) | undefined;
  readonly #all: NewZnodes;
  readonly #onEnd: () => void;
  readonly #stateChanges: number;

  /** @param stateChanges those of the client before the create was sent */
  constructor(all: NewZnodes, stateChanges: number, onEnd: () => void) {
    this.#all = all;
    this.#stateChanges = stateChanges;
    this.#onEnd = onEnd;
    all.add(this);
  }

  shows(): boolean {
    return this.#all.has(this) && internalsOf(this.#all.client).stateChanges === this.#stateChanges;
  }

  stop(): void {
    this.#all.delete(this);
  }

  tellEnd(): void {
    this.onChange?.();
    this.#onEnd();
  }
}

/** The new znodes of one client. They share a timer, which exists only while there is one. */
class NewZnodes {
  readonly client: CuratorFramework;
  readonly #all = new ChurnMap<DeferredWatch, true>();
  /** Present while there are any. */
  #ends: { readonly timer: Timer; readonly stopWatching: () => void } | undefined;

  constructor(client: CuratorFramework) {
    this.client = client;
  }

  add(deferred: DeferredWatch): void {
    this.#all.set(deferred, true);
    this.#ends ??= {
      timer: startOwnTimer(this.client.clock, NEW_MS, this.#endAll),
      // This also keeps the lease's timer, which each of many short holds would otherwise start and stop.
      stopWatching: LeaseWatch.of(this.client).add(this.#endAll),
    };
  }

  has(deferred: DeferredWatch): boolean {
    return this.#all.has(deferred);
  }

  delete(deferred: DeferredWatch): void {
    this.#all.delete(deferred);
    if (this.#all.size === 0) this.#stop();
  }

  #stop(): void {
    this.#ends?.timer.cancel();
    this.#ends?.stopWatching();
    this.#ends = undefined;
  }

  readonly #endAll = (): void => {
    const ended = [...this.#all.keys()];
    this.#all.clear();
    this.#stop();
    for (const deferred of ended) deferred.tellEnd();
  };
}
