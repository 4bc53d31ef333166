/**
 * How the contenders of one client join and leave their lines when names are many, and mostly new. A new folder and its
 * first znode are made in one transaction, whose success proves that the lock was free. The release deletes both.
 *
 * The joins of one turn of the event loop share transactions, and so do its releases.
 *
 * What must always hold:
 * - A transaction has at most one new znode for each folder, because its zxid is their token.
 * - The znodes of one join are made in one transaction. So all lines agree on the order of two joins.
 * - Nobody fails for another's sake: after a refusal, each goes alone.
 */

import { type CuratorFramework, hasCode, isZooKeeperError } from 'zookeeper-client-ts';
import {
  bookkeeping,
  type CreatedBatch,
  type EphemeralBatches,
  getOrCreate,
  internalsOf,
  isOutage,
  type NewChild,
} from 'zookeeper-client-ts/internal';
import { type BatchLimits, toBatches } from '../requests/batches.ts';
import { mayMultiRead, tryMultiRead } from '../requests/reader.ts';
import { TurnBatches } from '../waiting/turn-batches.ts';
import { DeferredWatch, NewZnodes } from './deferred-watch.ts';
import { deleteNowOrLater } from './delete-now-or-later.ts';
import { type KnownFolder, KnownFolders } from './known-folders.ts';
import type { Line } from './line.ts';
import type { Naming } from './naming.ts';
import { OwnedZnode, type OwnedZnodeOptions } from './owned-znode.ts';

export interface JoinOptions extends OwnedZnodeOptions, Partial<Pick<NewChild, 'data' | 'creator'>> {
  /** Whether another client probably stands in the line. It spares a batch the refusal of a wrong guess. */
  readonly isContended?: (() => boolean) | undefined;
}

/** A contender that joins one line or several. */
export interface Joiner {
  readonly lines: readonly { readonly path: string; readonly line: Line; readonly naming: Naming }[];
  readonly options: JoinOptions;
  readonly signal: AbortSignal;
  /** Called when its znodes are no longer new. */
  readonly wake: () => void;
}

export interface Joined {
  readonly znode: OwnedZnode;
  /** Whether the server has shown it as the only child of its folder. */
  readonly isAlone: boolean;
}

interface Join extends Joiner {
  readonly resolve: (joined: Joined[]) => void;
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

/** About sixty names. With more, client and server would take turns instead of working at the same time. */
const TRANSACTION_BYTES_MAX = 14 * 1024;
/** What the operations for a znode and its folder take, besides paths and data. */
const ZNODE_BYTES = 200;
const FUTILE_ATTEMPTS_MAX = 10;

const batchers = new WeakMap<CuratorFramework, LockBatcher>();

export class LockBatcher {
  readonly #client: CuratorFramework;
  readonly #ephemerals: EphemeralBatches;
  readonly #folders = new KnownFolders();
  readonly #newZnodes: NewZnodes;
  readonly #batches: TurnBatches;
  #joins: Join[] = [];
  #leaves: Leave[] = [];

  private constructor(client: CuratorFramework, ephemerals: EphemeralBatches) {
    this.#client = client;
    this.#ephemerals = ephemerals;
    this.#newZnodes = new NewZnodes(client);
    this.#batches = new TurnBatches(client, () => this.#flush());
  }

  static of(client: CuratorFramework): LockBatcher {
    return getOrCreate(
      batchers,
      client,
      () => new LockBatcher(client, internalsOf(bookkeeping(client)).ephemeralBatches),
    );
  }

  /** One attempt, in the order of `lines`. If it rejects, no znode stays behind. A sent request outlasts the signal. */
  join({ lines, options, signal, wake }: Joiner): Promise<Joined[]> {
    return new Promise((resolve, reject) => {
      this.#joins.push({ lines, options, signal, wake, resolve, reject, futileAttempts: 0, folders: [] });
      this.#batches.sendInTime();
    });
  }

  /** Sends what waits for the end of the turn, so that the client's next request comes after it. */
  static flush(client: CuratorFramework): void {
    const batcher = batchers.get(client);
    if (batcher !== undefined) batcher.#flush();
  }

  #flush(): void {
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
    for (const line of toList) void line.list();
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
      const creating = this.#ephemerals.create(children);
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
      const toJoined = ({ known, makesFolder }: Child): Joined => {
        const created = { path: paths[index++] ?? '', stat };
        const remove = (path: string) => this.#leave(path, known, options);
        const deferred = new DeferredWatch(this.#newZnodes, stateChanges, wake);
        const znode = new OwnedZnode(this.#client, created, { id, onData, remove }, deferred);
        return { znode, isAlone: makesFolder || (onlyChildren?.has(znode.name) ?? false) };
      };
      resolve(children.slice(index, index + lines.length).map(toJoined));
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
  #leave(path: string, known: KnownFolder, { isContended }: JoinOptions): Promise<void> {
    if (isContended?.()) known.noteContended();
    return new Promise((resolve) => {
      this.#leaves.push({ path, known, resolve });
      this.#batches.sendInTime();
    });
  }

  async #sendLeaves(leaves: readonly Leave[]): Promise<void> {
    const client = this.#client;
    const emptied = leaves.filter(({ known }) => this.#ephemerals.mayDeleteFolders && known.leave());
    const paths = leaves.map(({ path }) => path);
    const folders = emptied.map(({ known }) => known.path);
    try {
      await this.#batches.pass(
        this.#ephemerals.delete(paths, folders, internalsOf(client).operationTimeoutMs),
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
      this.#ephemerals.delete([], [known.path], internalsOf(this.#client).operationTimeoutMs).catch(keep),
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
