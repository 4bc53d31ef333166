import { type SessionId, toSessionId } from 'zookeeper-protocol-ts';
import { assert } from '../invariant.ts';
import type { AclTable } from './acl-table.ts';
import { CONTAINER_OWNER, isEphemeralOwner, ttlOf } from './owner.ts';
import { ROOT, StatField, type Znode, type ZnodeColumns } from './znode.ts';
import { ZnodePath } from './znode-path.ts';

/** What `DataTree` shows to everybody. */
interface Tree {
  readonly nodeCount: number;
  readonly approximateDataSize: number;
  findAt(path: ZnodePath): Znode | undefined;
  znodes(): Iterable<Znode>;
  containers(): Iterable<Znode>;
  ttlZnodes(): Iterable<Znode>;
}

interface TreeParts {
  readonly columns: ZnodeColumns;
  readonly acls: AclTable;
  readonly ephemerals: ReadonlyMap<SessionId, ReadonlySet<Znode>>;
}

/** Walks a `DataTree`, and checks the invariants of its class comment. @throws InvariantError */
export function assertConsistent(tree: Tree, { columns, acls, ephemerals }: TreeParts): void {
  const [containers, ttlZnodes] = [new Set(tree.containers()), new Set(tree.ttlZnodes())];
  const owned = new Map<bigint, number>();
  const users = new Map<number, number>();
  const path = new ZnodePath();
  const context = { path };
  // `nodeCount` has the root twice.
  let linked = 1;
  let approximateBytes = 0;
  for (const node of tree.znodes()) {
    columns.pathBytes(node, path.range);
    assert(tree.findAt(path.scan()) === node, 'TREE-1: a child that no path leads to', context);
    assert(columns.hasPath(columns.parentOf(node), path.parent()), 'TREE-1: a child of another', context);
    assertChildren(columns, node, context);
    linked++;
    const owner = columns.long(node, StatField.owner);
    if (isEphemeralOwner(owner)) {
      owned.set(owner, (owned.get(owner) ?? 0) + 1);
      const inIndex = ephemerals.get(toSessionId(owner))?.has(node) === true;
      assert(inIndex, 'TREE-2: an ephemeral that its session lacks', context);
    }
    assert(containers.has(node) === (owner === CONTAINER_OWNER), 'TREE-5: containers', context);
    assert(ttlZnodes.has(node) === (ttlOf(owner) !== undefined), 'TREE-5: TTL znodes', context);
    const dataLength = columns.int(node, StatField.dataLength);
    assert(dataLength === columns.dataBytes(node).length, 'a stat has the length of other data', context);
    approximateBytes += path.units + dataLength;
    users.set(columns.aclIdOf(node), (users.get(columns.aclIdOf(node)) ?? 0) + 1);
  }
  assert(linked === tree.nodeCount, 'TREE-1: a znode that is nobody’s child');
  assert(approximateBytes === tree.approximateDataSize, 'approximateDataSize is wrong');
  assert(owned.size === ephemerals.size, 'TREE-2: a session with ephemerals that no znode names');
  for (const [session, nodes] of ephemerals) {
    assert(owned.get(session) === nodes.size, 'TREE-2: a session has more ephemerals than znodes', { session });
  }
  for (const [id] of acls) assert(acls.usersOf(id) === (users.get(id) ?? 0), 'TREE-6: users of an ACL', { id });
}

function assertChildren(columns: ZnodeColumns, node: Znode, context: { readonly path: ZnodePath }): void {
  let children = 0;
  let count = columns.subtreeCount(node);
  let bytes = columns.subtreeBytes(node);
  for (let child = columns.firstChildOf(node); child !== ROOT; child = columns.nextSiblingOf(child)) {
    assert(columns.parentOf(child) === node, 'TREE-1: a child names another parent', context);
    children++;
    count -= columns.subtreeCount(child);
    bytes -= columns.subtreeBytes(child);
  }
  const isSum = count === 1 && bytes === columns.int(node, StatField.dataLength);
  assert(isSum, 'TREE-1: the totals of a subtree are wrong', context);
  assert(children === columns.int(node, StatField.numChildren), 'TREE-1: numChildren is wrong', context);
}
