/** The state that a watch subscription keeps, and how it is read. */

import type { Stat } from 'zookeeper-protocol-ts';
import type { Decode } from '../connection/watch-scope.ts';
import { hasCode } from '../errors/errors.ts';
import type { WatchedEvent, Watcher } from '../session/watch-registry.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';

/**
 * The part of the tree that a stream shows, both as last reported and as currently known. The difference is the next
 * change, so a slow consumer gets fewer changes and no backlog.
 */
export interface WatchView<Change> {
  /** The server path of the persistent watch. */
  readonly path: string;
  readonly recursive: boolean;
  /** Whether something has to be read. True in the beginning. */
  readonly isStale: boolean;
  /** Events arrive in order, each before any reply that shows its change. */
  onEvent(event: WatchedEvent): void;
  /** Events may have been missed: everything has to be read again. */
  onContactLost(): void;
  /** Reads what is stale. If it fails, {@link onContactLost} follows. */
  read(pass: ReadPass): Promise<void>;
  /** The next change to report. */
  take(): Change | undefined;
  /** Where a read left one-shot watches that may still be there. */
  oneShotPaths(): Iterable<string>;
}

/** The session and options for one round of reads. */
export interface ReadPass {
  readonly zk: ZooKeeper;
  /** The one-shot watcher for each read. Undefined if a persistent watch reports the changes. */
  readonly watcher: Watcher | undefined;
  /** Decodes stored data, given the user's path. Undefined if no decoding is needed. Never rejects. */
  readonly decode: Decode | undefined;
}

/** Returns undefined for a missing znode. With `awaitsCreation`, a one-shot watch then waits for its creation. */
export async function readUnlessMissing<T>(
  { zk, watcher }: ReadPass,
  path: string,
  {
    read,
    awaitsCreation,
  }: { read: (options: { watcher: Watcher | undefined }) => Promise<T>; awaitsCreation: boolean },
): Promise<T | undefined> {
  for (;;) {
    try {
      return await read({ watcher });
    } catch (error) {
      if (!hasCode(error, 'NO_NODE')) throw error;
    }
    if (watcher === undefined || !awaitsCreation) return undefined;
    const stat: Stat | undefined = await zk.exists(path, { watcher });
    if (stat === undefined) return undefined;
    // The znode was created between the two reads.
  }
}
