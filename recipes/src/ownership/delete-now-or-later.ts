import { ConnectionLossError, type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { onAbort } from 'zookeeper-client-ts/internal';
import { canWrite, isOutage } from '../waiting/outage.ts';

/** A client's deletions share one signal until it fires, because signals are expensive to create. */
const outages = new WeakMap<CuratorFramework, AbortController>();

function nextOutageOf(client: CuratorFramework): AbortController {
  const known = outages.get(client);
  if (known !== undefined) return known;
  const outage = new AbortController();
  outages.set(client, outage);
  onAbort(outage.signal, () => outages.delete(client));
  return outage;
}

/**
 * Deletes a znode whose name only we use. While disconnected, resolves at once and deletes it after the reconnect.
 * Rejects only with server errors.
 */
export async function deleteNowOrLater(client: CuratorFramework, path: string): Promise<void> {
  // A closed client has closed its session, and the server has deleted its ephemerals with it.
  if (client.lifecycle === 'STOPPED') return;
  // Do not make the caller wait through an outage: the client finishes the deletion in the background.
  const offline = nextOutageOf(client);
  const onState = () => {
    if (!canWrite(client)) offline.abort(new ConnectionLossError('not connected: the znode is deleted later'));
  };
  const unsubscribe = client.on('state', onState);
  onState();
  try {
    await client.delete(path, { guaranteed: true, quietly: true, signal: offline.signal });
  } catch (error) {
    if (!isOutage(error) && !hasCode(error, 'CLIENT_CLOSED')) throw error;
  } finally {
    unsubscribe();
  }
}
