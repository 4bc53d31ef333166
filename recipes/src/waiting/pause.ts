/** Waits that no event about a znode or the connection ends. */
import type { Clock, CuratorFramework } from 'zookeeper-client-ts';
import { onAbort, startOwnTimer } from 'zookeeper-client-ts/internal';

/** Resolves after `timeoutMs`, or as soon as `signal` fires. */
export const pause = (clock: Clock, timeoutMs: number, signal?: AbortSignal): Promise<void> =>
  sleep(clock, timeoutMs, signal, undefined);

/** Like {@link pause}, and closing the client ends it too. */
export const pauseWhileOpen = (client: CuratorFramework, timeoutMs: number, signal?: AbortSignal): Promise<void> =>
  sleep(client.clock, timeoutMs, signal, client);

/** Like {@link pauseWhileOpen}, between two looks at something that is due in `dueMs`. See `pollUntil`. */
export const pauseBetweenPolls = (
  client: CuratorFramework,
  { pollMs, dueMs }: { pollMs: number; dueMs: number },
  signal: AbortSignal,
): Promise<void> => sleep(client.clock, pollMs, signal, client, dueMs);

function sleep(
  clock: Clock,
  timeoutMs: number,
  signal?: AbortSignal,
  client?: CuratorFramework,
  dueMs = timeoutMs,
): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted || client?.lifecycle === 'STOPPED') return resolve();
    const end = (): void => {
      timer.cancel();
      for (const stop of stops) stop?.();
      resolve();
    };
    const timer = startOwnTimer(clock, timeoutMs, end, dueMs);
    const stops = [signal && onAbort(signal, end), client?.on('lifecycle', end)];
  });
}
