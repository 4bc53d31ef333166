import type { OpenFolders } from '../node/data-folders.ts';
import type { Clock } from '../ports.ts';
import { MemoryDisk } from '../storage/memory-disk.ts';

/**
 * Settings for in-memory data. Frequent snapshots and purges keep memory use proportional to the tree, not to all
 * writes.
 */
export const IN_MEMORY = { preallocateBytes: 0, snapshotLogBytes: 1 << 20, purgeIntervalMs: 100 };

/** One folder in memory, which keeps its files when it is closed: a server can be started with it again. */
export function foldersInMemory(clock: Clock): OpenFolders {
  const disk = new MemoryDisk({ soon: (run) => clock.soon(run) });
  return { disks: { logDisk: disk }, close: () => Promise.resolve() };
}
