import { type ServerId, toServerId } from 'zookeeper-protocol-ts';
import { Ensemble, type Member, type MemberAddress, type MemberAddresses } from '../ensemble.ts';
import { hostOf } from './values.ts';

/** An invalid server, group or weight line. The caller adds the location to the message. */
export class EnsembleLineError extends Error {
  override readonly name = 'EnsembleLineError';
}

/**
 * The lines of zoo.cfg, or of a dynamic configuration, that make an ensemble (`QuorumPeerConfig.parseDynamicConfig`,
 * `QuorumPeer.QuorumServer`):
 *
 *     server.N=host:quorum port:election port[:participant|observer][;[address:]client port][;[address:]TLS port]
 *     group.G=N:N:…        weight.N=W        version=HEX
 *
 * A server with only a TLS port has `;;` in front of it.
 * A server with several addresses has them all in front of the semicolon, with `|` between them.
 */
export class EnsembleLines {
  readonly #members = new Map<ServerId, Member>();
  readonly #groups = new Map<number, readonly ServerId[]>();
  readonly #weights = new Map<ServerId, number>();
  #version = 0n;

  /**
   * Parses a line about the ensemble. If two lines name the same server, the later one wins.
   * @returns false for any other line
   * @throws EnsembleLineError
   */
  take(key: string, value: string): boolean {
    if (key === 'version' && /^[0-9a-f]{1,16}$/i.test(value)) {
      this.#version = BigInt(`0x${value}`);
      return true;
    }
    const [, kind, number = ''] = /^(server|group|weight)\.(.*)$/.exec(key) ?? [];
    if (kind === undefined) return false;
    const id = serverIdOf(number);
    switch (kind) {
      case 'server':
        this.#members.set(id, memberOf(id, value));
        break;
      case 'group':
        this.#groups.set(id, this.#groupOf(value));
        break;
      default:
        if (!/^\d{1,9}$/.test(value)) throw new EnsembleLineError(`"${value}" is not a weight`);
        this.#weights.set(id, Number(value));
    }
    return true;
  }

  get version(): bigint {
    return this.#version;
  }

  /** The member, if the list has exactly one. */
  get only(): Member | undefined {
    const [only] = this.#members.values();
    return this.#members.size === 1 ? only : undefined;
  }

  /**
   * Builds the ensemble. Returns undefined for a standalone server: no members, or one voter with `standaloneEnabled`,
   * as in Apache ZooKeeper.
   * @throws EnsembleLineError if the lines are inconsistent
   */
  complete({ standaloneEnabled }: { readonly standaloneEnabled: boolean }): Ensemble | undefined {
    if (this.#members.size === 0) {
      if (this.#groups.size + this.#weights.size > 0)
        throw new EnsembleLineError('groups and weights, and no server lines');
      return undefined;
    }
    const voters = [...this.#members.values()].filter(({ type }) => type === 'participant');
    if (voters.length === 0) throw new EnsembleLineError('nobody votes: an ensemble of observers');
    if (this.only !== undefined && standaloneEnabled) return undefined;
    this.#requireGroups(voters);
    return new Ensemble({
      members: [...this.#members.values()],
      groups: this.#groups,
      weights: this.#weights,
      version: this.#version,
    });
  }

  #groupOf(value: string): ServerId[] {
    const ids = withoutEnd(value).split(':').map(serverIdOf);
    for (const id of ids) {
      const isTwice = [...this.#groups.values()].some((group) => group.includes(id));
      if (isTwice) throw new EnsembleLineError(`server ${id} is in another group already`);
    }
    return ids;
  }

  #requireGroups(voters: readonly Member[]): void {
    if (this.#groups.size === 0) return;
    const grouped = new Set([...this.#groups.values()].flat());
    for (const { id } of voters) {
      if (!grouped.has(id)) throw new EnsembleLineError(`server ${id} votes and is in no group`);
    }
  }
}

/** Colons at the end mean nothing, as in Apache ZooKeeper. */
const withoutEnd = (text: string): string => text.replace(/:+$/, '');

/**
 * Parses a server id, which may be negative or above 255. -1 is reserved for "none".
 * @throws EnsembleLineError
 */
export function serverIdOf(text: string): ServerId {
  const id = Number(text);
  if (!/^[+-]?\d+$/.test(text) || !Number.isSafeInteger(id) || id === -1) {
    throw new EnsembleLineError(`"${text}" is not the number of a server`);
  }
  return toServerId(id === 0 ? 0 : id);
}

function memberOf(id: ServerId, value: string): Member {
  const [servers = '', ...clients] = value.replace(/;+$/, '').split(';');
  if (clients.length > 2) throw new EnsembleLineError(`"${value}" has more than a plain and a TLS client address`);
  const [clientAddress, secureClientAddress] = clients.map((text) =>
    text.trim() === '' ? undefined : clientAddressOf(text.trim()),
  );
  if (clientAddress !== undefined && clientAddress.port === secureClientAddress?.port) {
    throw new EnsembleLineError(`"${value}" has one port for plain text and for TLS: they must differ`);
  }
  const [first, ...others] = servers.split('|').map((address) => addressesOf(address, value));
  if (first === undefined) throw new EnsembleLineError(`"${value}" has no address`);
  if (others.some(({ type }) => type !== first.type)) {
    throw new EnsembleLineError(`"${value}" has addresses of different roles`);
  }
  return {
    ...first,
    id,
    otherAddresses: others.map(({ quorumAddress, electionAddress }) => ({ quorumAddress, electionAddress })),
    clientAddress,
    ...(secureClientAddress && { secureClientAddress }),
  };
}

function addressesOf(text: string, line: string): MemberAddresses & Pick<Member, 'type'> {
  const [, bracketed, plain, quorum, election, role = 'participant'] = MEMBER.exec(withoutEnd(text.trim())) ?? [];
  const host = bracketed ?? plain;
  if (host === undefined || quorum === undefined || election === undefined) {
    throw new EnsembleLineError(`"${line}" is not host:port:port, with :participant or :observer and ;port or not`);
  }
  if (Number(quorum) === Number(election)) {
    throw new EnsembleLineError(`"${line}" has one port for the quorum and for elections: they must differ`);
  }
  return {
    type: role.toLowerCase() === 'observer' ? 'observer' : 'participant',
    quorumAddress: { host: hostOf(host), port: portOf(quorum) },
    electionAddress: { host: hostOf(host), port: portOf(election) },
  };
}

const MEMBER = /^(?:\[([^\]]+)\]|([^:[\]]*)):(\d+):(\d+)(?::\s*(participant|observer))?$/i;

function clientAddressOf(text: string): MemberAddress {
  const [, bracketed, plain, port] = /^(?:(?:\[([^\]]+)\]|([^:[\]]*)):)?(\d+)$/.exec(text) ?? [];
  if (port === undefined) throw new EnsembleLineError(`"${text}" is not a client port`);
  const host = bracketed ?? plain;
  return { host: host === undefined ? '0.0.0.0' : hostOf(host), port: portOf(port) };
}

function portOf(text: string): number {
  const port = Number(text);
  if (port < 1 || port > 65_535) throw new EnsembleLineError(`${text} is not a port`);
  return port;
}
