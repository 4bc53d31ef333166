import { type Acl, ErrorCode, EventType, OpCode, type Stat, type Txn, type TxnBody } from 'zookeeper-protocol-ts';
import type { DataTree } from './tree/data-tree.ts';
import { quotaAclOf } from './tree/read-access.ts';
import type { Znode } from './tree/znode.ts';
import type { Traffic, ZnodePath } from './tree/znode-path.ts';
import type { TxnFields } from './txn-record.ts';

/** What the last transaction did, for its reply and its watches. {@link Applied} describes the fields. */
export class ApplyReport {
  error: number = ErrorCode.OK;
  node: Znode | undefined;
  results: Omit<AppliedPart, 'body'>[] = [];
  changes: Change[] = [];
  /** Each change costs a string and an object, which only watches and the audit log need. */
  wantsChanges = true;
  readonly #traffic: Traffic | undefined;

  constructor(traffic?: Traffic) {
    this.#traffic = traffic;
  }

  clear(): void {
    this.node = undefined;
    if (this.results.length > 0) this.results = [];
    if (this.changes.length > 0) this.changes = [];
  }

  onWritten(
    type: typeof EventType.NodeCreated | typeof EventType.NodeDataChanged,
    body: TxnFields,
    node: Znode,
    tree: DataTree,
  ): void {
    this.node = node;
    this.#traffic?.recordAt(body.path, body.data.length);
    if (this.wantsChanges) this.changes.push(changeOf(type, body.path.toString(), node, tree));
  }

  beforeDelete(path: ZnodePath, node: Znode, tree: DataTree): void {
    this.#traffic?.recordAt(path, 0);
    if (this.wantsChanges) this.changes.push(changeOf(EventType.NodeDeleted, path.toString(), node, tree));
  }

  /** Ends a part of a multi. It takes the Stat now, before the next part changes it. */
  onPart(error: number, tree: DataTree): void {
    this.results.push({ error, stat: this.node === undefined ? undefined : tree.stat(this.node) });
    this.node = undefined;
  }

  /** @param txn the reported transaction */
  toApplied(txn: Txn): Applied {
    const { error, changes, node } = this;
    const parts = txn.body.type === OpCode.multi ? txn.body.txns : undefined;
    // Each part has its result.
    const results = parts && this.results.map((result, at) => ({ body: parts[at] as TxnBody, ...result }));
    return { txn, error, changes, node, results };
  }
}

function changeOf(type: Change['type'], path: string, node: Znode, tree: DataTree): Change {
  const acl = tree.aclOf(node);
  const quotaAcl = tree.isReserved(node) ? quotaAclOf(tree, path) : undefined;
  if (type === EventType.NodeDataChanged) return { type, path, acl, quotaAcl };
  return { type, path, acl, quotaAcl, parentAcl: tree.parentAclOf(node) };
}

/** The result of applying a transaction. */
export interface Applied {
  readonly txn: Txn;
  /**
   * 0, the code of an error transaction, or NODE_EXISTS or NO_NODE in a replay. A multi always has 0, like its reply
   * header, and reports errors in `results`.
   */
  readonly error: number;
  /** The changes that may fire watches, in order. */
  readonly changes: readonly Change[];
  /** The znode that was created or changed, for the reply. Its slot is good until the next transaction is applied. */
  readonly node: Znode | undefined;
  /** For a multi: one result per part. */
  readonly results: readonly AppliedPart[] | undefined;
}

/** The result of one part of a multi. */
export interface AppliedPart {
  readonly body: TxnBody;
  readonly error: number;
  /** The Stat of the created or changed znode, before the next part ran. */
  readonly stat: Stat | undefined;
}

/** Something that happened to one znode. The ACLs of that moment decide who is notified. */
export type Change = {
  readonly path: string;
  readonly acl: readonly Acl[];
  /** For the znodes of a quota: the ACL of the limited znode. */
  readonly quotaAcl?: readonly Acl[] | undefined;
} & (
  | {
      readonly type: typeof EventType.NodeCreated | typeof EventType.NodeDeleted;
      /** Decides who receives the parent's NodeChildrenChanged event. */
      readonly parentAcl: readonly Acl[];
    }
  | { readonly type: typeof EventType.NodeDataChanged }
);
