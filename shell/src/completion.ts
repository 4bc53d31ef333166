/**
 * What the tab key offers: names of commands for the first word of a line, and paths for a word that begins with `/`
 * (Apache ZooKeeper's `JLineZNodeCompleter`).
 */

import { isZooKeeperError, type ZooKeeper } from 'zookeeper-client-ts';
import { joinPath, parentOf } from 'zookeeper-protocol-ts';
import { printable } from 'zookeeper-protocol-ts/internal';

/** The candidates and the end of the line that they replace, as `node:readline` expects from a completer. */
export type Completion = [candidates: string[], end: string];

/** How many candidates are shown. A znode may have a million children. */
const SHOWN_MAX = 100;

/** How long tab completion waits for the server, ms. It is short because the user keeps typing. */
const PATIENCE_MS = 2000;

/** Offers no paths if the server is unavailable. Omits names that would need quotes or escapes. */
export async function complete(
  line: string,
  { names, zookeeper }: { names: Iterable<string>; zookeeper: ZooKeeper },
): Promise<Completion> {
  const word = /\S*$/.exec(line)?.[0] ?? '';
  if (word.startsWith('/')) return [shortened(await pathsBeginningWith(word, zookeeper), word), word];
  const isFirst = line.trim() === word;
  return [isFirst ? [...names].filter((name) => name.startsWith(word)).map((name) => `${name} `) : [], word];
}

/**
 * Shortens a long list to its common prefix, if that extends the input. Otherwise returns the first paths and a count
 * of the rest.
 */
function shortened(paths: string[], typed: string): string[] {
  const [first = ''] = paths;
  const last = paths.at(-1) ?? '';
  if (paths.length <= SHOWN_MAX) return paths;
  let common = typed.length;
  // The list is sorted, so all paths share the common prefix of the first and the last.
  while (common < first.length && first[common] === last[common]) common++;
  // Never half a character.
  if (/[\ud800-\udbff]/.test(first.charAt(common - 1))) common--;
  if (common > typed.length) return [first.slice(0, common)];
  return [...paths.slice(0, SHOWN_MAX), `… and ${paths.length - SHOWN_MAX} more`];
}

const isTypable = (path: string): boolean => !/[\s"']/.test(path) && printable(path) === path;

async function pathsBeginningWith(beginning: string, zookeeper: ZooKeeper): Promise<string[]> {
  // Both `/a/b` and `/a/` complete to children of `/a`.
  const parent = parentOf(beginning);
  try {
    const { children } = await zookeeper.getChildren(parent, { timeoutMs: PATIENCE_MS });
    const paths = children.map((name) => joinPath(parent, name));
    return paths.filter((path) => path.startsWith(beginning) && isTypable(path)).sort();
  } catch (error) {
    // No such znode, no right to see it, no connection: then there is nothing to offer, and the command itself will say
    // so.
    if (isZooKeeperError(error)) return [];
    throw error;
  }
}
