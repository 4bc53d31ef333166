import { joinPath, parentOf } from 'zookeeper-protocol-ts';
import type { Snapshot } from '../../storage/snapshot-reader.ts';
import type { Znode } from '../../tree/znode.ts';

/** Walks and measures the tree of a snapshot for the file tools. */
export type SnapshotTree = Snapshot['tree'];

/** Depth first, names in order. */
export function* walk(tree: SnapshotTree, root = '/'): Generator<readonly [node: Znode, path: string]> {
  const paths = [root];
  for (let path = paths.pop(); path !== undefined; path = paths.pop()) {
    const node = tree.find(path);
    if (node === undefined) continue;
    yield [node, path];
    const names = tree.children(node).sort().reverse();
    for (const name of names) paths.push(joinPath(path, name));
  }
}

/** The size of a subtree. */
export interface Totals {
  /** How many znodes are below. */
  descendants: number;
  /** Bytes of data, its own included. */
  bytes: number;
}

/** By path, in the order of {@link walk}. */
export function totalsOf(tree: SnapshotTree, root = '/'): Map<string, Totals> {
  const totals = new Map<string, Totals>();
  for (const [node, path] of walk(tree, root)) {
    totals.set(path, { descendants: 0, bytes: tree.stat(node).dataLength });
  }
  // Go from the leaves up, so that each total is complete before it is added to the parent's.
  for (const [path, own] of [...totals].reverse()) {
    const above = path === root ? undefined : totals.get(parentOf(path));
    if (above === undefined) continue;
    above.descendants += own.descendants + 1;
    above.bytes += own.bytes;
  }
  return totals;
}
