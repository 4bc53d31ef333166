/**
 * Keeps the ensemble provider up to date as servers join and leave (Curator's `EnsembleTracker`). Reads the
 * configuration on every new connection and whenever it changes.
 *
 * Invariants: the chroot is kept (CURATOR-593), host names are not resolved (CURATOR-638), and a configuration without
 * members changes nothing. There is one watch at a time, and it ends with the session (CURATOR-710).
 */
import { EventType } from 'zookeeper-protocol-ts';
import { splitConnectString } from '../session/connect-string.ts';
import type { WatchedEvent } from '../session/watch-registry.ts';
import { describeError, type Logger, log } from '../telemetry/logger.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import { toHostList } from './ensemble-config.ts';
import type { EnsembleProvider } from './ensemble-provider.ts';

export interface EnsembleTrackerOptions {
  readonly provider: EnsembleProvider;
  readonly logger: Logger;
  /** Receives what the provider throws when it is asked for its servers. */
  readonly report?: ((error: unknown) => void) | undefined;
}

export class EnsembleTracker {
  readonly #provider: EnsembleProvider;
  readonly #logger: Logger;
  readonly #report: EnsembleTrackerOptions['report'];
  /** The connect string that was last passed to the provider. */
  #lastSet: string | undefined;
  #named: string | undefined;
  /** Whether a server with a quorum has supplied a list. */
  #hasCommittedList = false;
  /** The current session and its watcher. */
  #watched: { readonly zk: ZooKeeper; readonly watcher: (event: WatchedEvent) => void } | undefined;

  constructor({ provider, logger, report }: EnsembleTrackerOptions) {
    this.#provider = provider;
    this.#logger = logger;
    this.#report = report;
  }

  /** The provider's connect string before this tracker replaced it. The ensemble's own addresses may be unreachable. */
  get namedServers(): string | undefined {
    return this.#named;
  }

  /** Call this on every connection. A failed read is repeated on the next one. */
  read(zk: ZooKeeper): void {
    const reading = zk.getConfig({ watcher: this.#watcherFor(zk) }).then(
      ({ data }) => this.#onConfig(data.toString(), { isReadOnly: zk.state === 'CONNECTED_READ_ONLY' }),
      (error) =>
        log(this.#logger, 'debug', `the configuration of the ensemble could not be read: ${describeError(error)}`),
    );
    reading.catch((error: unknown) => this.#report?.(error));
  }

  /** The same function for a session, so that a watch which is still set is not set twice. */
  #watcherFor(zk: ZooKeeper): (event: WatchedEvent) => void {
    if (this.#watched?.zk !== zk) {
      const watcher = (event: WatchedEvent) => {
        if (event.type !== EventType.None && this.#watched?.zk === zk) this.read(zk);
      };
      this.#watched = { zk, watcher };
    }
    return this.#watched.watcher;
  }

  #onConfig(config: string, { isReadOnly }: { readonly isReadOnly: boolean }): void {
    // A read-only server may show an outdated list, or one that was never committed.
    if (isReadOnly && this.#hasCommittedList) return;
    const hosts = toHostList(config);
    if (hosts === undefined) return;
    this.#hasCommittedList = !isReadOnly;
    const before = this.#provider.getConnectionString();
    const connectString = hosts + splitConnectString(before)[1];
    if (connectString === before) return;
    if (before !== this.#lastSet) this.#named = before;
    this.#lastSet = connectString;
    try {
      this.#provider.setConnectionString(connectString);
    } catch (error) {
      log(this.#logger, 'warn', `the ensemble's servers do not form a valid connect string: ${describeError(error)}`);
    }
  }
}
