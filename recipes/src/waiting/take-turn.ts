/**
 * Runs one client's work on one znode in the order of the calls. So of two opposite calls the last one wins, however many
 * requests and retries the first one needs. Turns belong to the znode, because programs may create an object per call.
 */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { getOrCreate, internalsOf, onAbort } from 'zookeeper-client-ts/internal';
import { LinkedSet } from './linked-set.ts';

/** Each member begins the turn of a call that waits. */
type WaitingCalls = LinkedSet<() => void>;

/** By connection and server path. A znode has an entry while work is under way. All views of a client share the connection. */
const linesOf = new WeakMap<object, Map<string, WaitingCalls | undefined>>();

/**
 * Starts `work` at once if no other work is under way.
 * @param signal ends the wait for the turn, and nothing of the call stays in the line. `work` must heed it too.
 */
export async function takeTurn<Result>(
  client: CuratorFramework,
  path: string,
  work: () => Promise<Result>,
  signal?: AbortSignal,
): Promise<Result> {
  signal?.throwIfAborted();
  const { connection, namespace } = internalsOf(client).watchScope;
  const lines = getOrCreate(linesOf, connection, () => new Map<string, WaitingCalls | undefined>());
  const serverPath = namespace.toServer(path);
  if (lines.has(serverPath)) {
    const line = lines.get(serverPath) ?? new LinkedSet();
    lines.set(serverPath, line);
    await waitIn(line, signal);
  } else {
    lines.set(serverPath, undefined);
  }
  try {
    signal?.throwIfAborted();
    return await work();
  } finally {
    const [beginNext] = lines.get(serverPath)?.take(1) ?? [];
    if (beginNext === undefined) lines.delete(serverPath);
    else beginNext();
  }
}

function waitIn(line: WaitingCalls, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    const begin = (): void => {
      stopListening?.();
      resolve();
    };
    const giveUp = (): void => {
      line.delete(begin);
      reject(signal?.reason);
    };
    const stopListening = signal && onAbort(signal, giveUp);
    line.push(begin);
  });
}
