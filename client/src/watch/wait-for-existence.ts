/**
 * Waits until a znode exists, or is gone. It is a watch subscription that ends at the first state that fits, so it
 * outlasts connections and sessions.
 *
 * Invariant: however the wait ends, it leaves no watch, timer or listener.
 */

import type { Stat } from 'zookeeper-protocol-ts';
import { checkOptions } from '../checks/option-checks.ts';
import type { WatchScope } from '../connection/watch-scope.ts';
import { ClientClosedError, OperationTimeoutError } from '../errors/errors.ts';
import { onAbort } from '../events/on-abort.ts';
import { OPERATION_OPTIONS, type OperationOptions } from '../operations/operation-options.ts';
import { startLimit } from '../session/ports.ts';
import { checkMs, checkSignal } from '../zookeeper/arguments.ts';
import { toWatchedPath, WatchSubscription } from './watch-stream.ts';
import { existenceAspect, ZnodeView } from './znode-view.ts';

/** Resolves to the znode's `Stat` if it shall exist, and otherwise to undefined. */
export async function waitForExistence(
  scope: WatchScope,
  path: string,
  shallExist: boolean,
  options: OperationOptions = {},
): Promise<Stat | undefined> {
  const call = `waitUntil${shallExist ? 'Exists' : 'Gone'}(path, options)`;
  checkOptions(call, options, OPERATION_OPTIONS);
  const { signal, timeoutMs } = options;
  if (timeoutMs !== undefined) checkMs(timeoutMs, 'timeoutMs');
  checkSignal(signal)?.throwIfAborted();
  const { promise, resolve, reject } = Promise.withResolvers<Stat | undefined>();
  const subscription = new WatchSubscription(scope, new ZnodeView(toWatchedPath(scope, path), existenceAspect), {
    onUpdate() {
      const change = subscription.take();
      if (change?.exists === shallExist) resolve(change.stat);
    },
    onEnd: () => reject(new ClientClosedError('the client is closed')),
    onFailure: reject,
  });
  const timer =
    timeoutMs === undefined
      ? undefined
      : startLimit(scope.connection.clock, timeoutMs, () =>
          reject(new OperationTimeoutError(`${call} at ${path} did not finish within ${timeoutMs} ms`, { path })),
        );
  const stopListening = signal && onAbort(signal, () => reject(signal.reason));
  return await promise.finally(() => {
    timer?.cancel();
    stopListening?.();
    // Never rejects. In an outage it takes long, so the caller does not wait for it.
    void subscription.close();
  });
}
