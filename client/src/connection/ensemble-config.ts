/**
 * Extracts the client addresses from the text of `/zookeeper/config` (Curator's
 * `EnsembleTracker.configToConnectionString`).
 *
 *     config  = { "server." id "=" server } "version=" hex
 *     server  = address { "|" address } [ ":" role ] ";" [ client-address ":" ] client-port
 *     address = host ":" quorum-port ":" election-port            ; an IPv6 host stands in brackets
 *
 * Host names are kept and resolved for each attempt, because servers may move (CURATOR-578, 638, 664).
 */

/**
 * `host:port,…` of the members, sorted. A member that listens on all its addresses is reached by its own host.
 * Undefined if there are no members, or if one lacks a client address, because that one may be the only reachable
 * server. (Curator leaves such a member out.)
 */
export function toHostList(config: string): string | undefined {
  const hosts = config
    .split('\n')
    .map((line) => /^server\.\d+\s*=\s*(.+)$/.exec(line.trim())?.[1])
    .filter((server) => server !== undefined)
    .map(clientHostOf);
  return hosts.length === 0 || hosts.includes(undefined) ? undefined : hosts.sort().join(',');
}

/** Undefined for a member without a client port, as in configurations before 3.5. */
function clientHostOf(server: string): string | undefined {
  const [peer = '', client = ''] = server.split(';');
  const [, address = '', port] = /^(?:(.*):)?(\d+)$/.exec(client.trim()) ?? [];
  const own = /^(\[[^\]]+\]|[^:[\]]+):/.exec(peer.trim())?.[1];
  const host = address === '' || isWildcard(address) ? own : inBrackets(address);
  return port === undefined || host === undefined || isWildcard(host) ? undefined : `${host}:${port}`;
}

/** Whether the address is `0.0.0.0`, `[::]` or another wildcard, to which a client cannot connect. */
const isWildcard = (address: string): boolean => /^(0+(\.0+){0,3}|\[?[0:]*:[0:]*\]?|\*)$/.test(address);

const inBrackets = (address: string): string =>
  address.includes(':') && !address.startsWith('[') ? `[${address}]` : address;
