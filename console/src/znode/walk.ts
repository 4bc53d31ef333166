import { joinPath } from 'zookeeper-client-ts';

const BATCH = 100;

/** Visits a subtree, parents first, a batch at a time. `visit` returns the names of the children. */
export async function walk(
  root: string,
  visit: (path: string) => Promise<readonly string[]>,
  { signal, afterBatch }: { signal: AbortSignal; afterBatch?: (size: number) => Promise<void> },
): Promise<void> {
  const pending = [root];
  while (pending.length > 0) {
    signal.throwIfAborted();
    const batch = pending.splice(-BATCH).reverse();
    await Promise.all(
      batch.map(async (path) => {
        for (const name of (await visit(path)).toReversed()) pending.push(joinPath(path, name));
      }),
    );
    await afterBatch?.(batch.length);
  }
}

/** Starts the calls in order. One session's requests are executed in that order. Stops after a batch with a failure. */
export async function inBatches<T>(items: readonly T[], call: (item: T) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < items.length; from += BATCH) {
    const results = await Promise.allSettled(items.slice(from, from + BATCH).map(call));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }
}
