import { type SessionId, toHex } from 'zookeeper-protocol-ts';

/**
 * A write came from a local session of an Apache ZooKeeper member (`localSessionsEnabled`). As leader, this server
 * would reject all such writes, so it leaves the ensemble.
 */
export class LocalSessionError extends Error {
  override readonly name = 'LocalSessionError';

  constructor(sessionId: SessionId) {
    super(
      `session ${toHex(sessionId)} is a local one of another server, which this server can't serve: ` +
        'set localSessionsEnabled=false on all servers',
    );
  }
}
