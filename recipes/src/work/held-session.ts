/** The scope of a `withSession` that lasts until it is left, or its session ends. A new one would cost a put a tenth of its time. */
import type { CuratorFramework, SessionScope } from 'zookeeper-client-ts';
import { inBackground, onAbort } from 'zookeeper-client-ts/internal';

export interface HeldSession extends SessionScope<CuratorFramework> {
  /** The client that was bound. */
  readonly owner: CuratorFramework;
  leave(): void;
}

/** Waits for a session, and rejects, as `withSession` does. */
export const holdSession = (owner: CuratorFramework, signal: AbortSignal | undefined): Promise<HeldSession> =>
  new Promise((resolve, reject) => {
    const hold = (scope: SessionScope<CuratorFramework>) =>
      new Promise<void>((leave) => {
        onAbort(scope.signal, leave);
        resolve({ ...scope, owner, leave });
      });
    inBackground(() => owner.withSession(hold, { mode: 'FAIL', signal })).catch(reject);
  });
