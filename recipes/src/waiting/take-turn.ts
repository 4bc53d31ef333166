/**
 * Runs one client's work on one znode in the order of the calls. So of two opposite calls the last one wins, however many
 * requests and retries the first one needs. Turns belong to the znode, because programs may create an object per call.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { unlessAborted } from 'zookeeper-client-ts/internal';

/**
 * The end of the last queued turn, by connection and server path. All views of a client share the connection. These
 * promises never reject.
 */
const lastTurns = new WeakMap<object, Map<string, Promise<void>>>();

/**
 * Starts `work` at once if no other work is under way.
 * @param signal ends the wait for the turn. `work` must heed it too.
 */
export async function takeTurn<Result>(
  client: CuratorFramework,
  path: string,
  work: () => Promise<Result>,
  signal?: AbortSignal,
): Promise<Result> {
  signal?.throwIfAborted();
  const { connection, namespace } = client.watchScope;
  const turns = lastTurns.get(connection) ?? new Map<string, Promise<void>>();
  lastTurns.set(connection, turns);
  const serverPath = namespace.toServer(path);
  const before = turns.get(serverPath);
  let handOver: (() => void) | undefined;
  const own = new Promise<void>((resolve) => {
    handOver = resolve;
  });
  // A caller that gives up waiting must not let the next one overtake the work in progress.
  const over = Promise.all([before, own]).then(() => {
    if (turns.get(serverPath) === over) turns.delete(serverPath);
  });
  turns.set(serverPath, over);
  try {
    if (before !== undefined) await (signal === undefined ? before : unlessAborted(before, signal));
    signal?.throwIfAborted();
    return await work();
  } finally {
    handOver?.();
  }
}
