import type { Acl, SessionId } from 'zookeeper-protocol-ts';
import type { Database } from '../database.ts';
import { Fifo } from '../fifo.ts';
import { aclBytesOf } from '../tree/acl-table.ts';
import { type DataTree, ZNODE_BYTES } from '../tree/data-tree.ts';
import { isEphemeralOwner } from '../tree/owner.ts';
import { PathIndex } from '../tree/path-index.ts';
import type { Quotas, Usage } from '../tree/quota.ts';
import type { Znode } from '../tree/znode.ts';
import type { ZnodePath } from '../tree/znode-path.ts';

/** A znode's state after all outstanding proposals. New writes are validated against it. */
export interface ZnodeOutlook {
  readonly path: ZnodePath;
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

/** What one change adds. Each number may be negative. */
export interface Growth extends Usage {
  readonly memoryBytes: number;
  /** The path of the quota that counts it. */
  readonly limited: string | undefined;
}

/** A znode's state after one proposal. */
export interface ProposedOutlook {
  readonly outlook: ZnodeOutlook;
  /** Undefined if only its children have changed. */
  readonly growth: Growth | undefined;
  /** The position of the entry of the same path that this one hides, for a rollback. */
  readonly hides: number | undefined;
  isHidden: boolean;
}

/**
 * Layers the changes of unapplied proposals over the tree (Apache ZooKeeper's `outstandingChanges`).
 *
 * Invariants: the index has exactly the entries of the queue that no later one hides. The sums of usage and memory are
 * those of all its entries.
 */
export class OutstandingChanges {
  readonly #tree: DataTree;
  readonly #quotas: Quotas;
  readonly #usage = new Map<string, Usage>();
  #memoryBytes = 0;
  /** The unapplied entries, in proposal order. */
  readonly #queue = new Fifo<ProposedOutlook>();
  readonly #latest = new PathIndex<number>({
    hasPath: (position, path) => this.#at(position).outlook.path.range.equals(path.range),
    pathOf: (position) => this.#at(position).outlook.path.toString(),
  });
  /** The position of the oldest entry. Positions wrap. */
  #first: number;

  /** @param first for tests: the first position */
  constructor({ tree, quotas }: Pick<Database, 'tree' | 'quotas'>, first = 0) {
    this.#tree = tree;
    this.#quotas = quotas;
    this.#first = first;
  }

  /** What the changes add to each quota, by its limited path. */
  get usage(): ReadonlyMap<string, Usage> {
    return this.#usage;
  }

  /** About the memory that the tree will take. */
  get memoryBytes(): number {
    return this.#tree.memoryBytes + this.#memoryBytes;
  }

  /** Returns the znode's future state, or undefined if it won't exist. The outlook keeps the path: don't move it. */
  get(path: ZnodePath): ZnodeOutlook | undefined {
    const latest = this.#latest.get(path);
    if (latest !== undefined) {
      const { outlook } = this.#at(latest);
      return outlook.exists ? outlook : undefined;
    }
    const node = this.#tree.findAt(path);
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

  /** Like {@link put}, for a change of the znode itself. @param former undefined for a new znode */
  replace(former: ZnodeOutlook | undefined, outlook: ZnodeOutlook): void {
    const next = outlook.exists ? outlook : undefined;
    this.put(outlook, {
      count: Number(next !== undefined) - Number(former !== undefined),
      bytes: (next?.dataLength ?? 0) - (former?.dataLength ?? 0),
      memoryBytes: memoryBytesOf(next) - memoryBytesOf(former),
      limited: this.#quotas.isEmpty ? undefined : this.#quotas.nearest(outlook.path.toString()),
    });
  }

  put(outlook: ZnodeOutlook, growth?: Growth): void {
    this.#count(growth, 1);
    const hides = this.#latest.get(outlook.path);
    if (hides !== undefined) {
      this.#at(hides).isHidden = true;
      this.#latest.delete(outlook.path, hides);
    }
    const position = this.mark();
    this.#queue.push({ outlook, growth, hides, isHidden: false });
    this.#latest.add(outlook.path, position);
  }

  /** The ephemerals that a session will own, in the order of their creation. */
  ephemeralsOf(session: SessionId): string[] {
    const paths = new Set(this.#tree.ephemeralsOf(session));
    for (const { outlook } of this.#queue) {
      if (outlook.exists && outlook.owner === session) paths.add(outlook.path.toString());
      else if (!outlook.exists) paths.delete(outlook.path.toString());
    }
    return [...paths];
  }

  /** Returns all future paths, parents first, each with its znode if the tree already has it. */
  znodes(): Map<string, Znode | undefined> {
    const znodes = new Map<string, Znode | undefined>();
    for (const node of this.#tree.znodes()) znodes.set(this.#tree.pathOf(node), node);
    for (const { outlook } of this.#queue) {
      if (!outlook.exists) znodes.delete(outlook.path.toString());
      else if (!znodes.has(outlook.path.toString())) znodes.set(outlook.path.toString(), undefined);
    }
    return znodes;
  }

  /** The position after the last change, for {@link rollBack} and {@link applied}. */
  mark(): number {
    return (this.#first + this.#queue.length) & POSITION_MASK;
  }

  /** The changes since `mark`, oldest first. None of them may have been applied. */
  *since(mark: number): Generator<ProposedOutlook> {
    for (let position = mark; position !== this.mark(); position = (position + 1) & POSITION_MASK)
      yield this.#at(position);
  }

  /** Undoes all changes since `mark`. Nothing may have been applied since then. */
  rollBack(mark: number): void {
    while (this.mark() !== mark) {
      const { outlook, growth, hides } = this.#queue.at(this.#queue.length - 1);
      this.#count(growth, -1);
      this.#queue.cut(this.#queue.length - 1);
      this.#latest.delete(outlook.path, this.mark());
      if (hides === undefined) continue;
      this.#at(hides).isHidden = false;
      this.#latest.add(outlook.path, hides);
    }
  }

  /** The changes before `mark` are in the tree now. */
  applied(mark: number): void {
    for (; this.#first !== mark; this.#first = (this.#first + 1) & POSITION_MASK) {
      const { outlook, growth, isHidden } = this.#queue.at(0);
      this.#count(growth, -1);
      if (!isHidden) this.#latest.delete(outlook.path, this.#first);
      this.#queue.shift();
    }
  }

  #count(growth: Growth | undefined, sign: 1 | -1): void {
    if (growth === undefined) return;
    this.#memoryBytes += sign * growth.memoryBytes;
    if (growth.limited === undefined) return;
    const sum = this.#usage.get(growth.limited);
    const [count, bytes] = [(sum?.count ?? 0) + sign * growth.count, (sum?.bytes ?? 0) + sign * growth.bytes];
    if (count === 0 && bytes === 0) this.#usage.delete(growth.limited);
    else this.#usage.set(growth.limited, { count, bytes });
  }

  #at(position: number): ProposedOutlook {
    return this.#queue.at((position - this.#first) & POSITION_MASK);
  }
}

export const POSITION_MASK = 0x3fff_ffff;

const memoryBytesOf = (znode: ZnodeOutlook | undefined): number =>
  znode === undefined ? 0 : ZNODE_BYTES + znode.path.range.length + znode.dataLength + aclBytesOf(znode.acl);

/** The outlook of a new znode. */
export const created = (
  path: ZnodePath,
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
