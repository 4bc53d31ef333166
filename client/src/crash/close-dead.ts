/** Closes the session of a dead process, as its own client would after a lost connection. */
import { KeeperState } from 'zookeeper-protocol-ts';
import type { Session } from '../session/session.ts';
import { DEAF, type SessionKey } from '../session/session-options.ts';
import { TRY_MS } from './signs.ts';

/**
 * Resolves to true when the session is closed or unknown, and to false if the server has not said so in time. Never rejects.
 * @param own lends its server, its TLS and its login
 * @param onResumed the session was still there. It must not call user code.
 */
export function closeDead(dead: SessionKey, own: Session, onResumed: () => void): Promise<boolean> {
  const onState = (state: KeeperState): void => (state === KeeperState.SyncConnected ? onResumed() : undefined);
  // The handshake renews the session for the time that it asks for. That counts if the close then fails.
  const resumed = own.openSibling({ ...DEAF, onState }, { session: dead, timeoutMs: TRY_MS });
  return new Promise((resolve) =>
    resumed === undefined ? resolve(false) : resumed.close(() => resolve(resumed.isEndConfirmed)),
  );
}
