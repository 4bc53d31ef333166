/**
 * Runs one client's work on one znode in the order of the calls. So of two opposite calls the last one wins, however many
 * requests and retries the first one needs. The order belongs to the znode, because programs may create an object per call.
 */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { getOrCreate, internalsOf, onAbort } from 'zookeeper-client-ts/internal';
import { LinkedSet } from './linked-set.ts';

/** Each member begins a call that waits. */
type WaitingCalls = LinkedSet<() => void>;

/** By connection and server path. A znode has an entry while work is under way. All views of a client share the connection. */
const waitingOf = new WeakMap<object, Map<string, WaitingCalls | undefined>>();

/**
 * Starts `work` at once if no other work is under way.
 * @param signal ends the wait for earlier calls, and nothing of the call stays behind. `work` must heed it too.
 */
export async function runInOrder<Result>(
  client: CuratorFramework,
  path: string,
  work: () => Promise<Result>,
  signal?: AbortSignal,
): Promise<Result> {
  signal?.throwIfAborted();
  const { connection, namespace } = internalsOf(client).watchScope;
  const byPath = getOrCreate(waitingOf, connection, () => new Map<string, WaitingCalls | undefined>());
  const serverPath = namespace.toServer(path);
  if (byPath.has(serverPath)) {
    const waiting = byPath.get(serverPath) ?? new LinkedSet();
    byPath.set(serverPath, waiting);
    await waitIn(waiting, signal);
  } else {
    byPath.set(serverPath, undefined);
  }
  try {
    signal?.throwIfAborted();
    return await work();
  } finally {
    const [beginNext] = byPath.get(serverPath)?.take(1) ?? [];
    if (beginNext === undefined) byPath.delete(serverPath);
    else beginNext();
  }
}

function waitIn(waiting: WaitingCalls, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    const begin = (): void => {
      stopListening?.();
      resolve();
    };
    const giveUp = (): void => {
      waiting.delete(begin);
      reject(signal?.reason);
    };
    const stopListening = signal && onAbort(signal, giveUp);
    waiting.push(begin);
  });
}
