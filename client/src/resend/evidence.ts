/**
 * What the tree proves about a write whose reply was lost. A server answers the requests of a connection in order. So if the
 * write was applied, its zxid is above that of the last reply, and it has left a higher zxid or version in the tree.
 *
 * Equal data proves nothing, because another client may have written it. Nor does a missing znode, unless nothing was
 * deleted there. ClickHouse Keeper counts in other ways, and leaves the old session open, so its zxids prove nothing.
 */
import {
  CreateMode,
  isEphemeral,
  isSequential,
  joinPath,
  NO_SESSION,
  nameOf,
  parentOf,
  type SessionId,
  type Stat,
  type Zxid,
} from 'zookeeper-protocol-ts';
import { getOrCreate } from '../collections/get-or-create.ts';
import { hasCode } from '../errors/errors.ts';
import { LONGEST_REPLY_BYTES } from '../session/request/reply-reader.ts';
import { toBytes } from '../zookeeper/arguments.ts';
import { ANY_VERSION, compareCounters, counterAfter } from '../zookeeper/counters.ts';
import { toCreatedStat } from '../zookeeper/created-stat.ts';
import type { MultiOperation } from '../zookeeper/multi.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';

/** What the client knew when it stopped waiting for a reply. */
export interface LostReply {
  /** That of the last reply. */
  readonly zxid: Zxid;
  readonly sessionId: SessionId;
}

export interface ObservedZnode {
  readonly path: string;
  readonly data: Buffer;
  readonly stat: Stat;
}

type Create = MultiOperation & { readonly kind: 'create' };

const SEQUENCE_DIGITS = 10;

/** The evidence for the writes that were lost with one connection. */
export class Evidence {
  readonly zk: ZooKeeper;
  readonly #loss: LostReply;
  /** How many of the lost writes would have made the same ephemeral znode, by {@link keyOf}. */
  readonly #creators = new Map<string, number>();
  /** Prefix of sequential names → the znodes that this session has made with it since the loss, by {@link keyOf}. */
  readonly #ownSequentials = new Map<string, Promise<Map<string, ObservedZnode[]>>>();

  constructor(zk: ZooKeeper, loss: LostReply) {
    this.zk = zk;
    this.#loss = loss;
  }

  /** Whether the session of the lost writes has ended, and has taken its ephemeral znodes with it. */
  get isSessionOver(): boolean {
    return this.zk.sessionId !== this.#loss.sessionId && !this.zk.isKeeper;
  }

  /** Whether the operations were certainly not applied as one transaction. One that has left no trace proves that. */
  async lacks(operations: readonly MultiOperation[]): Promise<boolean> {
    const writes = operations.filter(({ kind }) => kind !== 'check');
    return writes.length === 0 || (await Promise.all(writes.map((each) => this.#lacks(each)))).includes(true);
  }

  /** No zxid shows a change of the ACL, so only its version can. */
  async lacksSetAcl(path: string, version: number): Promise<boolean> {
    const stat = await this.zk.exists(path);
    if (stat === undefined) return this.keepsChildren(parentOf(path));
    const isUnchanged = stat.aversion === 0 || hasNotPassed(stat.aversion, version);
    return isUnchanged && (this.isOld(stat.czxid) || this.keepsChildren(parentOf(path)));
  }

  /** Whether this is from before the lost writes. */
  isOld(zxid: Zxid): boolean {
    return zxid <= this.#loss.zxid && !this.zk.isKeeper;
  }

  async read(path: string): Promise<ObservedZnode | undefined> {
    try {
      return { path, ...(await this.zk.getData(path)) };
    } catch (error) {
      if (hasCode(error, 'NO_NODE')) return undefined;
      throw error;
    }
  }

  /** Each look must name its creates before its first `await`, so that no two calls take the same znode for theirs. */
  noteCreates(operations: readonly MultiOperation[]): void {
    for (const operation of operations) {
      if (operation.kind !== 'create' || !isEphemeral(modeOf(operation))) continue;
      const key = keyOf(operation);
      this.#creators.set(key, (this.#creators.get(key) ?? 0) + 1);
    }
  }

  /** The ephemeral znode that a create has made, with its stat at that time. Its owner is the proof. */
  async findEphemeral(create: Create): Promise<Omit<ObservedZnode, 'data'> | undefined> {
    const key = keyOf(create);
    const candidates = isSequential(modeOf(create))
      ? (await getOrCreate(this.#ownSequentials, create.path, () => this.#listOwn(create))).get(key)
      : [await this.#statOf(create.path)].filter((found) => this.#isOwnAndNew(found));
    const [found, other] = candidates ?? [];
    if (found === undefined || other !== undefined || this.#creators.get(key) !== 1) return undefined;
    const { czxid: zxid, ctime: time, ephemeralOwner: owner } = found.stat;
    const dataLength = toBytes(create.data).length;
    return { path: found.path, stat: toCreatedStat({ zxid, time, owner, dataLength }, found.stat) };
  }

  #lacks(operation: MultiOperation): Promise<boolean> {
    if (operation.kind === 'create')
      return isSequential(modeOf(operation)) ? this.#lacksSequential(operation) : this.#lacksCreate(operation);
    if (operation.kind === 'setData') return this.#lacksSetData(operation);
    return this.#lacksDelete(operation.path);
  }

  async #lacksCreate(create: Create): Promise<boolean> {
    const stat = await this.zk.exists(create.path);
    if (stat !== undefined && this.isOld(stat.czxid)) return true;
    if (stat !== undefined && (await this.#mayBeFrom(create, stat))) return false;
    return this.keepsChildren(parentOf(create.path));
  }

  async #mayBeFrom(create: Create, { ephemeralOwner }: Stat): Promise<boolean> {
    const mode = modeOf(create);
    if (isEphemeral(mode)) return ephemeralOwner === this.#loss.sessionId;
    if (mode === CreateMode.PERSISTENT && ephemeralOwner !== NO_SESSION) return false;
    const found = await this.read(create.path);
    return found === undefined || found.stat.version !== 0 || found.data.equals(toBytes(create.data));
  }

  async #lacksSequential(create: Create): Promise<boolean> {
    const parent = parentOf(create.path);
    const stat = await this.zk.exists(parent);
    return stat === undefined ? this.keepsChildren(parent) : this.isOld(stat.pzxid);
  }

  async #lacksSetData({ path, data, version = ANY_VERSION }: MultiOperation & { kind: 'setData' }): Promise<boolean> {
    const stat = await this.zk.exists(path);
    if (stat === undefined) return this.keepsChildren(parentOf(path));
    // The write may have met an earlier znode at this path.
    if (!this.isOld(stat.czxid) && !(await this.keepsChildren(parentOf(path)))) return false;
    if (
      this.isOld(stat.mzxid) ||
      (stat.mzxid === stat.czxid && stat.version === 0) ||
      hasNotPassed(stat.version, version)
    )
      return true;
    if (version === ANY_VERSION || stat.version !== counterAfter(version)) return false;
    // Only one write can have followed that version.
    const found = await this.read(path);
    return found?.stat.mzxid === stat.mzxid && !found.data.equals(toBytes(data));
  }

  async #lacksDelete(path: string): Promise<boolean> {
    const stat = await this.zk.exists(path);
    return (stat !== undefined && this.isOld(stat.czxid)) || this.keepsChildren(parentOf(path));
  }

  /** Whether no child of this path was deleted since the loss. Read the child first, or it could go in between. */
  async keepsChildren(path: string): Promise<boolean> {
    if (this.zk.isKeeper) return false;
    const stat = await this.zk.exists(path);
    if (stat !== undefined && this.isOld(stat.czxid)) return this.isOld(stat.pzxid) || !hasLostChild(stat);
    // An earlier znode at this path may have had children.
    return path !== '/' && (stat === undefined || !hasLostChild(stat)) && this.keepsChildren(parentOf(path));
  }

  async #listOwn(create: Create): Promise<Map<string, ObservedZnode[]>> {
    const [parent, prefix] = [parentOf(create.path), nameOf(create.path)];
    const { children } = await this.zk.getChildren(parent, { replyBytesMax: LONGEST_REPLY_BYTES }).catch((error) => {
      if (hasCode(error, 'NO_NODE')) return { children: [] };
      throw error;
    });
    const names = children.filter((name) => name.slice(0, -SEQUENCE_DIGITS) === prefix);
    const stats = await Promise.all(names.map((name) => this.#statOf(joinPath(parent, name))));
    const own = await Promise.all(stats.filter((each) => this.#isOwnAndNew(each)).map(({ path }) => this.read(path)));
    return Map.groupBy(
      own.filter((each) => each !== undefined),
      ({ data }) => keyOf({ ...create, data }),
    );
  }

  async #statOf(path: string): Promise<{ path: string; stat: Stat | undefined }> {
    return { path, stat: await this.zk.exists(path) };
  }

  #isOwnAndNew(found: { path: string; stat: Stat | undefined }): found is Omit<ObservedZnode, 'data'> {
    return found.stat?.ephemeralOwner === this.zk.sessionId && found.stat.czxid > this.#loss.zxid;
  }
}

const modeOf = ({ mode = CreateMode.PERSISTENT }: Create): CreateMode => mode;

/** What tells the znode of one create from that of another. No path has a null character. */
const keyOf = (create: Create): string =>
  isSequential(modeOf(create))
    ? `${create.path}\0${Buffer.from(toBytes(create.data)).toString('latin1')}`
    : create.path;

/** A write that required this version would have left a later one. */
const hasNotPassed = (found: number, required: number): boolean =>
  required !== ANY_VERSION && compareCounters(found, required) <= 0;

/** `cversion` counts creations and deletions. The root is born with one child, and counts from -1. */
const hasLostChild = ({ cversion, numChildren, czxid }: Stat): boolean =>
  cversion !== numChildren - (czxid === 0n ? 2 : 0);
