import { NO_CLIENT_PORT } from '../config/config.ts';
import { onlyLeads, type ServerView } from './server-view.ts';

/** Why the server doesn't serve clients now; undefined if it does. Read-only mode doesn't count. */
export function whyNotReady({
  mode,
  ensemble: view,
  clientPort,
  secureClientPort,
  config,
  whyDiskHangs,
  stranded,
}: ServerView): string | undefined {
  if (stranded !== undefined) return stranded.reason;
  if (whyDiskHangs !== undefined) return `the disk hangs: ${whyDiskHangs}`;
  if (onlyLeads({ mode, config })) return 'this server leads, and leaderServes is no';
  if (mode !== undefined && mode !== 'read-only')
    return clientPort === NO_CLIENT_PORT && secureClientPort === undefined ? 'clientPort is not set' : undefined;
  if (view === undefined) return 'the server has stopped';
  if (view.whyOut !== undefined) return `this server stays out: ${view.whyOut}`;
  if (view.leader === undefined) return `no leader: waiting for a quorum of the ${view.ensemble.voters.length} voters`;
  if (view.leader === view.self) return 'elected as leader: waiting for a quorum of followers to synchronize';
  return `synchronizing with the leader, server ${view.leader}`;
}
