/** The callbacks of each signal. An entry is removed with its last callback. */
const waiting = new WeakMap<AbortSignal, { readonly callbacks: Set<{ run(): void }>; readonly listener: () => void }>();

/**
 * Calls `run` once when the signal aborts, unless it has already aborted. Returns a function that cancels this. All
 * callbacks of a signal share one listener, because Node warns of a leak at the eleventh and many calls may share a
 * signal.
 */
export function onAbort(signal: AbortSignal, run: () => void): () => void {
  const callback = { run };
  let waiters = waiting.get(signal);
  if (waiters === undefined) {
    const callbacks = new Set([callback]);
    const listener = (): void => {
      waiting.delete(signal);
      for (const each of [...callbacks]) if (callbacks.delete(each)) each.run();
    };
    waiters = { callbacks, listener };
    waiting.set(signal, waiters);
    signal.addEventListener('abort', listener, { once: true });
  } else {
    waiters.callbacks.add(callback);
  }
  const { callbacks, listener } = waiters;
  return () => {
    if (!callbacks.delete(callback) || callbacks.size > 0 || waiting.get(signal)?.callbacks !== callbacks) return;
    waiting.delete(signal);
    signal.removeEventListener('abort', listener);
  };
}
