/** The current value of a model, for code that can't wait for it. */

import { ClientClosedError, type CuratorFramework } from 'zookeeper-client-ts';
import { inBackground, internalsOf, unlessAborted } from 'zookeeper-client-ts/internal';

/** What `live` resolves to. It follows its znode until it is closed, or its client is. */
export interface Live<T> extends Disposable {
  /** The latest good value. Reading it costs no request, and also works in an outage. */
  readonly value: T;
  /** Stops following the znode. The value stays. */
  close(): void;
}

/** Resolves with the first of the values. @param signal ends only the wait for that */
export async function follow<T>(
  client: CuratorFramework,
  path: string,
  values: AsyncIterable<T>,
  signal: AbortSignal,
): Promise<Live<T>> {
  const iterator = values[Symbol.asyncIterator]();
  // Nobody needs to wait until the watch is removed. That never rejects.
  const close = (): void => void iterator.return?.();
  const first = await unlessAborted(iterator.next(), signal).catch((error: unknown) => {
    close();
    throw error;
  });
  if (first.done) throw new ClientClosedError(`the client was closed before it had read ${path}`, { path });
  const live = { value: first.value, close, [Symbol.dispose]: close };
  inBackground(async () => {
    for (let next = await iterator.next(); !next.done; next = await iterator.next()) live.value = next.value;
  }).catch((error: unknown) => internalsOf(client).reportError(error, { recipe: 'model', path }));
  return live;
}
