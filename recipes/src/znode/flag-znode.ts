/** A persistent znode that says something by existing: a barrier is closed, an instance is in maintenance. */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { takeTurn } from '../waiting/take-turn.ts';

/** Creates or deletes the znode, unless that is done already. The client's last call wins. */
export function setFlag(client: CuratorFramework, path: string, isSet: boolean, signal: AbortSignal): Promise<void> {
  const write = async (): Promise<void> => {
    try {
      if (isSet) await client.create(path, { containers: true, idempotent: true, signal });
      else await client.delete(path, { quietly: true, signal });
    } catch (error) {
      if (!hasCode(error, 'NODE_EXISTS')) throw error;
    }
  };
  return takeTurn(client, path, write, signal);
}
