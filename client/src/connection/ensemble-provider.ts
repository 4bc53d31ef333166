/**
 * Where a client gets its connect string from (Curator's `EnsembleProvider`). It is asked for each new session, and
 * every second while there is no connection: an ensemble may have moved.
 */
import { shareClasses } from 'zookeeper-protocol-ts/internal';
import { checkOptions, optionNames } from '../checks/option-checks.ts';
import { parseConnectString } from '../session/connect-string.ts';

/**
 * Supplies the connect string. The client asks for each session, and every second while it has no connection. If the
 * provider fails, the client emits one `error` event and keeps the last list.
 */
export interface EnsembleProvider {
  /** Called when the client is started, before anything else. */
  start?(): void;
  /** Called when the client is closed. */
  close?(): void;
  getConnectionString(): string;
  /** The ensemble tracker calls this with the servers from the ensemble's configuration. */
  setConnectionString(connectString: string): void;
  /** Whether a session may continue with a changed server list. If not, a new session replaces it. */
  updateServerListEnabled(): boolean;
}

const OPTIONS = optionNames<'updateServerList'>({ updateServerList: 'flag' });

/** A connect string that only the ensemble tracker changes. */
export class FixedEnsembleProvider implements EnsembleProvider {
  readonly #updateServerList: boolean;
  #connectString: string;

  /** @throws InvalidConnectStringError */
  constructor(connectString: string, options: { readonly updateServerList?: boolean | undefined } = {}) {
    checkOptions('new FixedEnsembleProvider(connectString, options)', options, OPTIONS);
    parseConnectString(connectString);
    this.#connectString = connectString;
    this.#updateServerList = options.updateServerList ?? true;
  }

  getConnectionString(): string {
    return this.#connectString;
  }

  /** @throws InvalidConnectStringError */
  setConnectionString(connectString: string): void {
    parseConnectString(connectString);
    this.#connectString = connectString;
  }

  updateServerListEnabled(): boolean {
    return this.#updateServerList;
  }
}

shareClasses({ FixedEnsembleProvider });
