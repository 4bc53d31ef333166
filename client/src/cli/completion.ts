/** What the tab key offers: names of commands for the first word of a line, and paths for a word that begins with `/` (the original's `JLineZNodeCompleter`). */
import { joinPath, parentOf } from 'zookeeper-protocol-ts';
import { isZooKeeperError } from '../errors.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';

/** What may stand in the place of the end of the line, and that end: what `node:readline` asks of a completer. */
export type Completion = [candidates: string[], end: string];

/** How many candidates are shown. A znode may have a million children. */
const SHOWN_MAX = 100;

/** How long the tab key waits for the servers, ms: somebody goes on typing. */
const PATIENCE_MS = 2000;

/** Offers nothing where the servers can't be asked. Names that only quotes would keep together are left out. */
export async function complete(
  line: string,
  { names, zookeeper }: { names: Iterable<string>; zookeeper: ZooKeeper },
): Promise<Completion> {
  const word = /\S*$/.exec(line)?.[0] ?? '';
  if (word.startsWith('/')) return [shortened(await pathsBeginningWith(word, zookeeper), word), word];
  const isFirst = line.trim() === word;
  return [isFirst ? [...names].filter((name) => name.startsWith(word)).map((name) => `${name} `) : [], word];
}

/** Many paths: what all of them begin with, if that is more than was typed; else the first of them, and how many more there are. */
function shortened(paths: string[], typed: string): string[] {
  const [first = ''] = paths;
  const last = paths.at(-1) ?? '';
  if (paths.length <= SHOWN_MAX) return paths;
  let common = typed.length;
  // Sorted: what the first and the last have in common, all have.
  while (common < first.length && first[common] === last[common]) common++;
  // Never half a character.
  if (/[\ud800-\udbff]/.test(first.charAt(common - 1))) common--;
  if (common > typed.length) return [first.slice(0, common)];
  return [...paths.slice(0, SHOWN_MAX), `… and ${paths.length - SHOWN_MAX} more`];
}

async function pathsBeginningWith(beginning: string, zookeeper: ZooKeeper): Promise<string[]> {
  // Of `/a/b` as of `/a/` it is the children of `/a` that are offered.
  const parent = parentOf(beginning);
  try {
    const { children } = await zookeeper.getChildren(parent, { timeoutMs: PATIENCE_MS });
    const paths = children.map((name) => joinPath(parent, name));
    return paths.filter((path) => path.startsWith(beginning) && !/[\s"']/.test(path)).sort();
  } catch (error) {
    // No such znode, no right to see it, no connection: then there is nothing to offer, and the command itself will say so.
    if (isZooKeeperError(error)) return [];
    throw error;
  }
}
