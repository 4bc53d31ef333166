import type { CuratorFramework } from 'zookeeper-client-ts';
import { isOutage } from '../../waiting/outage.ts';
import { pause } from '../../waiting/pause.ts';

/** The pause between attempts while disconnected, in ms. */
const PAUSE_MS = 1_000;

/**
 * Deletes the lock of an item, and asks `isOurs` before each attempt. The client must not retry by itself: after a lost
 * reply our lock may be gone, and another consumer may have created one of the same name.
 */
export async function deleteLock(
  client: CuratorFramework,
  path: string,
  isOurs: () => Promise<boolean>,
): Promise<void> {
  for (;;) {
    const connection = new AbortController();
    const stopListening = client.zookeeper.on('session', () => connection.abort());
    try {
      if (await isOurs()) return await client.delete(path, { quietly: true, signal: connection.signal });
      // A read-only server may never have seen our lock.
      if (client.state !== 'READ_ONLY') return;
      await client.waitForState('CONNECTED');
    } catch (error) {
      if (error === connection.signal.reason) continue;
      if (!isOutage(error)) throw error;
      await pause(client.clock, PAUSE_MS, connection.signal);
    } finally {
      stopListening();
    }
  }
}
