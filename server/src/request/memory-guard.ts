import type { SessionId } from 'zookeeper-protocol-ts';
import type { DataTree } from '../tree/data-tree.ts';
import { CONTAINER_OWNER } from '../tree/owner.ts';
import { isEphemeralOutlook, type OutstandingChanges, type ZnodeOutlook } from './outstanding-changes.ts';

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
  /** The parent of a lock. Also the first few small writes of any session, such as a new consumer's folder. */
  container: 4,
  /** A lock, a participant, a worker. */
  ephemeral: 5,
  /** A transaction that only moves znodes, as the claim of a job does. */
  move: 6,
} as const;

/** The part of the limit that all reserves take together. */
const RESERVES_SHARE = 1 / 16;
const SMALL_BYTES = 4096;
/** The further ephemerals of a session are hardly locks. */
const EPHEMERALS_MAX = 1000;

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

/**
 * Keeps the tree within the memory limit. All members hold the same tree, so they would be killed together, and again at
 * each start. It judges by the size of the tree, because the memory of the process hardly falls after deletes.
 *
 * Invariant: a write that doesn't grow the tree is never refused.
 */
export class MemoryGuard {
  readonly #options: MemoryGuardOptions;
  /** The size of a full tree. A member holds two trees while it reads a snapshot from its leader. */
  readonly #fullBytes: number;
  /** Where the reserves begin. A tree that was larger already has them too, or it could not drain. */
  #baseBytes: number;
  /** What sessions have deleted of a nearly full tree, less what they have added. Negative only while it is full. */
  readonly #freedBytes = new Map<SessionId, number>();

  constructor(options: MemoryGuardOptions) {
    this.#options = options;
    this.#fullBytes = Math.max((options.limitBytes - PROCESS_BYTES) / 2, options.limitBytes / 8);
    this.#baseBytes = options.changes.memoryBytes;
  }

  /**
   * Judges the write whose changes begin at `mark`.
   * @returns the path of the znode that has no room; undefined if the write may go on
   */
  check(session: SessionId, mark: number): string | undefined {
    const { changes, limitBytes, onRefused } = this.#options;
    const treeBytes = changes.memoryBytes;
    this.#baseBytes = Math.max(this.#fullBytes, Math.min(this.#baseBytes, treeBytes));
    if (treeBytes < this.#fullBytes - limitBytes * RESERVES_SHARE) {
      if (this.#freedBytes.size > 0) this.#freedBytes.clear();
      return undefined;
    }
    const effects = this.#effectsSince(mark);
    const lasting = sum(effects.filter(({ znode }) => !isEphemeralOutlook(znode)));
    const freed = this.#freedBytes.get(session) ?? 0;
    const isFull = treeBytes > this.#fullBytes;
    if (isFull && sum(effects) > 0) {
      const putsBack = freed > 0 && lasting <= freed + SMALL_BYTES;
      const least = Math.max(reserveOfWhole(effects), putsBack ? Reserve.finish : Reserve.none);
      const lacksRoom = (effect: Effect): boolean => {
        const own = this.#reserveOf(effect, session);
        const isModest = own !== Reserve.none && !isEphemeralOutlook(effect.znode) && lasting <= freed + SMALL_BYTES;
        const reserve = Math.max(least, own, isModest ? Reserve.container : Reserve.none);
        const reserveBytes = (limitBytes * RESERVES_SHARE * reserve) / Reserve.move;
        return effect.memoryBytes > 0 && (reserve === Reserve.none || treeBytes > this.#baseBytes + reserveBytes);
      };
      const path = effects.find(lacksRoom)?.znode.path.toString();
      if (path !== undefined) {
        const [tree, limit] = [treeBytes, limitBytes].map((bytes) => Math.round(bytes / MIB));
        const remedy = 'delete znodes, or raise the limit';
        onRefused(
          `a write of ${path} is refused: a tree of ${tree} MiB fills a memory limit of ${limit} MiB: ${remedy}`,
        );
        return path;
      }
    }
    const left = Math.min(freed - lasting, limitBytes * RESERVES_SHARE);
    if (left > 0 || (left < 0 && isFull)) this.#freedBytes.set(session, left);
    else this.#freedBytes.delete(session);
    return undefined;
  }

  onSessionClosed(session: SessionId): void {
    this.#freedBytes.delete(session);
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

  #reserveOf({ znode, count, memoryBytes }: Effect, session: SessionId): number {
    if (memoryBytes > SMALL_BYTES) return Reserve.none;
    if (count === 0) return Reserve.smallChange;
    if (isEphemeralOutlook(znode) && this.#options.tree.ephemeralCountOf(session) < EPHEMERALS_MAX)
      return Reserve.ephemeral;
    if (znode.dataLength > 0) return Reserve.none;
    return znode.owner === CONTAINER_OWNER ? Reserve.container : Reserve.emptyZnode;
  }
}

/** The reserve that all parts of a transaction have, because it deletes. */
function reserveOfWhole(effects: readonly Effect[]): number {
  const deleted = effects.filter(({ count }) => count < 0).length;
  if (deleted === 0) return Reserve.none;
  const isMove = effects.filter(({ count }) => count > 0).length <= deleted && sum(effects) <= deleted * SMALL_BYTES;
  return isMove ? Reserve.move : Reserve.finish;
}

const sum = (effects: readonly Effect[]): number => effects.reduce((all, { memoryBytes }) => all + memoryBytes, 0);
