/**
 * A running consumer creates the folders of its queue again when the server has deleted them as empty containers. Java's
 * queues make sure of them only at their start. After that, a put or a lock fails in silence.
 *
 * The server keeps a container that has had no child. So the queue's folder outlasts the consumer, and Java's puts
 * wait there for the next one. The folder of the locks is left to the next sweep if the consumer ends before its client,
 * as those of short-lived queues do.
 */
import { type CuratorFramework, joinPath } from 'zookeeper-client-ts';
import { OneShotWatches } from '../../waiting/one-shot-watches.ts';
import { pauseWhileOpen } from '../../waiting/pause.ts';
import { type Next, RecipeLoop, SLEEP } from '../../waiting/recipe-loop.ts';

/** A consumer that ends sooner pays no requests. */
const FIRST_LOOK_MS = 1_000;

export interface QueueFolders {
  readonly path: string;
  readonly lockPath: string | undefined;
}

/** Returns a function that stops it. That never rejects. */
export function keepFolders(client: CuratorFramework, { path, lockPath }: QueueFolders): () => Promise<void> {
  const closing = new AbortController();
  const { signal } = closing;
  const keepLocks = async (folder: string): Promise<void> => {
    if ((await keep(client, folder, signal)) && client.connected) leaveToSweep(client, folder);
  };
  const keeping = pauseWhileOpen(client, FIRST_LOOK_MS, signal).then(async () => {
    if (!signal.aborted) await Promise.all([keep(client, path, signal), lockPath !== undefined && keepLocks(lockPath)]);
  });
  return () => {
    closing.abort();
    return keeping;
  };
}

/** Ends when the signal fires, the client closes, or the servers refuse. Resolves to whether it has restored the folder. */
async function keep(client: CuratorFramework, folder: string, signal: AbortSignal): Promise<boolean> {
  const loop = new RecipeLoop(client, folder);
  const watches = new OneShotWatches(client, loop.wake);
  let hasRestored = false;
  const step = async (): Promise<Next<never>> => {
    if (watches.has(folder)) return SLEEP;
    const stat = await watches.read(folder, (watcher) => client.checkExists(folder, { watcher, signal }));
    if (stat !== undefined) return SLEEP;
    // So that the next step tries again after an outage.
    watches.doubt(folder);
    hasRestored = true;
    await client.createContainers(folder, { signal });
    return SLEEP;
  };
  // A refusal concerns the program only when a take needs the folder, and that reports its own error.
  await loop.run(step, { signal }).catch(() => undefined);
  watches.removeAll();
  return hasRestored;
}

function leaveToSweep(client: CuratorFramework, folder: string): void {
  const child = joinPath(folder, 'closed');
  // At worst, an empty znode stays.
  client.transaction([client.op.create(child, { data: '' }), client.op.delete(child)]).catch(() => undefined);
}
