/**
 * The members of a double barrier that share a client share its lists of children. A caller only gets a list that was
 * requested after its call, so the list is as current as one of its own.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { childrenOf } from '../requests/listing.ts';
import { Waiters } from '../waiting/waiters.ts';

interface NextList {
  readonly waiters: Waiters<undefined>;
  children: readonly string[];
}

/** By path, while a request is under way: the list for the callers that arrived after it was sent. */
const nextLists = new WeakMap<CuratorFramework, Map<string, NextList>>();
const newList = (): NextList => ({ waiters: new Waiters(), children: [] });

export async function sharedChildrenOf(
  client: CuratorFramework,
  path: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const lists = nextLists.get(client) ?? new Map<string, NextList>();
  nextLists.set(client, lists);
  const list = lists.get(path) ?? newList();
  const listed = list.waiters.wait(undefined, signal);
  if (!lists.has(path)) void listWhileWanted(client, path, lists.set(path, list));
  await listed;
  return list.children;
}

async function listWhileWanted(client: CuratorFramework, path: string, lists: Map<string, NextList>): Promise<void> {
  for (let list = lists.get(path); list !== undefined && list.waiters.size > 0; list = lists.get(path)) {
    lists.set(path, newList());
    try {
      list.children = await childrenOf(client, path);
      list.waiters.resolve();
    } catch (error) {
      list.waiters.reject(error);
    }
  }
  lists.delete(path);
}
