import { toServerId } from 'zookeeper-protocol-ts';
import { isAnyAddress, NO_CLIENT_PORT, type ServerConfig } from '../../config/config.ts';
import type { Ensemble, Member } from '../../ensemble.ts';
import type { Address } from '../../ports.ts';

type PortSettings = Pick<
  ServerConfig,
  'clientPort' | 'clientPortAddress' | 'secureClientPort' | 'secureClientPortAddress' | 'ensemble' | 'serverId'
>;

type Line = Pick<Member, 'clientAddress' | 'secureClientAddress'>;

/**
 * Where a member's client ports belong while its line changes. A line with one port does not say whether that speaks
 * TLS. Only the member knows that, so the leader can't refuse a change for it. A line `;plain;secure` says it.
 *
 * Invariant: a line with one port moves a port. It never gives a plain port to a member that has only a TLS port.
 */
export class ListedPorts {
  /** Where `clientPort` belongs. */
  address: Address;
  /** Only a line `;plain;secure` changes its host. */
  secureAddress: Address | undefined;
  /** The keys of zoo.cfg that must change, so that a restart opens the same ports. Undefined removes a key. */
  readonly settings = new Map<string, string | undefined>();
  readonly #config: PortSettings;
  /** The host of the line at the start. */
  readonly #firstHost: string | undefined;
  /** The first client address in the latest line that has one. */
  #listed: Address | undefined;
  /** The TLS address of the latest line. */
  #listedSecure: Address | undefined;

  /**
   * The ports of a server that starts.
   * @param later the lists that came after that of `config`, oldest first. Each step counts: it shows which port moved
   * @param former the server's last line, if it is no member
   */
  static after(config: PortSettings, later: readonly Ensemble[], former: Line | undefined): ListedPorts {
    const self = toServerId(config.serverId);
    const lines = later.map((list) => list.member(self));
    const atStart = config.ensemble?.member(self);
    const ports = new ListedPorts(config, atStart, atStart || lines.some(Boolean) ? undefined : former?.clientAddress);
    for (const line of lines) ports.follow(line);
    return ports;
  }

  private constructor(config: PortSettings, line: Line | undefined, former: Address | undefined) {
    const { clientPort, clientPortAddress, secureClientPort, secureClientPortAddress = clientPortAddress } = config;
    const listed = line?.clientAddress;
    this.#config = config;
    this.#firstHost = listed?.host;
    this.address = { host: clientPortAddress, port: clientPort };
    if (secureClientPort !== undefined) this.secureAddress = { host: secureClientPortAddress, port: secureClientPort };
    this.#listedSecure = line?.secureClientAddress;
    const hasNoPlainPort = clientPort === NO_CLIENT_PORT;
    // An earlier line may have named a TLS port.
    this.#listed = listed ?? (hasNoPlainPort && secureClientPort !== undefined ? undefined : former);
    if (hasNoPlainPort && listed === undefined && this.#listed !== undefined)
      this.address = this.#plainAddressOf(this.#listed);
  }

  /** @param line this server's line in a committed list, if it has one */
  follow(line: Line | undefined): void {
    const secure = line?.secureClientAddress;
    if (secure === undefined || this.secureAddress === undefined) this.#followOnePort(line?.clientAddress);
    else this.#followBothPorts(line?.clientAddress, secure, this.secureAddress);
    // The former line may have been the only setting of the TLS port.
    if (this.secureAddress !== undefined && !isSame(secure, this.#listedSecure)) {
      const { host, port } = this.secureAddress;
      this.settings.set('secureClientPort', String(port));
      this.settings.set('secureClientPortAddress', isAnyAddress(host) ? undefined : host);
    }
    this.#listedSecure = secure;
  }

  #followBothPorts(plain: Address | undefined, secure: Address, current: Address): void {
    if (!isSame(secure, this.#listedSecure))
      this.secureAddress = isAnyAddress(secure.host) ? { host: current.host, port: secure.port } : secure;
    const before = this.#listed;
    this.#listed = plain;
    if (isSame(plain, before) && before?.port !== current.port) return;
    if (plain !== undefined) {
      this.address = this.#plainAddressOf(plain);
      this.#storePlainPort();
    } else if (before?.port === this.address.port) {
      // A plain port that no line has named stays, as in Apache ZooKeeper.
      this.address = { host: this.address.host, port: NO_CLIENT_PORT };
      this.settings.set('clientPort', undefined);
    }
  }

  #followOnePort(listed: Address | undefined): void {
    const before = this.#listed;
    const secure = this.secureAddress;
    if (listed === undefined) {
      if (secure !== undefined && before?.port === this.address.port) this.#storePlainPort();
      return;
    }
    this.#listed = listed;
    if (isSame(listed, before) || listed.port === secure?.port) return;
    const wasSecure = before?.port === secure?.port && listed.port !== this.address.port;
    if (secure !== undefined && (wasSecure || this.address.port === NO_CLIENT_PORT)) {
      this.secureAddress = { host: secure.host, port: listed.port };
      this.settings.set('secureClientPort', String(listed.port));
      return;
    }
    this.address = this.#plainAddressOf(listed);
    if (secure !== undefined) return this.#storePlainPort();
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

const isSame = (one: Address | undefined, other: Address | undefined): boolean =>
  one?.host === other?.host && one?.port === other?.port;
