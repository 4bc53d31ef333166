/** The one way to list children. A recipe must see every znode that the servers have accepted, so no list is too long. */
import { type CuratorFramework, hasCode, type ReadOptions, type Stat, type ZnodeChildren } from 'zookeeper-client-ts';

/** Options of `getChildren` that accept the longest reply that the protocol can frame. */
export const ANY_LENGTH = { replyBytesMax: 2 ** 31 - 1 } as const;

const WITH_STAT = { ...ANY_LENGTH, storingStat: true } as const;

export interface Children {
  readonly children: readonly string[];
  /** Of their parent; undefined if that does not exist. */
  readonly stat: Stat | undefined;
}

export const NO_CHILDREN: Children = { children: [], stat: undefined };

/** The children of a znode, and its stat. Rejects with `NoNodeError`, and sets no watch, if it does not exist. */
export const listExisting = (client: CuratorFramework, path: string, options?: ReadOptions): Promise<ZnodeChildren> =>
  // V8 has no fast path for an object literal that adds properties after a spread.
  client.getChildren(path, Object.assign({}, options, WITH_STAT));

/** Like {@link listExisting}, but a missing znode has no children. */
export async function listWithStat(client: CuratorFramework, path: string, options?: ReadOptions): Promise<Children> {
  try {
    return await listExisting(client, path, options);
  } catch (error) {
    if (hasCode(error, 'NO_NODE')) return NO_CHILDREN;
    throw error;
  }
}

/** Names of the children; none if the path doesn't exist. */
export async function childrenOf(client: CuratorFramework, path: string, options: ReadOptions = {}): Promise<string[]> {
  try {
    return (await listExisting(client, path, options)).children;
  } catch (error) {
    if (hasCode(error, 'NO_NODE')) return [];
    throw error;
  }
}
