/** Waits that a signal cuts short, and that nothing else ends. */
import type { Clock } from 'zookeeper-client-ts';
import { onAbort } from 'zookeeper-client-ts/internal';

/** Resolves after `timeoutMs`, or as soon as `signal` fires. */
export function pause(clock: Clock, timeoutMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const end = (): void => {
      timer.cancel();
      stopListening?.();
      resolve();
    };
    const timer = clock.after(timeoutMs, end);
    const stopListening = signal && onAbort(signal, end);
  });
}

/** Settles as `promise` does, unless the signal fires first. */
export function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const stop = onAbort(signal, () => reject(signal.reason));
    promise.then(resolve, reject).finally(stop);
  });
}
