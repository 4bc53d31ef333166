import type { SessionId } from 'zookeeper-protocol-ts';
import type { DataTree } from '../tree/data-tree.ts';
import { CONTAINER_OWNER } from '../tree/owner.ts';
import { isEphemeralOutlook, type OutstandingChanges, type ZnodeOutlook } from './outstanding-changes.ts';
import { isUnused, UnusedContainers } from './unused-containers.ts';

const MIB = 1024 * 1024;
/** For Node itself and the buffers. */
const PROCESS_BYTES = 128 * MIB;

/**
 * The writes that go on in a full tree. Each kind has a reserve beyond that of the kinds before it. So a client that runs
 * away with one kind is stopped too, and leaves room for the later ones.
 */
const Reserve = {
  none: 0,
  /** A znode without data: a mark, or the parent of a lock if the client knows no containers. */
  emptyZnode: 1,
  /** A job's progress, a message's attempts, a schedule's state. */
  smallChange: 2,
  /** Whatever comes with a delete, or puts back what its session has deleted: a result, a follow-up, a dead letter. */
  finish: 3,
  /** The first few znodes without data of any session, such as a new consumer's folder. */
  firstFolder: 4,
  /** The parent of a lock. */
  container: 5,
  /** A lock, a participant, a worker. */
  ephemeral: 6,
  /** A transaction that only moves znodes, as the claim of a job does. */
  move: 7,
} as const;

/** The part of the limit that all reserves take together. */
const RESERVES_SHARE = 1 / 16;
/** The part of the limit for the unused containers of one session. Its further ones are hardly the parents of locks. */
const UNUSED_SHARE = 1 / 2048;
const SMALL_BYTES = 4096;
/** The further ephemerals of a session are hardly locks. */
const EPHEMERALS_MAX = 1000;

/** The size of a full tree. A member holds two trees while it reads a snapshot from its leader. */
export const fullBytesUnder = (limitBytes: number): number =>
  Math.max((limitBytes - PROCESS_BYTES) / 2, limitBytes / 8);

/** For the log, with the remedy. */
export function whyFull(treeBytes: number, limitBytes: number): string {
  const neededBytes = Math.min(2 * treeBytes + PROCESS_BYTES, 8 * treeBytes);
  const [tree, limit] = [treeBytes, limitBytes].map((bytes) => Math.round(bytes / MIB));
  const remedy = `delete znodes, or raise the limit above ${Math.ceil(neededBytes / MIB)} MiB`;
  return `a tree of ${tree} MiB fills a memory limit of ${limit} MiB: ${remedy}`;
}

export interface MemoryGuardOptions {
  /** The server's memory limit. */
  readonly limitBytes: number;
  readonly tree: Pick<DataTree, 'ephemeralCountOf'>;
  readonly changes: OutstandingChanges;
  /** Gets a line for the log at each refusal. */
  readonly onRefused: (line: string) => void;
}

/** What one write does to one znode. */
interface Effect {
  readonly znode: ZnodeOutlook;
  /** 1 if it is new, and -1 if it goes. */
  readonly count: number;
  readonly memoryBytes: number;
}

/** The session of a write, as it would be after that write. */
interface Writer {
  readonly session: SessionId;
  /** It has added little more to the full tree than it has deleted. */
  readonly isModest: boolean;
  readonly hasManyUnused: boolean;
}

/**
 * Keeps the tree within the memory limit. All members hold the same tree, so they would be killed together, and again at
 * each start. It judges by the size of the tree, because the memory of the process hardly falls after deletes.
 *
 * Invariant: a write that doesn't grow the tree is never refused.
 */
export class MemoryGuard {
  readonly #options: MemoryGuardOptions;
  readonly #fullBytes: number;
  /** Where the reserves begin. A tree that was larger already has them too, or it could not drain. */
  #baseBytes: number;
  /** What sessions have deleted of a nearly full tree, less what they have added. Negative only while it is full. */
  readonly #freedBytes = new Map<SessionId, number>();
  readonly #unused = new Map<SessionId, UnusedContainers>();

  constructor(options: MemoryGuardOptions) {
    this.#options = options;
    this.#fullBytes = fullBytesUnder(options.limitBytes);
    this.#baseBytes = options.changes.memoryBytes;
  }

  /**
   * Judges the write whose changes begin at `mark`.
   * @returns the path of the znode that has no room; undefined if the write may go on
   */
  check(session: SessionId, mark: number): string | undefined {
    const { changes, limitBytes } = this.#options;
    const treeBytes = changes.memoryBytes;
    this.#baseBytes = Math.max(this.#fullBytes, Math.min(this.#baseBytes, treeBytes));
    if (treeBytes < this.#fullBytes - limitBytes * RESERVES_SHARE) {
      if (this.#freedBytes.size > 0) this.#freedBytes.clear();
      if (this.#unused.size > 0) this.#unused.clear();
      return undefined;
    }
    const effects = this.#effectsSince(mark);
    const lasting = sum(effects.filter(({ znode }) => !isEphemeralOutlook(znode)));
    const freed = this.#freedBytes.get(session) ?? 0;
    const isFull = treeBytes > this.#fullBytes;
    if (isFull && sum(effects) > 0) {
      const isModest = lasting <= freed + SMALL_BYTES;
      const least = Math.max(reserveOfWhole(effects), isModest && freed > 0 ? Reserve.finish : Reserve.none);
      const newUnused = effects.filter((effect) => isNewContainer(effect) && isUnused(changes.get(effect.znode.path)));
      const hasManyUnused = newUnused.length > 0 && !this.#mayLeave(session, newUnused);
      const lacksRoom = (effect: Effect): boolean => {
        const reserve = Math.max(least, this.#reserveOf(effect, { session, isModest, hasManyUnused }));
        const reserveBytes = (limitBytes * RESERVES_SHARE * reserve) / Reserve.move;
        return effect.memoryBytes > 0 && (reserve === Reserve.none || treeBytes > this.#baseBytes + reserveBytes);
      };
      const path = effects.find(lacksRoom)?.znode.path.toString();
      if (path !== undefined) {
        this.#logRefusal(path);
        return path;
      }
      for (const { znode, memoryBytes } of newUnused)
        this.#unused.get(session)?.add(znode.path.toString(), memoryBytes);
    }
    const left = Math.min(freed - lasting, limitBytes * RESERVES_SHARE);
    if (left > 0 || (left < 0 && isFull)) this.#freedBytes.set(session, left);
    else this.#freedBytes.delete(session);
    return undefined;
  }

  /** Judges a new persistent znode with data before its parents exist. True if no size of it would have room. */
  refusesData(session: SessionId, path: string): boolean {
    const isRefused = this.#options.changes.memoryBytes > this.#fullBytes && (this.#freedBytes.get(session) ?? 0) <= 0;
    if (isRefused) this.#logRefusal(path);
    return isRefused;
  }

  #logRefusal(path: string): void {
    const { changes, limitBytes, onRefused } = this.#options;
    onRefused(`a write of ${path} is refused: ${whyFull(changes.memoryBytes, limitBytes)}`);
  }

  onSessionClosed(session: SessionId): void {
    this.#freedBytes.delete(session);
    this.#unused.delete(session);
  }

  /** Whether the session has room for these unused containers beside its earlier ones. */
  #mayLeave(session: SessionId, containers: readonly Effect[]): boolean {
    const { changes, limitBytes } = this.#options;
    const unused = this.#unused.get(session) ?? new UnusedContainers(changes);
    this.#unused.set(session, unused);
    for (const _ of containers) unused.review();
    return unused.bytes + sum(containers) <= limitBytes * UNUSED_SHARE;
  }

  #effectsSince(mark: number): Effect[] {
    const byPath = new Map<string, Effect>();
    for (const { outlook: znode, growth } of this.#options.changes.since(mark)) {
      if (growth === undefined) continue;
      const { count = 0, memoryBytes = 0 } = byPath.get(znode.path.toString()) ?? {};
      const effect = { znode, count: count + growth.count, memoryBytes: memoryBytes + growth.memoryBytes };
      byPath.set(znode.path.toString(), effect);
    }
    return [...byPath.values()];
  }

  #reserveOf({ znode, count, memoryBytes }: Effect, { session, isModest, hasManyUnused }: Writer): number {
    if (memoryBytes > SMALL_BYTES) return Reserve.none;
    if (count === 0) return Reserve.smallChange;
    if (isEphemeralOutlook(znode) && this.#options.tree.ephemeralCountOf(session) < EPHEMERALS_MAX)
      return Reserve.ephemeral;
    if (znode.dataLength > 0) return Reserve.none;
    if (znode.owner === CONTAINER_OWNER) return hasManyUnused ? Reserve.emptyZnode : Reserve.container;
    return isModest && !isEphemeralOutlook(znode) ? Reserve.firstFolder : Reserve.emptyZnode;
  }
}

/** The reserve that all parts of a transaction have, because it deletes. */
function reserveOfWhole(effects: readonly Effect[]): number {
  const deleted = effects.filter(({ count }) => count < 0).length;
  if (deleted === 0) return Reserve.none;
  const isMove = effects.filter(({ count }) => count > 0).length <= deleted && sum(effects) <= deleted * SMALL_BYTES;
  return isMove ? Reserve.move : Reserve.finish;
}

const isNewContainer = ({ znode, count }: Effect): boolean => count > 0 && znode.owner === CONTAINER_OWNER;

const sum = (effects: readonly Effect[]): number => effects.reduce((all, { memoryBytes }) => all + memoryBytes, 0);
