import { join } from 'node:path';
import type { Server } from '../server.ts';
import { hasLog, hasSnapshot, versionFolder } from './data-folders.ts';

/**
 * For a server that is about to stop. A cleaner of old files leaves only the log in use, and the next start can't begin
 * with that. A server that gets no new snapshot is stranded, as one whose folder is gone.
 */
export async function replaceLostSnapshot(server: Server): Promise<void> {
  const { dataDir, dataLogDir, trustEmptySnapshot } = server.view().config;
  if (server.checkFolders() || hasSnapshot(dataDir)) return;
  // Without a leader, the tree may have uncommitted writes. Without a log, somebody may want the next start to be empty.
  const { maintenance } = server;
  if (maintenance !== undefined && hasLog(dataLogDir))
    await new Promise((resolve) => maintenance.requestSnapshot(resolve));
  const canStart = hasSnapshot(dataDir) || (trustEmptySnapshot && hasLog(dataLogDir));
  if (!canStart) server.checkFolders(join(versionFolder(dataDir), 'snapshot.*'));
}
