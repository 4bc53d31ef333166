import { expect, it } from 'vitest';
import { READ_ACL, toSessionId } from 'zookeeper-protocol-ts';
import { ByteRange } from '../byte-range.ts';
import { AclTable } from './acl-table.ts';
import { CONTAINER_OWNER, NO_OWNER, ttlOwner } from './owner.ts';
import { assertConsistent } from './tree-consistency.ts';
import { ROOT, StatField, type Znode, ZnodeColumns } from './znode.ts';
import type { ZnodePath } from './znode-path.ts';

const SESSION = toSessionId(7n);

/** The parts of a consistent tree, which a test can damage one by one. */
function parts() {
  const [columns, acls, nodes] = [new ZnodeColumns(), new AclTable(), new Map<string, Znode>()];
  const add = (path: string, owner: bigint): Znode => {
    const node = columns.allocate(ByteRange.of(path));
    columns.setData(node, ByteRange.of('abc'));
    columns.setLong(node, StatField.owner, owner);
    columns.setAclId(node, acls.acquire(READ_ACL));
    if (node !== ROOT) columns.link(node, ROOT);
    nodes.set(path, node);
    return node;
  };
  add('/', NO_OWNER);
  const [container, ttl] = [add('/c', CONTAINER_OWNER), add('/t', ttlOwner(5))];
  const owned = new Set([add('/e', SESSION), add('/é', SESSION)]);
  const tree = {
    nodeCount: 6,
    approximateDataSize: 24,
    findAt: (path: ZnodePath) => nodes.get(`${path}`),
    znodes: () => nodes.values(),
    containers: () => [container],
    ttlZnodes: () => [ttl],
  };
  return { tree, columns, acls, ephemerals: new Map([[SESSION, owned]]), owned, container, ttl };
}

it('accepts a consistent tree', () => {
  const all = parts();
  expect(() => assertConsistent(all.tree, all)).not.toThrow();
});

it.each<[string, (all: ReturnType<typeof parts>) => unknown]>([
  ['no path leads to (path: /c)', ({ tree }) => Object.assign(tree, { findAt: () => ROOT })],
  ['a child of another', ({ columns, container, ttl }) => [columns.unlink(ttl), columns.link(ttl, container)]],
  ['names another parent', ({ columns, container, ttl }) => columns.link(ttl, container)],
  ['the totals of a subtree', ({ columns, ttl }) => columns.setInt(ttl, StatField.dataLength, 2)],
  ['numChildren is wrong', ({ columns }) => columns.setInt(ROOT, StatField.numChildren, 3)],
  ['nobody’s child', ({ tree }) => tree.nodeCount++],
  ['approximateDataSize', ({ tree }) => tree.approximateDataSize++],
  ['that its session lacks', ({ owned }) => owned.clear()],
  ['more ephemerals than znodes', ({ owned }) => owned.add(ROOT)],
  ['that no znode names', ({ ephemerals }) => ephemerals.set(toSessionId(8n), new Set())],
  ['TREE-5: containers', ({ columns, container }) => columns.setLong(container, StatField.owner, NO_OWNER)],
  ['TREE-5: TTL znodes', ({ columns, ttl }) => columns.setLong(ttl, StatField.owner, NO_OWNER)],
  ['users of an ACL', ({ acls }) => acls.acquire([])],
])('reports "%s"', (message, damage) => {
  const all = parts();
  damage(all);
  expect(() => assertConsistent(all.tree, all)).toThrow(message);
});
