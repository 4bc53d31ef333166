/** Limits on how long a recipe waits for its cleanup when the servers do not respond. */

import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { internalsOf, onAbort } from 'zookeeper-client-ts/internal';
import { canWrite } from './outage.ts';

/** Resolves when `work` is done or the client can't write; the work then continues. `work` must not reject. */
export function doneUnlessOffline(client: CuratorFramework, work: Promise<void> = Promise.resolve()): Promise<void> {
  return new Promise((resolve) => {
    const look = () => {
      if (!canWrite(client)) resolve();
    };
    const unsubscribe = client.on('state', look);
    look();
    void work.then(() => {
      unsubscribe();
      resolve();
    });
  });
}

const CLEAN_UP_WAIT_MS = 750;

/**
 * For a call that has failed: waits for its clean-up, which never rejects. If the server is silent, the clean-up goes
 * on in the background.
 */
export function doneUnlessSlow({ clock }: CuratorFramework, cleanUp: Promise<void>): Promise<void> {
  return new Promise((resolve) => {
    const timer = clock.after(CLEAN_UP_WAIT_MS, resolve);
    void cleanUp.then(() => {
      timer.cancel();
      resolve();
    });
  });
}

interface Limit {
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Node's timers can't wait longer. */
const TIMER_MS_MAX = 0x7fff_ffff;

/**
 * For a call whose work is done: settles as its clean-up does, or resolves once its limit, or the client's, has passed
 * anew. The clean-up then goes on in the background. A healthy server always gets its moment, even from a limit of 0.
 */
export function doneWithinLimit(
  client: CuratorFramework,
  { timeoutMs: ownMs = Infinity, signal }: Limit,
  cleanUp: Promise<void>,
): Promise<void> {
  const timeoutMs = Math.min(ownMs, internalsOf(client).operationTimeoutMs ?? ownMs);
  if (timeoutMs > TIMER_MS_MAX && signal === undefined) return cleanUp;
  return new Promise((resolve, reject) => {
    let onFailure = reject;
    const stops: (() => void)[] = [];
    const stopWaiting = (): void => {
      for (const stop of stops.splice(0)) stop();
    };
    const giveUpAfter = (ms: number): void => {
      const timer = client.clock.after(Math.max(ms, CLEAN_UP_WAIT_MS), () => {
        stopWaiting();
        onFailure = (error) => internalsOf(client).reportError(error);
        resolve();
      });
      stops.push(() => timer.cancel());
    };
    if (timeoutMs <= TIMER_MS_MAX) giveUpAfter(timeoutMs);
    if (signal?.aborted) giveUpAfter(0);
    else if (signal !== undefined) stops.push(onAbort(signal, () => giveUpAfter(0)));
    cleanUp.finally(stopWaiting).then(resolve, (error: unknown) => onFailure(error));
  });
}

/**
 * For a loop that begins now: returns whether an error only says that the client has been closed since, which ends the loop
 * normally. A loop that begins on a closed client fails, so that a program which begins again can't spin. So does one whose
 * client ends with the session of a `withSession`.
 */
export function toCloseTest(client: CuratorFramework): (error: unknown) => boolean {
  const wasOpen = client.lifecycle !== 'STOPPED';
  return (error) =>
    wasOpen && hasCode(error, 'CLIENT_CLOSED') && internalsOf(client).watchScope.connection.lifecycle === 'STOPPED';
}
