import type { Server } from '../server.ts';
import { hasSnapshot } from './data-folders.ts';

/**
 * For a server that is about to stop. A cleaner of old files leaves only the log in use, and the next start can't begin
 * with that. A failure is logged. A server whose folder is gone is stranded instead.
 */
export async function replaceLostSnapshot(server: Server): Promise<void> {
  if (server.checkFolders() || hasSnapshot(server.view().config.dataDir)) return;
  // Without a leader, the tree may have uncommitted writes.
  const { maintenance } = server;
  if (maintenance !== undefined) await new Promise((resolve) => maintenance.requestSnapshot(resolve));
}
