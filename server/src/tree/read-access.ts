import { type Acl, Permission } from 'zookeeper-protocol-ts';
import type { DataTree } from './data-tree.ts';
import { isAllowed, type Principal } from './permissions.ts';
import { quotaGuardOf } from './quota.ts';
import type { Znode } from './znode.ts';

/**
 * Whether a client may read a znode. The znodes of a quota also need the permission on the znode that they limit.
 * @param wanted `Permission` bits, of which one is enough
 */
export function mayRead(tree: DataTree, node: Znode, principal: Principal, wanted: number = Permission.READ): boolean {
  if (!isAllowed(tree.aclOf(node), wanted, principal)) return false;
  const quotaAcl = tree.isReserved(node) ? quotaAclOf(tree, tree.pathOf(node)) : undefined;
  return quotaAcl === undefined || isAllowed(quotaAcl, wanted, principal);
}

/** The ACL of {@link quotaGuardOf}. */
export function quotaAclOf(tree: DataTree, path: string): readonly Acl[] | undefined {
  const guard = quotaGuardOf(path, tree);
  return guard === undefined ? undefined : tree.aclOf(guard);
}
