import type { CuratorFramework, Watcher, WatcherType } from 'zookeeper-client-ts';
import { isSessionOver } from 'zookeeper-client-ts/internal';

interface Removal {
  readonly watcher: Watcher;
  readonly type?: WatcherType;
  /** Receives server errors. */
  readonly report: (error: unknown) => void;
}

/** Removes the watches that a watcher may have on a path. Never rejects. */
export async function removeWatcher(
  client: CuratorFramework,
  path: string,
  { watcher, report, type }: Removal,
): Promise<void> {
  if (client.lifecycle !== 'STARTED') return;
  try {
    await client.removeWatches(path, { watcher, type, quietly: true });
  } catch (error) {
    // The watch has ended with the session.
    if (!isSessionOver(error)) report(error);
  }
}
