import type { Machine } from '../ports.ts';
import type { WatchTable } from '../watch/watch-table.ts';
import type { ConnectionView, WatchesView } from './server-view.ts';

/** Shows the watches by session instead of by connection. */
export const toWatchesView = <W extends ConnectionView>(watches: WatchTable<W>): WatchesView => ({
  total: watches.counts.watches,
  *byPath() {
    for (const [path, watchers] of watches.byPath()) yield [path, watchers.map(({ sessionId }) => sessionId)];
  },
  *bySession() {
    for (const [{ sessionId }, paths] of watches.byWatcher()) yield [sessionId, paths];
  },
});

/** The default for `ServerOptions.machine`. */
export const UNKNOWN_MACHINE: Machine = {
  environment: () => [],
  openFiles: () => ({ now: -1, max: -1 }),
  usage: () => ({ residentBytes: 0, cpuSeconds: 0, startedAtSeconds: 0 }),
  folderBytes: () => 0,
  formatTime: (wallTime) => String(wallTime),
};
