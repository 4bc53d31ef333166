/** The members in `/zookeeper/config`, and which of the console's addresses leads to each. */
import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import type { HostAddress } from 'zookeeper-client-ts';
import { isFolder, parseConnectString, toHostList } from 'zookeeper-client-ts/internal';

export interface ListedMember {
  readonly id: string;
  readonly host: string;
  readonly isObserver: boolean;
  /** Where the console asks it, if it knows. */
  readonly address: HostAddress | undefined;
}

/** A member's `address` is the client address in its line, which may have none. */
export function membersIn(config: string, { isSecure }: { readonly isSecure: boolean }): ListedMember[] {
  const lines = config.matchAll(/^server\.(\d+)\s*=\s*(?:\[([^\]]+)\]|([^:\n]+)):.*$/gm);
  return [...lines].map(([line, id = '', ipv6, host = ipv6 ?? '']) => {
    // Of a line `;plain;secure`, a link with TLS needs the second port.
    const client = toHostList(isSecure ? line.replace(/;[^;]*;/, ';') : line);
    const address = client === undefined ? undefined : parseConnectString(client).hosts[0];
    return { id, host, isObserver: /:observer\b/.test(line), address };
  });
}

/** Gives each member its address in the connect string, under any of its names, or else the one in its line. */
export async function locate(members: readonly ListedMember[], named: readonly HostAddress[]): Promise<ListedMember[]> {
  const hosts = new Set([...named, ...members, ...members.flatMap(({ address }) => address ?? [])].map(hostOf));
  const aliases = new Map(await Promise.all([...hosts].map(async (host) => [host, await aliasesOf(host)] as const)));
  // The console in a server names only that one, as 127.0.0.1, whichever loopback address its line has.
  const hasName = (one: Host, other: Host): boolean => named.length > 1 && hostOf(one) === hostOf(other);
  const isHere = (one: Host): boolean =>
    aliases.get(hostOf(one))?.some((at) => /^(localhost$|127\.)/.test(at)) ?? false;
  const hasAlias = (one: Host, other: Host): boolean =>
    aliases.get(hostOf(one))?.some((alias) => aliases.get(hostOf(other))?.includes(alias)) ?? false;
  const hasMachine = (one: Host, other: Host): boolean => hasAlias(one, other) || (isHere(one) && isHere(other));
  /** Without a port, a host tells only if it has one member and one named server. */
  const byHost = (member: ListedMember, isSame: typeof hasName): HostAddress | undefined => {
    const [servers, sharing] = [named.filter((each) => isSame(each, member)), members.filter((m) => isSame(m, member))];
    return servers.length === 1 && sharing.length === 1 ? servers[0] : undefined;
  };
  const byPort = members.map(({ address }) => named.find((at) => at.port === address?.port && hasAlias(at, address)));
  // If no line has a named server, a tunnel or a load balancer is in between, and their addresses mean nothing here.
  const isDirect = byPort.some((address) => address !== undefined);
  return members.map((member, index) => ({
    ...member,
    address:
      byPort[index] ?? (isDirect ? member.address : undefined) ?? byHost(member, hasName) ?? byHost(member, hasMachine),
  }));
}

/** The same for two names of one address. It goes by IPv4, because a name such as localhost may also have an IPv6 address. */
export async function placeOf({ host, port }: HostAddress): Promise<string> {
  if (isFolder({ host, port })) return host;
  const found = await lookup(host, { all: true, family: 4 }).catch(() => [{ address: host }]);
  return `${found.map(({ address }) => address).sort()} ${port}`;
}

type Host = Pick<HostAddress, 'host'>;

const hostOf = ({ host }: Host): string => host.toLowerCase();

function ownAddresses(): string[] {
  try {
    return Object.values(networkInterfaces()).flatMap((each) => each?.map(({ address }) => address) ?? []);
  } catch {
    // A sandbox may refuse the list, as systemd does without AF_NETLINK.
    return ['127.0.0.1', '::1'];
  }
}

async function aliasesOf(host: string): Promise<string[]> {
  const own = ownAddresses();
  const found = await lookup(host, { all: true }).catch(() => [{ address: host }]);
  return found.map(({ address }) => (own.includes(address) ? 'localhost' : address));
}
