import { isAnyAddress, NO_CLIENT_PORT, type ServerConfig } from '../../config/config.ts';
import type { Address } from '../../ports.ts';

type PortSettings = Pick<ServerConfig, 'clientPort' | 'clientPortAddress' | 'secureClientPort'>;

/**
 * Where a member's client ports belong while its line changes. A line has one port, and does not say whether it speaks
 * TLS. Only the member knows that, so the leader can't refuse a change for it.
 *
 * Invariant: a change of the line moves a port. It never gives a plain port to a member that has only a TLS port.
 */
export class ListedPorts {
  /** Where `clientPort` belongs. */
  address: Address;
  /** Its host is always that of the settings. */
  securePort: number | undefined;
  /** The keys of zoo.cfg that must change, so that a restart opens the same ports. Undefined removes a key. */
  readonly settings = new Map<string, string | undefined>();
  readonly #config: PortSettings;
  /** The host of the line at the start. */
  readonly #firstHost: string | undefined;
  /** The address in the latest line that has one. */
  #listed: Address | undefined;

  /**
   * @param listed the client address in the line that `config` was read with
   * @param former that of an earlier list, if the server is not a member
   */
  constructor(config: PortSettings, { listed, former }: Record<'listed' | 'former', Address | undefined>) {
    this.#config = config;
    this.#firstHost = listed?.host;
    this.address = { host: config.clientPortAddress, port: config.clientPort };
    this.securePort = config.secureClientPort;
    const hasNoPlainPort = config.clientPort === NO_CLIENT_PORT;
    // An earlier line may have named a TLS port.
    this.#listed = listed ?? (hasNoPlainPort && this.securePort !== undefined ? undefined : former);
    if (hasNoPlainPort && listed === undefined && this.#listed !== undefined)
      this.address = this.#plainAddressOf(this.#listed);
  }

  /** @param listed the client address in a committed list; undefined if that has none for this server */
  follow(listed: Address | undefined): void {
    const before = this.#listed;
    if (listed === undefined) {
      if (this.securePort !== undefined && before?.port === this.address.port) this.#storePlainPort();
      return;
    }
    this.#listed = listed;
    if ((listed.host === before?.host && listed.port === before.port) || listed.port === this.securePort) return;
    const wasSecure = before?.port === this.securePort && listed.port !== this.address.port;
    if (this.securePort !== undefined && (wasSecure || this.address.port === NO_CLIENT_PORT)) {
      this.securePort = listed.port;
      this.settings.set('secureClientPort', String(listed.port));
      return;
    }
    this.address = this.#plainAddressOf(listed);
    if (this.securePort !== undefined) return this.#storePlainPort();
    this.settings.set('clientPort', undefined);
    if (!isAnyAddress(listed.host)) this.settings.set('clientPortAddress', undefined);
  }

  /** A wildcard in the list doesn't override `clientPortAddress`. */
  #plainAddressOf(listed: Address): Address {
    const { clientPortAddress: host } = this.#config;
    return isAnyAddress(listed.host) && host !== this.#firstHost ? { host, port: listed.port } : listed;
  }

  /** Beside a TLS port, the next start must not have to guess that a plain port is wanted. */
  #storePlainPort(): void {
    const { host, port } = this.address;
    this.settings.set('clientPort', String(port));
    this.settings.set('clientPortAddress', isAnyAddress(host) ? undefined : host);
  }
}
