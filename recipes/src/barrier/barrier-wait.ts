/**
 * The wait of both barriers: sleep until an event arrives, then read the znodes again.
 *
 * What must always hold:
 * - A wake-up never opens the barrier: watch and connection events only cause another read (CURATOR-233, 536, #1290).
 * - When the wait is over, however it ends, no watch is left.
 */
import { type CuratorFramework, hasCode, type Zxid } from 'zookeeper-client-ts';
import { AcquireTimeoutError } from '../call/acquire-timeout.ts';
import { OneShotWatches } from '../waiting/one-shot-watches.ts';
import { type Next, RecipeLoop, SLEEP } from '../waiting/recipe-loop.ts';

/** The context of one check of the barrier. */
export interface BarrierLook {
  readonly signal: AbortSignal;
  readonly watches: OneShotWatches;
}

export interface BarrierWait {
  readonly client: CuratorFramework;
  /** The barrier's path, for error messages. */
  readonly path: string;
  /** Stands for the caller's signal and time limit. */
  readonly signal: AbortSignal;
  /** With 0 it checks until it has a result, and does not wait for a change. */
  readonly timeoutMs: number | undefined;
}

/**
 * Repeats `look` until it is done.
 * @throws AcquireTimeoutError, `signal.reason`, ClientClosedError, and the errors of `look` that are no outage
 */
export async function waitAtBarrier<T>(
  { client, path, signal, timeoutMs }: BarrierWait,
  look: (attempt: BarrierLook) => Promise<Next<T>>,
): Promise<T> {
  const loop = new RecipeLoop(client, path);
  const watches = new OneShotWatches(client, loop.wake);
  const step = async (): Promise<Next<T>> => {
    const next = await look({ signal, watches });
    // A retry may have reached a read-only server, whose tree can be of any age.
    if (client.state === 'READ_ONLY') return SLEEP;
    if (next.kind === 'sleep' && timeoutMs === 0) throw new AcquireTimeoutError(path, 0);
    return next;
  };
  try {
    return await loop.run(step, { signal });
  } finally {
    watches.removeAll();
  }
}

/** Watches a znode for its deletion. Returns its czxid, or undefined if it is gone. */
export async function watchUntilGone(
  client: CuratorFramework,
  path: string,
  { signal, watches }: BarrierLook,
): Promise<Zxid | undefined> {
  try {
    // Unlike exists, getData sets no watch on a missing znode.
    const { stat } = await watches.read(path, (watcher) =>
      client.getData(path, { watcher, signal, decompressed: false }),
    );
    return stat.czxid;
  } catch (error) {
    if (hasCode(error, 'NO_NODE')) return undefined;
    throw error;
  }
}
