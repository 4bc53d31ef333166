/** Checks the names that `zkserver setup` is given. They end up in file names, settings, certificates and shell commands. */
import { isIPv4, isIPv6 } from 'node:net';
import { printable } from 'zookeeper-protocol-ts/internal';
import { textOf } from '../../ports.ts';
import { ToolError } from '../file-tools/tool-output.ts';

/** Who gets a folder, besides the operator. */
export interface Plan {
  /** In the order of their `myid`. */
  readonly hosts: readonly string[];
  readonly clients: readonly string[];
}

export const OPERATOR = 'operator';
export const APPLICATION = 'application';
export const CLIENT_PORT = 2281;

/** That procedure keeps the data. New folders alone, installed as printed, would begin an empty ensemble. */
export const HOW_TO_REPLACE = 'follow "Replace the authorities, or a host" in docs/operate/production.md';

/** Windows and scp take no colons in a file's name. */
export const folderOf = (host: string): string => host.replaceAll(':', '_');

export const foldersOf = ({ hosts, clients }: Plan): string[] => [...hosts.map(folderOf), ...clients, OPERATOR];

export const connectStringOf = ({ hosts }: Plan): string =>
  hosts.map((host) => textOf({ host, port: CLIENT_PORT })).join(',');

export const isLocal = (host: string): boolean =>
  host === 'localhost' || host === '::1' || (isIPv4(host) && host.startsWith('127.'));

/** The members keep their numbers, in whatever order a later run names them. @throws ToolError */
export function toPlan(given: Plan, earlier: Plan | undefined): Plan {
  const named = given.hosts.map(toHost);
  const repeated = repeatedIn(named.map((host) => (host === 'localhost' ? '127.0.0.1' : host)));
  if (repeated !== undefined) throw new ToolError(`${repeated} is named twice: each member needs a host of its own`);
  const hosts = earlier?.hosts.map(toHost) ?? named;
  if (named.length > 0 && named.toSorted().join() !== hosts.toSorted().join()) {
    throw new ToolError(
      `this ensemble has the hosts ${hosts.join(' ')}. Leave the hosts out to renew it. To change them, ${HOW_TO_REPLACE}`,
    );
  }
  if (hosts.some(isLocal) && !hosts.every(isLocal))
    throw new ToolError(`the other machines can't reach ${hosts.find(isLocal)}: use its name in their network`);
  const clients = [...new Set([APPLICATION, ...(earlier?.clients ?? []), ...given.clients].map(toClient))];
  const shared = repeatedIn(foldersOf({ hosts, clients }));
  if (shared !== undefined)
    throw new ToolError(`two folders would have the name ${shared}: use a host's full name, or rename the client`);
  return { hosts, clients };
}

const repeatedIn = (names: readonly string[]): string | undefined => names.find((name, at) => names.indexOf(name) < at);

const LABEL = /^[a-z\d]([a-z\d-]{0,61}[a-z\d])?$/i;

/** @returns the one way to write that host */
function toHost(text: string): string {
  const address = text.replace(/^\[(.*)\]$/, '$1');
  const isV6 = isIPv6(address) && !address.includes('%');
  const host = isV6 ? new URL(`http://[${address}]`).hostname.slice(1, -1) : text.replace(/\.$/, '');
  // Resolvers take a name that ends in a number for an address.
  const isName =
    host.length <= 253 && host.split('.').every((label) => LABEL.test(label)) && !/(^|\.)(\d+|0x[\da-f]+)$/i.test(host);
  const isAddress = (isV6 || isIPv4(text)) && !/^(0\.0\.0\.0|::|::ffff:.*)$/.test(host);
  if (isName || isAddress) return host.toLowerCase();
  throw new ToolError(
    `"${printable(text)}" is not the name or address of a machine. Write zk1.example or 10.0.0.1, without a port, and spaces between the hosts`,
  );
}

function toClient(name: string): string {
  if (/^[a-z\d][a-z\d_-]{0,63}$/.test(name)) return name;
  throw new ToolError(`--client "${printable(name)}": use up to 64 small letters, digits, - and _, as in billing-2`);
}
