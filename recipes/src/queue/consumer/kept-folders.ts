/**
 * A running consumer creates the folders of its queue again when the server has deleted them as empty containers. Java's
 * queues make sure of them only at their start. After that, a put or a lock fails in silence.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { OneShotWatches } from '../../waiting/one-shot-watches.ts';
import { pauseWhileOpen } from '../../waiting/pause.ts';
import { type Next, RecipeLoop, SLEEP } from '../../waiting/recipe-loop.ts';

/** A loop that only takes one message pays nothing. */
const FIRST_LOOK_MS = 200;

export interface QueueFolders {
  readonly path: string;
  /** It is kept once it has been seen, because the first lock creates it. */
  readonly lockPath: string | undefined;
}

/** Returns a function that stops it. That never rejects. */
export function keepFolders(client: CuratorFramework, { path, lockPath }: QueueFolders): () => Promise<void> {
  const closing = new AbortController();
  const { signal } = closing;
  const keeping = pauseWhileOpen(client, FIRST_LOOK_MS, signal).then(async () => {
    if (signal.aborted) return;
    // After a refusal, this is left to the takes, which report their errors.
    await Promise.allSettled([
      keep(client, path, { isInUse: true, signal }),
      lockPath !== undefined && keep(client, lockPath, { isInUse: false, signal }),
    ]);
  });
  return () => {
    closing.abort();
    return keeping;
  };
}

/** Rejects when the signal fires, the client closes, or the servers refuse. */
async function keep(
  client: CuratorFramework,
  folder: string,
  { isInUse, signal }: { isInUse: boolean; readonly signal: AbortSignal },
): Promise<void> {
  const loop = new RecipeLoop(client, folder);
  const watches = new OneShotWatches(client, loop.wake);
  const step = async (): Promise<Next<never>> => {
    if (watches.has(folder)) return SLEEP;
    const stat = await watches.read(folder, (watcher) => client.checkExists(folder, { watcher, signal }));
    isInUse ||= stat !== undefined;
    if (stat !== undefined || !isInUse) return SLEEP;
    // So that the next step tries again after an outage.
    watches.doubt(folder);
    await client.createContainers(folder, { signal });
    return SLEEP;
  };
  try {
    await loop.run(step, { signal });
  } finally {
    watches.removeAll();
  }
}
