/**
 * Bounds the memory of the recipes' calls. They wait in queues of their own, where the client's limits don't see them.
 * Clients with one clock share a process, and so a heap.
 */
import { type Clock, ThrottledOpError } from 'zookeeper-client-ts';
import { getOrCreate, mayWait, TOO_MANY_WAIT } from 'zookeeper-client-ts/internal';

/** What a waiting call takes of the heap, beside its data. */
export const RECIPE_CALL_BYTES = 6 * 1024;

const waiting = new WeakMap<Clock, { bytes: number }>();
const newCount = () => ({ bytes: 0 });

/**
 * Counts the bytes until the returned function is called, once.
 * @param mayUseReserve for locks and starts, so that a program that writes too much can still make those
 * @throws ThrottledOpError
 */
export function countWaiting(clock: Clock, path: string, bytes: number, mayUseReserve = false): () => void {
  const count = getOrCreate(waiting, clock, newCount);
  if (!mayWait(count.bytes, mayUseReserve ? 0 : 1))
    throw new ThrottledOpError(`a call at ${path} was refused: ${TOO_MANY_WAIT}`, { path });
  count.bytes += bytes;
  return () => {
    count.bytes -= bytes;
  };
}
