import { expect, it } from 'vitest';
import { toZxid } from 'zookeeper-protocol-ts';
import { DataTree } from './data-tree.ts';
import type { Znode } from './znode.ts';

it('keeps a slice intact while the tree changes, and reuses its memory afterwards', () => {
  const tree = new DataTree();
  const fields = { data: Buffer.from('old'), acl: null, owner: 0n, parentCversion: -1, zxid: toZxid(1n), time: 0 };
  const nodes = Array.from({ length: 40 }, (_, i) => tree.create({ ...fields, path: `/${i}` }) as Znode);
  const image = tree.startImage();
  const memories = new Set<ArrayBufferLike>();
  for (const node of nodes.slice(-10)) {
    image.advance(200);
    const slice = image.take();
    const copy = slice.slice();
    tree.setData(node, Buffer.from('new'), 1, toZxid(2n), 0);
    expect(slice).toEqual(copy);
    memories.add(slice.buffer);
  }
  expect(memories.size).toBe(2);
});
