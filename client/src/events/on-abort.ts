import { ListenerList } from '../collections/listener-list.ts';

interface Waiters {
  readonly callbacks: ListenerList;
  readonly listener: () => void;
}

/** The callbacks of each signal. It has our listener for as long as it has callbacks. */
const waiting = new WeakMap<AbortSignal, Waiters>();

/**
 * Calls `run` once when the signal aborts, unless it has already aborted. Returns a function that cancels this. All
 * callbacks of a signal share one listener, because Node warns of a leak at the eleventh and many calls may share a
 * signal.
 */
export function onAbort(signal: AbortSignal, run: () => void): () => void {
  const { callbacks, listener } = waiting.get(signal) ?? newWaiters(signal);
  if (callbacks.isEmpty) signal.addEventListener('abort', listener);
  const entry = callbacks.add(run);
  return () => {
    if (entry.remove() && callbacks.isEmpty) signal.removeEventListener('abort', listener);
  };
}

/** Settles as `promise` does, unless the signal fires first. */
export function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const stop = onAbort(signal, () => reject(signal.reason));
    promise.then(resolve, reject).finally(stop);
  });
}

function newWaiters(signal: AbortSignal): Waiters {
  const callbacks = new ListenerList();
  const listener = (): void => {
    waiting.delete(signal);
    signal.removeEventListener('abort', listener);
    for (const run of callbacks) run();
  };
  const waiters = { callbacks, listener };
  waiting.set(signal, waiters);
  return waiters;
}

/** A signal whose `reason` has a type. As with every signal, `reason` is undefined until it fires. */
export interface AbortSignalWith<Reason> extends AbortSignal {
  readonly reason: Reason;
}
