import { type Acl, OpCode, parentOf, type TxnBody, type Zxid } from 'zookeeper-protocol-ts';
import type { DataTree } from '../tree/data-tree.ts';
import { CONTAINER_OWNER, isEphemeralOwner, ttlOf } from '../tree/owner.ts';
import { countedIn } from '../tree/quota.ts';
import type { Znode } from '../tree/znode.ts';
import { ZnodePath } from '../tree/znode-path.ts';
import type { Outlook } from './outlook.ts';
import { changed, created } from './outstanding-changes.ts';
import { putDeleted } from './prepare-delete.ts';

/** The saved or desired state of a znode. */
export interface SavedZnode {
  readonly path: string;
  readonly data: Uint8Array | null;
  readonly acl: readonly Acl[];
  readonly version: number;
  readonly aversion: number;
  /** The raw field, see `tree/owner.ts`. */
  readonly owner: bigint;
  /** Identifies the znode, to detect that it was recreated. Undefined forces a new znode. */
  readonly czxid: Zxid | undefined;
}

/** All znodes of a tree, parents before their children. */
export const saveTree = (tree: DataTree): SavedZnode[] =>
  Array.from(tree.znodes(), (node) => {
    const data = tree.data(node);
    return {
      path: tree.pathOf(node),
      data: data === null ? null : Uint8Array.from(data),
      acl: tree.aclOf(node),
      version: tree.version(node),
      aversion: tree.aversion(node),
      owner: tree.owner(node),
      czxid: tree.czxid(node),
    };
  });

/**
 * Builds the transaction that replaces a testing server's tree. A znode with an unchanged czxid stays, and its data,
 * ACL and versions are restored. Other znodes are deleted, and missing ones are created. A saved ephemeral belongs to
 * its client, so it is neither restored nor recreated.
 *
 * @param wanted parents before their children, including the built-in znodes
 */
export function prepareTree(
  wanted: readonly SavedZnode[],
  tree: DataTree,
  { changes }: Pick<Outlook, 'changes'>,
): TxnBody {
  const wantedByPath = new Map(wanted.map((znode) => [znode.path, znode]));
  const there = changes.znodes();
  const kept = new Map<string, Znode>();
  for (const [path, node] of there) {
    const isSame = node !== undefined && tree.czxid(node) === wantedByPath.get(path)?.czxid;
    if (isSame && (path === '/' || kept.has(parentOf(path)))) kept.set(path, node);
  }

  const txns: TxnBody[] = [];
  for (const path of [...there.keys()].reverse()) {
    const node = changes.get(ZnodePath.of(path));
    const parent = changes.get(ZnodePath.of(parentOf(path)));
    if (kept.has(path) || node === undefined || parent === undefined) continue;
    putDeleted(parent, node, changes);
    txns.push({ type: OpCode.delete, path });
  }
  for (const znode of wanted) {
    if (isEphemeralOwner(znode.owner) || znode.path === CONFIG) continue;
    const node = kept.get(znode.path);
    // Every server counts the usage of a quota itself.
    if (node !== undefined && countedIn(znode.path) !== undefined) continue;
    if (node === undefined) txns.push(create(znode));
    for (const txn of restore(znode, node)) txns.push(txn);
  }
  return { type: OpCode.multi, txns };

  function create({ path, data, acl, owner }: SavedZnode): TxnBody {
    const parent = changes.get(ZnodePath.of(parentOf(path)));
    const parentCversion = ((parent?.cversion ?? 0) + 1) | 0;
    if (parent !== undefined) {
      changes.put(changed(parent, { cversion: parentCversion, numChildren: parent.numChildren + 1 }));
    }
    changes.replace(undefined, created(ZnodePath.of(path), { owner, acl, dataLength: data?.length ?? 0 }));
    const ttlMs = ttlOf(owner);
    const added = { path, data, acl, parentCversion };
    if (ttlMs !== undefined) return { type: OpCode.createTTL, ...added, ttlMs };
    if (owner === CONTAINER_OWNER) return { type: OpCode.createContainer, ...added };
    return { type: OpCode.create, ...added, ephemeral: false };
  }

  /** Restores data and ACL if they or their versions differ. */
  function* restore({ path, data, acl, version, aversion }: SavedZnode, node: Znode | undefined): Generator<TxnBody> {
    const outlook = changes.get(ZnodePath.of(path));
    if (outlook === undefined) return;
    const hasData = node === undefined || (tree.version(node) === outlook.version && isEqual(tree.data(node), data));
    if (outlook.version !== version || !hasData) {
      changes.replace(outlook, changed(outlook, { version, dataLength: data?.length ?? 0 }));
      yield { type: OpCode.setData, path, data, version };
    }
    if (outlook.aversion !== aversion || outlook.acl !== acl) {
      changes.put(changed(changes.get(ZnodePath.of(path)) ?? outlook, { acl, aversion }));
      yield { type: OpCode.setACL, path, acl, version: aversion };
    }
  }
}

/** The member list, which the servers maintain themselves. */
const CONFIG = '/zookeeper/config';

const isEqual = (one: Uint8Array | null, other: Uint8Array | null): boolean =>
  one === null || other === null ? one === other : Buffer.compare(one, other) === 0;
