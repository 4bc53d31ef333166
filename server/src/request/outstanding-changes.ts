import { type Acl, type SessionId, ZERO_ZXID, type Zxid } from 'zookeeper-protocol-ts';
import { Fifo } from '../fifo.ts';
import type { DataTree } from '../tree/data-tree.ts';
import { isEphemeralOwner } from '../tree/owner.ts';
import type { Znode } from '../tree/znode.ts';

/** A znode's state after all outstanding proposals. New writes are validated against it. */
export interface ZnodeOutlook {
  readonly path: string;
  readonly exists: boolean;
  readonly version: number;
  /** As stored: creations of children. */
  readonly cversion: number;
  readonly aversion: number;
  readonly numChildren: number;
  /** As stored: a session, or the mark of a container or a time to live. */
  readonly owner: bigint;
  readonly acl: readonly Acl[];
  /** Bytes of its data. */
  readonly dataLength: number;
}

/** A znode's state after one proposal. */
interface ProposedOutlook {
  readonly zxid: Zxid;
  readonly outlook: ZnodeOutlook;
  /** The entry of the same path that this one hides, for a rollback. Cleared when this one is applied. */
  hidden: ProposedOutlook | undefined;
}

/**
 * Layers the changes of unapplied proposals over the tree (Apache ZooKeeper's `outstandingChanges`).
 *
 * Applied entries are not deleted one by one. Instead, the map is occasionally rebuilt from the unapplied ones. A map
 * that grows and shrinks with every batch leaves old hash tables, which the garbage collector treats as long-lived.
 * They retain half a kilobyte per create until the next full collection.
 */
export class OutstandingChanges {
  readonly #tree: DataTree;
  /** The latest outlook of every path that a proposal under way touches, and of some that are applied. */
  #latest = new Map<string, ProposedOutlook>();
  /** The unapplied entries, in proposal order. */
  readonly #queue = new Fifo<ProposedOutlook>();
  /** Everything up to here is in the tree. */
  #applied: Zxid = ZERO_ZXID;

  constructor(tree: DataTree) {
    this.#tree = tree;
  }

  /** Returns the znode's future state, or undefined if it won't exist. */
  get(path: string): ZnodeOutlook | undefined {
    const latest = this.#latest.get(path);
    if (latest !== undefined && latest.zxid > this.#applied) return latest.outlook.exists ? latest.outlook : undefined;
    const node = this.#tree.find(path);
    if (node === undefined) return undefined;
    return {
      path,
      exists: true,
      version: this.#tree.version(node),
      cversion: this.#tree.cversion(node),
      aversion: this.#tree.aversion(node),
      numChildren: this.#tree.numChildren(node),
      owner: this.#tree.owner(node),
      acl: this.#tree.aclOf(node),
      dataLength: this.#tree.dataLength(node),
    };
  }

  put(zxid: Zxid, outlook: ZnodeOutlook): void {
    const proposed = { zxid, outlook, hidden: this.#latest.get(outlook.path) };
    this.#latest.set(outlook.path, proposed);
    this.#queue.push(proposed);
  }

  /** The ephemerals that a session will own, in the order of their creation. */
  ephemeralsOf(session: SessionId): string[] {
    const paths = new Set(this.#tree.ephemeralsOf(session));
    for (const { outlook } of this.#queue) {
      if (outlook.exists && outlook.owner === session) paths.add(outlook.path);
      else if (!outlook.exists) paths.delete(outlook.path);
    }
    return [...paths];
  }

  /** Returns all future paths, parents first, each with its znode if the tree already has it. */
  znodes(): Map<string, Znode | undefined> {
    const znodes = new Map<string, Znode | undefined>();
    for (const node of this.#tree.znodes()) znodes.set(this.#tree.pathOf(node), node);
    for (const { outlook } of this.#queue) {
      if (!outlook.exists) znodes.delete(outlook.path);
      else if (!znodes.has(outlook.path)) znodes.set(outlook.path, undefined);
    }
    return znodes;
  }

  /** Returns a position for {@link rollBack}. */
  mark(): number {
    return this.#queue.length;
  }

  /** Undoes all changes since `mark`. */
  rollBack(mark: number): void {
    // Most rejected writes have changed nothing.
    if (this.#queue.length === mark) return;
    for (const { outlook, hidden } of this.#queue.cut(mark).reverse()) {
      if (hidden === undefined) this.#latest.delete(outlook.path);
      else this.#latest.set(outlook.path, hidden);
    }
  }

  /** Everything up to `zxid` is in the tree now. */
  applied(zxid: Zxid): void {
    this.#applied = zxid;
    for (let first = this.#queue.peek(); first !== undefined && first.zxid <= zxid; first = this.#queue.peek()) {
      first.hidden = undefined;
      this.#queue.shift();
    }
    if (this.#latest.size <= 2 * this.#queue.length + APPLIED_KEPT_MAX) return;
    this.#latest = new Map();
    for (const proposed of this.#queue) this.#latest.set(proposed.outlook.path, proposed);
  }
}

/** The map is rebuilt when it exceeds twice the number of unapplied entries by more than this. */
const APPLIED_KEPT_MAX = 1024;

/** The outlook of a new znode. */
export const created = (
  path: string,
  { owner, acl, dataLength }: Pick<ZnodeOutlook, 'owner' | 'acl' | 'dataLength'>,
): ZnodeOutlook => ({
  path,
  exists: true,
  version: 0,
  cversion: 0,
  aversion: 0,
  numChildren: 0,
  owner,
  acl,
  dataLength,
});

/** Whether an outlook is that of an ephemeral, which can't have children. */
export const isEphemeralOutlook = (outlook: ZnodeOutlook): boolean => isEphemeralOwner(outlook.owner);

/** Omitted fields stay unchanged. */
export type OutlookChange = Partial<Omit<ZnodeOutlook, 'path' | 'owner'>>;

/**
 * Copies an outlook with changes. The field order must match `created`: each write uses several outlooks, and V8 is
 * fastest with objects of one shape.
 */
export const changed = (outlook: ZnodeOutlook, change: OutlookChange): ZnodeOutlook => ({
  path: outlook.path,
  exists: change.exists ?? outlook.exists,
  version: change.version ?? outlook.version,
  cversion: change.cversion ?? outlook.cversion,
  aversion: change.aversion ?? outlook.aversion,
  numChildren: change.numChildren ?? outlook.numChildren,
  owner: outlook.owner,
  acl: change.acl ?? outlook.acl,
  dataLength: change.dataLength ?? outlook.dataLength,
});
