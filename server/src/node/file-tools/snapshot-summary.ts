import { type SnapshotTree, totalsOf } from './snapshot-tree.ts';
import { ToolError } from './tool-output.ts';

/**
 * Prints the subtree size of each znode with children, in the format of Apache ZooKeeper's `SnapshotRecursiveSummary`.
 * @param depthMax how many levels below the root are shown; 0 for all
 * @throws ToolError if there is no such znode
 */
export function* summaryLines(tree: SnapshotTree, root: string, depthMax: number): Generator<string> {
  if (tree.find(root) === undefined) throw new ToolError(`there is no znode ${root} in the snapshot`);
  const levelsAbove = levelsOf(root);
  for (const [path, { descendants, bytes }] of totalsOf(tree, root)) {
    const level = levelsOf(path) - levelsAbove;
    if (descendants === 0 || (depthMax > 0 && level > depthMax)) continue;
    const indent = '--'.repeat(level);
    yield `${indent} ${path}`;
    yield `${indent}   children: ${descendants}`;
    yield `${indent}   data: ${bytes}`;
  }
  yield '';
}

const levelsOf = (path: string): number => (path === '/' ? 0 : path.split('/').length - 1);
