import { type CuratorFramework, type Watcher, WatcherType } from 'zookeeper-client-ts';
import { isSessionOver } from 'zookeeper-client-ts/internal';

interface Removal {
  readonly watcher: Watcher;
  /** Receives server errors. */
  readonly report: (error: unknown) => void;
}

/** Removes the watch that a `getChildren` may have left. Never rejects. */
export function removeChildWatch(client: CuratorFramework, path: string, removal: Removal): Promise<void> {
  return removeWatcher(client, path, { ...removal, type: WatcherType.Children });
}

/** Removes the watches that a watcher may have on a path. Never rejects. */
export async function removeWatcher(
  client: CuratorFramework,
  path: string,
  { watcher, report, type }: Removal & { readonly type?: WatcherType },
): Promise<void> {
  if (client.lifecycle !== 'STARTED') return;
  try {
    await client.removeWatches(path, { watcher, type, quietly: true });
  } catch (error) {
    // The watch has ended with the session.
    if (!isSessionOver(error)) report(error);
  }
}
