import type { KeeperState } from 'zookeeper-protocol-ts';
import type { SessionKey } from '../session/session-options.ts';

/**
 * A socket on which a session's process listens, so that others on the machine notice its death, and end the session before
 * its timeout. A shared folder and the option `crashFolder` each have one. Each has its own proof that a process is dead.
 */
export interface SessionSign {
  /** @param server undefined without a connection */
  onState(state: KeeperState, server: string | undefined, session: SessionKey): void;
  /** An attempt to connect has failed. */
  onConnectionFailure?(error: Error): void;
  /** Pending while the program may still meet the znodes of a dead process. Never rejects. */
  readonly firstLook?: Promise<void> | undefined;
  /**
   * Removes the sign for good, because the session's work may go on without this process.
   * @throws FolderError if the sign stays
   */
  outlastProcess(): void;
  /** The program knows that the session is over. */
  onEnded(): void;
}
