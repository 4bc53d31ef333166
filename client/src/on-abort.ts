import { ListenerList } from './listener-list.ts';

interface Waiters {
  readonly callbacks: ListenerList;
  readonly listener: () => void;
}

/** The callbacks of each signal. An entry is removed with its last callback. */
const waiting = new WeakMap<AbortSignal, Waiters>();

/**
 * Calls `run` once when the signal aborts, unless it has already aborted. Returns a function that cancels this. All
 * callbacks of a signal share one listener, because Node warns of a leak at the eleventh and many calls may share a
 * signal.
 */
export function onAbort(signal: AbortSignal, run: () => void): () => void {
  const waiters = waiting.get(signal) ?? listenTo(signal);
  const entry = waiters.callbacks.add(run);
  return () => {
    if (!entry.remove() || !waiters.callbacks.isEmpty || waiting.get(signal) !== waiters) return;
    waiting.delete(signal);
    signal.removeEventListener('abort', waiters.listener);
  };
}

function listenTo(signal: AbortSignal): Waiters {
  const callbacks = new ListenerList();
  const listener = (): void => {
    waiting.delete(signal);
    for (const run of callbacks) run();
  };
  const waiters = { callbacks, listener };
  waiting.set(signal, waiters);
  signal.addEventListener('abort', listener, { once: true });
  return waiters;
}

/** A signal whose `reason` has a type. As with every signal, `reason` is undefined until it fires. */
export interface AbortSignalWith<Reason> extends AbortSignal {
  readonly reason: Reason;
}
