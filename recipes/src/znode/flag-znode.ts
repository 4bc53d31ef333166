/** A persistent znode that says something by existing: a barrier is closed, an instance is in maintenance. */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { keepFlag } from '../container/keep-znode.ts';
import { runInOrder } from '../waiting/run-in-order.ts';

/**
 * Creates or deletes the znode, unless that is done already. The client's last call wins.
 * @throws RecipeStateError if the servers may delete the znode by themselves
 */
export function setFlag(client: CuratorFramework, path: string, isSet: boolean, signal: AbortSignal): Promise<void> {
  const write = () => (isSet ? create(client, path, signal) : client.delete(path, { quietly: true, signal }));
  return runInOrder(client, path, write, signal);
}

async function create(client: CuratorFramework, path: string, signal: AbortSignal): Promise<void> {
  // On Apache's servers, only data tells a flag from a parent.
  const data = client.defaultData.length === 0 ? 'set' : undefined;
  for (;;) {
    try {
      await client.create(path, { data, containers: true, signal });
      return;
    } catch (error) {
      // After a lost reply, it doesn't matter who has made the znode. But one that has gone may have been removed on purpose.
      const isUnknown = hasCode(error, 'CONNECTION_LOSS') && client.connected;
      if (!isUnknown && !hasCode(error, 'NODE_EXISTS')) throw error;
      if (await keepFlag(client, path, signal)) return;
      if (isUnknown) throw error;
    }
  }
}
