import type { CuratorFramework, Stat } from 'zookeeper-client-ts';
import {
  bookkeeping,
  IS_OURS,
  internalsOf,
  isSessionOver,
  isTransient,
  ONE_ATTEMPT,
  REPEATABLE,
} from 'zookeeper-client-ts/internal';

/** The caller does not wait through an outage: the client finishes the deletion in the background. */
const NOW_OR_LATER = { guaranteed: true, quietly: true, [ONE_ATTEMPT]: true, ...REPEATABLE };

/**
 * Deletes an ephemeral znode of ours. While disconnected, resolves at once and deletes it after the
 * reconnect. It waits for a silent server no longer than the client's `operationTimeoutMs`. Rejects only with server
 * errors.
 * @param isOurs needed if the name may come again: the deletion may be late or resent, and would then hit another's znode
 */
export async function deleteNowOrLater(
  client: CuratorFramework,
  path: string,
  isOurs?: (stat: Stat) => boolean,
): Promise<void> {
  // A closed client has closed its session, and the server has deleted its ephemerals with it.
  if (client.lifecycle === 'STOPPED') return;
  try {
    const { operationTimeoutMs: timeoutMs } = internalsOf(client);
    const isUsual = timeoutMs === undefined && isOurs === undefined;
    await bookkeeping(client).delete(path, isUsual ? NOW_OR_LATER : { ...NOW_OR_LATER, timeoutMs, [IS_OURS]: isOurs });
  } catch (error) {
    if (!isTransient(error) && !isSessionOver(error)) throw error;
  }
}

/** Accepts only that znode, and no later one of its name. */
export const isSameZnode =
  ({ czxid }: Pick<Stat, 'czxid'>) =>
  (stat: Stat): boolean =>
    stat.czxid === czxid;
