import { describe, expect, it } from 'vitest';
import { OPEN_ACL, toZxid } from 'zookeeper-protocol-ts';
import { DataTree } from './data-tree.ts';
import { CONTAINER_OWNER, ttlOwner } from './owner.ts';
import { firstDueTime, Sweep, type SweepOptions } from './sweep.ts';
import type { Znode } from './znode.ts';

const CREATED = 1_000_000;

function add(tree: DataTree, path: string, owner: bigint): void {
  tree.create({ path, data: null, acl: OPEN_ACL, owner, parentCversion: -1, zxid: toZxid(1n), time: CREATED });
}

function treeWith(...znodes: [path: string, owner: bigint][]): DataTree {
  const tree = new DataTree();
  for (const [path, owner] of znodes) add(tree, path, owner);
  return tree;
}

/** Sweeps, and deletes each slice. */
function slicesOf(tree: DataTree, options: Partial<SweepOptions> & { now?: number }, between = () => {}): string[][] {
  const { now = CREATED * 2, pathsMax = Number.POSITIVE_INFINITY, neverUsedMsMax = 300_000 } = options;
  const slices: string[][] = [];
  for (const sweep = new Sweep(tree, { pathsMax, neverUsedMsMax }); !sweep.isOver; between()) {
    const slice = sweep.nextSlice(now);
    for (const path of slice) tree.delete(path, toZxid(3n));
    slices.push(slice);
  }
  return slices;
}

const swept = (tree: DataTree, options: Parameters<typeof slicesOf>[1]) => slicesOf(tree, options).flat();

describe('a container', () => {
  it('is due when its last child has gone, not before', () => {
    const tree = treeWith(['/c', CONTAINER_OWNER], ['/c/child', 0n]);
    expect(swept(tree, { now: CREATED })).toEqual([]);
    tree.delete('/c/child', toZxid(2n));
    expect(swept(tree, { now: CREATED })).toEqual(['/c']);
  });

  it('that never had a child is due after a while, or never', () => {
    const tree = treeWith(['/c', CONTAINER_OWNER]);
    expect(swept(tree, { now: CREATED + 299_999 })).toEqual([]);
    expect(swept(tree, { now: CREATED * 1000, neverUsedMsMax: 0 })).toEqual([]);
    expect(swept(tree, { now: CREATED + 300_000 })).toEqual(['/c']);
  });

  it('that never had a child stays if it was created with data', () => {
    const tree = new DataTree();
    const stamp = { parentCversion: -1, zxid: toZxid(1n), time: CREATED };
    tree.create({ path: '/c', data: Buffer.from('x'), acl: OPEN_ACL, owner: CONTAINER_OWNER, ...stamp });
    expect(swept(tree, {})).toEqual([]);
  });
});

describe('a container that has had a child', () => {
  const DATA = Buffer.from('checkpoint');
  const write = (data: Buffer | null) => (tree: DataTree, node: Znode) =>
    tree.setData(node, data, 1, toZxid(4n), CREATED);

  it.each<[string, (tree: DataTree, node: Znode) => void, string[]]>([
    ['stays if it was given data', write(DATA), []],
    ['stays if it was given an ACL', (tree, node) => tree.setAcl(node, OPEN_ACL, 1), []],
    ['goes if its data is empty again', write(Buffer.alloc(0)), ['/c']],
    ['goes if it has its first data', () => undefined, ['/c']],
  ])('%s', (_, change, gone) => {
    const tree = new DataTree();
    const fields = { acl: OPEN_ACL, parentCversion: -1, zxid: toZxid(1n), time: CREATED };
    const node = tree.create({ ...fields, path: '/c', data: DATA, owner: CONTAINER_OWNER }) as Znode;
    add(tree, '/c/child', 0n);
    tree.delete('/c/child', toZxid(2n));
    change(tree, node);
    expect(firstDueTime(tree, 0) === Number.POSITIVE_INFINITY).toBe(gone.length === 0);
    expect(swept(tree, {})).toEqual(gone);
  });
});

describe('a TTL znode', () => {
  it('is due once its time to live is over, counted from its last change', () => {
    const tree = treeWith(['/t', ttlOwner(500)]);
    expect(swept(tree, { now: CREATED + 500 })).toEqual([]);
    tree.setData(tree.find('/t') as Znode, null, 1, toZxid(2n), CREATED + 400);
    expect(swept(tree, { now: CREATED + 900 })).toEqual([]);
    expect(swept(tree, { now: CREATED + 901 })).toEqual(['/t']);
  });

  it('is kept while it has children', () => {
    const tree = treeWith(['/t', ttlOwner(500)], ['/t/child', 0n]);
    expect(swept(tree, { now: CREATED * 2 })).toEqual([]);
  });
});

describe('a sweep', () => {
  const containers = (count: number, name = '/c') =>
    Array.from({ length: count }, (_, i): [string, bigint] => [name + i, CONTAINER_OWNER]);

  it('names at most so many, and no ordinary znodes', () => {
    const tree = () =>
      treeWith(['/a', 0n], ['/c', CONTAINER_OWNER], ['/e', 77n], ['/t', ttlOwner(1)], ['/u', ttlOwner(1)]);
    expect(swept(tree(), {})).toEqual(['/c', '/t', '/u']);
    expect(swept(tree(), { pathsMax: 2 })).toEqual(['/c', '/t']);
    expect(swept(treeWith(...containers(2000)), { pathsMax: 1234 })).toHaveLength(1234);
  });

  it('goes on with the parents that it has emptied, unless it has a limit', () => {
    const tree = () =>
      treeWith(['/a', 0n], ['/a/t', ttlOwner(1)], ['/a/t/c', CONTAINER_OWNER], ['/a/t/c/d', CONTAINER_OWNER]);
    expect(swept(tree(), {})).toEqual(['/a/t/c/d', '/a/t/c', '/a/t']);
    expect(swept(tree(), { pathsMax: 10 })).toEqual(['/a/t/c/d']);
  });

  it('has small slices, also of long paths and of znodes that stay', () => {
    const largest = (tree: DataTree) => Math.max(...slicesOf(tree, {}).map(({ length }) => length));
    expect(largest(treeWith(...containers(2000)))).toBeLessThanOrEqual(500);
    expect(largest(treeWith(...containers(10, `/${'x'.repeat(100_000)}`)))).toBe(2);
    expect(slicesOf(treeWith(...containers(9000)), { neverUsedMsMax: 0 })).toEqual([[], []]);
  });

  it('keeps up with clients that create more than a slice at a time, and reaches the TTL znodes', () => {
    const tree = treeWith(...containers(5000), ['/t', ttlOwner(1)]);
    let created = 0;
    const slices = slicesOf(tree, {}, () => {
      expect(tree.expiringCount).toBeLessThanOrEqual(5000);
      for (let i = 0; i < 1000; i++) add(tree, `/new${created++}`, CONTAINER_OWNER);
    });
    expect(slices.flat()).toContain('/t');
  });
});
