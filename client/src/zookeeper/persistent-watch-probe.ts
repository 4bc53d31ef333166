/**
 * Finds out whether a server supports persistent watches. ZooKeeper 3.5 closes the connection of a client that asks
 * for one, so the probe asks in a separate session. That session owns nothing: it expires if it can't be closed.
 */
import { AddWatchMode, ErrorCode, KeeperState } from 'zookeeper-protocol-ts';
import { clientOperations as operations } from 'zookeeper-protocol-ts/internal';
import type { PersistentWatchSupport } from '../session/persistent-watch-support.ts';
import type { Session } from '../session/session.ts';

const REQUEST = { path: '/zookeeper', mode: AddWatchMode.PERSISTENT };

export class PersistentWatchProbe {
  readonly #session: Session;
  readonly #support: PersistentWatchSupport;
  #sibling: Session | undefined;
  /** Pending or true. `PersistentWatchSupport` remembers the refusals. */
  #result: Promise<boolean> | undefined;

  constructor(session: Session, support: PersistentWatchSupport) {
    this.#session = session;
    this.#support = support;
  }

  /** Resolves to whether the session's current server has accepted a persistent watch. Never rejects. */
  async run(): Promise<boolean> {
    const { server } = this.#session;
    if (server === undefined || this.#support.isRefusedBy(server)) return false;
    this.#result ??= this.#ask(server);
    const result = this.#result;
    const isAccepted = await result;
    if (result !== this.#result) return false;
    if (!isAccepted) this.#result = undefined;
    return isAccepted;
  }

  /** Call it when the session's connection changes. Even the same address may have another version then. */
  reset(): void {
    this.#result = undefined;
    this.#sibling?.abandon();
    this.#sibling = undefined;
  }

  #ask(server: string): Promise<boolean> {
    this.reset();
    return new Promise((resolve) => {
      let isAsking = false;
      const sibling = this.#session.openSibling({
        onState: (state) => {
          if (state === KeeperState.Disconnected) {
            if (isAsking) this.#support.onLoss(server);
            sibling?.abandon();
          }
          isAsking = state === KeeperState.SyncConnected;
        },
        onConnectionFailure: () => undefined,
        onEvent: () => undefined,
        watchesToRestore: () => [],
        onPersistentWatchesAnswered: () => undefined,
      });
      if (sibling === undefined) return resolve(false);
      this.#sibling = sibling;
      sibling.submit({
        opCode: operations.addWatch.opCode,
        path: REQUEST.path,
        settled: false,
        write: (writer) => operations.addWatch.writeRequest(writer, REQUEST),
        onReply: (code) => {
          isAsking = false;
          this.#support.onAnswer(server, code);
          sibling.close(() => undefined);
          resolve(code === ErrorCode.OK);
        },
        onFailure: () => resolve(false),
      });
    });
  }
}
