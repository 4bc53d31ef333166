/**
 * A consumer creates a path of its queue at its start, and whenever the server has swept it. Stored paths may be
 * containers, and no stat shows that. Java's queues make sure of their paths only at their start. After that, a put or a
 * lock fails in silence.
 *
 * `destroy` writes to a path as it deletes it, so a watch reports a change of data. Such a path stays away until its next use.
 */
import { type CuratorFramework, EventType } from 'zookeeper-client-ts';
import { isOutage } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../../lifecycle/recipe-state.ts';
import { OneShotWatches } from '../../waiting/one-shot-watches.ts';
import { type Next, RecipeLoop, SLEEP, sleepFor } from '../../waiting/recipe-loop.ts';
import { createQueuePath, refuseJobFolder } from '../../work/queue-paths.ts';

/** Between two creations. A recursive delete repeats until the tree stays empty, and must be able to end. */
const PAUSE_MS = 500;

interface RestoreOptions {
  readonly keepPaths: boolean | undefined;
  readonly signal: AbortSignal;
  /** Receives the error if the path is missing at the start and can't be created, or is a folder of a job queue. */
  readonly onRefused?: ((error: unknown) => void) | undefined;
}

/** Runs until the signal fires, or the client closes. Never rejects. */
export async function restorePath(client: CuratorFramework, path: string, options: RestoreOptions): Promise<void> {
  const { keepPaths, signal } = options;
  let { onRefused } = options;
  let isDestroyed = false;
  let createAt = Number.NEGATIVE_INFINITY;
  let isMissing = false;
  const loop = new RecipeLoop(client, path);
  const watches = new OneShotWatches(client, ({ type }) => {
    isDestroyed = type === EventType.NodeDataChanged;
    loop.wake();
  });
  const step = async (): Promise<Next<never>> => {
    if (!watches.has(path)) {
      isMissing = !(await watches.read(path, (watcher) => client.checkExists(path, { watcher, signal })));
      if (!isMissing && onRefused !== undefined)
        await refuseJobFolder(client, path, signal).catch((error: unknown) => {
          if (!(error instanceof RecipeStateError)) throw error;
          onRefused?.(error);
        });
      if (!isMissing) onRefused = undefined;
      // An event has overtaken the reply, and causes another step.
      if (!watches.has(path)) return SLEEP;
      isDestroyed &&= isMissing;
    }
    if (!isMissing || isDestroyed) return SLEEP;
    if (client.clock.now() < createAt) return sleepFor(Math.ceil(createAt - client.clock.now()));
    createAt = client.clock.now() + PAUSE_MS;
    await createQueuePath(client, path, keepPaths, signal).catch((error: unknown) => {
      if (isOutage(error) || signal.aborted || client.lifecycle === 'STOPPED') throw error;
      // Another client may have the right to create it.
      onRefused?.(error);
    });
    onRefused = undefined;
    return SLEEP;
  };
  // A consumer that may not read the path gets its error from the request that needs it.
  await loop.run(step, { signal }).catch(() => undefined);
  watches.removeAll();
}
