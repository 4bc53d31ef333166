import { ConnectionLossError, type CuratorFramework } from 'zookeeper-client-ts';
import { bookkeeping, ONE_ATTEMPT } from 'zookeeper-client-ts/internal';

/**
 * Deletes the lock of an item, and asks `isOurs` before each attempt. The deletion alone must not be resent: after a
 * lost reply our lock may be gone, and another consumer may have created one of the same name.
 */
export function deleteLock(client: CuratorFramework, path: string, isOurs: () => Promise<boolean>): Promise<void> {
  const keeper = bookkeeping(client);
  return keeper.retry(async () => {
    if (await isOurs()) return await keeper.delete(path, { quietly: true, [ONE_ATTEMPT]: true });
    if (client.state === 'READ_ONLY')
      throw new ConnectionLossError(`a read-only server may not know of ${path}`, { path });
  });
}
