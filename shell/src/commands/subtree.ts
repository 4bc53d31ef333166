/**
 * Reads a subtree (Apache ZooKeeper's `ZKUtil.visitSubTreeDFS`, `listSubTreeBFS`). It is not a snapshot, so concurrent
 * changes may or may not appear. The reads are pipelined, whereas Apache ZooKeeper waits for each.
 */

import { hasCode, type Watcher, type ZooKeeper } from 'zookeeper-client-ts';
import { joinPath } from 'zookeeper-protocol-ts';

/** How many reads are under way at once. */
const IN_FLIGHT_MAX = 100;

/** Path → the sorted names of its children. The root comes first, and each znode comes after its parent. */
export type Subtree = ReadonlyMap<string, readonly string[]>;

/**
 * Reads level by level. A znode that is deleted meanwhile appears without children.
 * @throws NoNodeError if there is no znode at the root
 */
export async function readSubtree(zookeeper: ZooKeeper, root: string, watcher?: Watcher): Promise<Subtree> {
  const subtree = new Map<string, readonly string[]>();
  let level = [root];
  while (level.length > 0) {
    const next: string[] = [];
    for (let at = 0; at < level.length; at += IN_FLIGHT_MAX) {
      const paths = level.slice(at, at + IN_FLIGHT_MAX);
      const lists = await Promise.all(paths.map((path) => childrenOf(zookeeper, path, { root, watcher })));
      for (const [index, path] of paths.entries()) {
        const children = lists[index] ?? [];
        subtree.set(path, children);
        for (const name of children) next.push(joinPath(path, name));
      }
    }
    level = next;
  }
  return subtree;
}

async function childrenOf(
  zookeeper: ZooKeeper,
  path: string,
  { root, watcher }: { root: string; watcher: Watcher | undefined },
): Promise<string[]> {
  try {
    const { children } = await zookeeper.getChildren(path, { watcher });
    return children.sort();
  } catch (error) {
    if (hasCode(error, 'NO_NODE') && path !== root) return [];
    throw error;
  }
}

/** The paths in the order in which `ls -R` lists them: all children of a znode, then what is below each of them. */
export function listingOrder(subtree: Subtree): string[] {
  const [root] = subtree.keys();
  if (root === undefined) return [];
  const paths = [root];
  const open = [root];
  for (let path = open.pop(); path !== undefined; path = open.pop()) {
    const children = (subtree.get(path) ?? []).map((name) => joinPath(path ?? '', name));
    for (const child of children) paths.push(child);
    for (const child of children.reverse()) open.push(child);
  }
  return paths;
}
