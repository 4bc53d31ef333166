/**
 * The wait loop of both barriers: sleep until an event arrives, then read the znodes again.
 *
 * What must always hold:
 * - A wake-up never opens the barrier: watch and connection events only cause another read (CURATOR-233, 536, #1290).
 * - The loop sends no reads while the client is disconnected or its server has no quorum. It waits for the outage to
 *   end.
 * - When the wait is over, however it ends, no timer, listener or watch is left.
 */
import {
  ClientClosedError,
  type CuratorFramework,
  EventType,
  hasCode,
  isRetryable,
  type WatchedEvent,
  type Watcher,
} from 'zookeeper-client-ts';
import { onAbort } from 'zookeeper-client-ts/internal';
import { type AcquireOptions, AcquireTimeoutError, checkAcquireOptions, withinTime } from '../acquire-timeout.ts';
import { isOutage } from '../waiting/outage.ts';
import { WakeUp } from '../waiting/wake-up.ts';

/** The context of one check of the barrier. */
export interface BarrierLook {
  readonly signal: AbortSignal;
  /** Records that the read of `path` sets a watch, and returns the watcher for it. */
  readonly watcherFor: (path: string) => Watcher;
}

/** The result of a check. `again` means that the result is already outdated. */
export type Seen = 'pass' | 'wait' | 'again';

interface BarrierWait {
  readonly client: CuratorFramework;
  /** The barrier's path, for error messages. */
  readonly path: string;
  /** Receives cleanup errors. */
  readonly report: (error: unknown) => void;
}

/**
 * Resolves when `look` returns `pass`. With `timeoutMs` 0 it checks until it has a result, and does not wait for a
 * change.
 * @throws AcquireTimeoutError, `signal.reason`, ClientClosedError, and non-retryable errors of `look`
 */
export function waitAtBarrier(
  { client, path, report }: BarrierWait,
  options: AcquireOptions,
  look: (attempt: BarrierLook) => Promise<Seen>,
): Promise<void> {
  checkAcquireOptions('wait', options);
  const { timeoutMs, signal } = options;
  const mayWait = timeoutMs !== 0;
  // Passing a barrier acquires nothing, so there is nothing to undo.
  const limit = { client, path, signal, timeoutMs, undo: () => undefined };
  return withinTime(limit, async (signal) => {
    const wakeUp = new WakeUp(client.clock);
    const watched = new Set<string>();
    const onEvent = (event: WatchedEvent): void => {
      // A connection event does not use up a watch.
      if (event.type !== EventType.None) watched.delete(event.path);
      wakeUp.call();
    };
    const watcherFor = (at: string): Watcher => {
      // Record the watch before the request: its event may arrive before the reply.
      watched.add(at);
      return onEvent;
    };
    const stop = [client.on('state', wakeUp.call), client.on('lifecycle', wakeUp.call), onAbort(signal, wakeUp.call)];
    try {
      for (;;) {
        wakeUp.clear();
        signal.throwIfAborted();
        const seen = isOnline(client, path) ? await lookOnce() : 'wait';
        if (seen === 'pass') return;
        if (seen === 'again') continue;
        if (!mayWait) throw new AcquireTimeoutError(path, 0);
        await wakeUp.sleep(seen === 'wait' ? {} : { timeoutMs: PAUSE_MS });
      }
    } finally {
      for (const each of stop) each();
      for (const at of watched) {
        client.removeWatches(at, { watcher: onEvent, quietly: true }).catch((error: unknown) => {
          // The server drops the watch when the connection or the session ends.
          if (!isRetryable(error) && !hasCode(error, 'CLIENT_CLOSED')) report(error);
        });
      }
    }

    async function lookOnce(): Promise<Seen | 'failed'> {
      try {
        const seen = await look({ signal, watcherFor });
        // A retry may have reached a read-only server, whose tree can be of any age.
        return client.state === 'READ_ONLY' ? 'wait' : seen;
      } catch (error) {
        signal.throwIfAborted();
        if (isOutage(error)) return 'failed';
        throw error;
      }
    }
  });
}

function isOnline({ lifecycle, connected, state }: CuratorFramework, path: string): boolean {
  if (lifecycle === 'STOPPED') throw new ClientClosedError(`the client was closed while waiting at ${path}`, { path });
  return connected && state !== 'READ_ONLY';
}

/** The pause before a retry when no event is certain to arrive, in ms. */
const PAUSE_MS = 1_000;
