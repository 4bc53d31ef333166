import type { CuratorFramework } from 'zookeeper-client-ts';
import { bookkeeping, isSessionOver, isTransient, ONE_ATTEMPT, REPEATABLE } from 'zookeeper-client-ts/internal';

/** The caller does not wait through an outage: the client finishes the deletion in the background. */
const NOW_OR_LATER = { guaranteed: true, quietly: true, [ONE_ATTEMPT]: true, ...REPEATABLE };

/**
 * Deletes an ephemeral znode whose name only we use. While disconnected, resolves at once and deletes it after the
 * reconnect. It waits for a silent server no longer than the client's `operationTimeoutMs`. Rejects only with server
 * errors.
 */
export async function deleteNowOrLater(client: CuratorFramework, path: string): Promise<void> {
  // A closed client has closed its session, and the server has deleted its ephemerals with it.
  if (client.lifecycle === 'STOPPED') return;
  try {
    const { operationTimeoutMs: timeoutMs } = client;
    await bookkeeping(client).delete(path, timeoutMs === undefined ? NOW_OR_LATER : { ...NOW_OR_LATER, timeoutMs });
  } catch (error) {
    if (!isTransient(error) && !isSessionOver(error)) throw error;
  }
}
