/** Lists of a queue's znodes. A queue that has accepted an item must deliver it, so no list is too long. */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';

/** Options of `getChildren` that accept the longest reply that the protocol can frame. */
export const ANY_LENGTH = { replyBytesMax: 2 ** 31 - 1 } as const;

/** The children of a znode; none if it does not exist. */
export async function namesIn(client: CuratorFramework, path: string, signal?: AbortSignal): Promise<string[]> {
  try {
    return await client.getChildren(path, { ...ANY_LENGTH, signal });
  } catch (error) {
    if (hasCode(error, 'NO_NODE')) return [];
    throw error;
  }
}
