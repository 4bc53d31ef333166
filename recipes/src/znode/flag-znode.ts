/** A persistent znode that says something by existing: a barrier is closed, an instance is in maintenance. */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { FATE, newFate } from 'zookeeper-client-ts/internal';
import { keepFlag } from '../container/keep-znode.ts';
import { takeTurn } from '../waiting/take-turn.ts';

/**
 * Creates or deletes the znode, unless that is done already. The client's last call wins.
 * @throws RecipeStateError if the servers may delete the znode by themselves
 */
export function setFlag(client: CuratorFramework, path: string, isSet: boolean, signal: AbortSignal): Promise<void> {
  const write = () => (isSet ? create(client, path, signal) : client.delete(path, { quietly: true, signal }));
  return takeTurn(client, path, write, signal);
}

async function create(client: CuratorFramework, path: string, signal: AbortSignal): Promise<void> {
  // On Apache's servers, only data tells a flag from a parent.
  const data = client.defaultData.length === 0 ? 'set' : undefined;
  for (const fate = newFate(); ;) {
    try {
      await client.create(path, { data, containers: true, signal, [FATE]: fate });
      return;
    } catch (error) {
      if (!hasCode(error, 'NODE_EXISTS')) throw error;
    }
    // After a lost reply, a znode that has gone may have been ours, and removed on purpose.
    if ((await keepFlag(client, path, signal)) || fate.wasResent) return;
  }
}
