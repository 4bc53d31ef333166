import { normalize } from 'node:path';

/** The last call for each folder that has one under way. */
const lastCalls = new Map<string, Promise<void>>();

/**
 * Makes a call that uses Node's thread pool, after the earlier ones for this folder. So a volume that hangs takes one
 * thread, and leaves the others to the log.
 */
export async function inTurn<T>(folder: string, call: () => Promise<T>): Promise<T> {
  const key = normalize(folder);
  const before = lastCalls.get(key);
  const { promise: ended, resolve: end } = Promise.withResolvers<void>();
  lastCalls.set(key, ended);
  try {
    await before;
    return await call();
  } finally {
    if (lastCalls.get(key) === ended) lastCalls.delete(key);
    end();
  }
}
