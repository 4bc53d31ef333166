/**
 * The connect string: `host[:port],host[:port],…[/chroot]`, as Apache ZooKeeper's clients read it
 * (`ConnectStringParser`, `NetUtils`). An IPv6 address needs brackets. The chroot is a path below which all of the
 * client's paths lie. `file:PATH[#/chroot]` names a folder instead.
 */
import { type InvalidPathError, validatePath } from 'zookeeper-protocol-ts';
import { isFolder, splitFolderString, toFolderPath, toFolderString } from 'zookeeper-protocol-ts/folder/internal';
import { toError } from 'zookeeper-protocol-ts/internal';
import { nameOfKind } from '../checks/option-checks.ts';
import { InvalidConnectStringError } from '../errors/errors.ts';
import type { HostAddress } from './ports.ts';

export const DEFAULT_PORT = 2181;

export interface ConnectString {
  /** At least one, in the order of the string. */
  readonly hosts: readonly HostAddress[];
  /** A valid path, or `/` for none. */
  readonly chroot: string;
}

/** @throws InvalidConnectStringError naming the part that can't be read */
export function parseConnectString(connectString: string): ConnectString {
  if (typeof connectString !== 'string') {
    const advice = Array.isArray(connectString)
      ? "join the hosts with commas: hosts.join(',')"
      : "write 'zk1:2181,zk2:2181'";
    throw new InvalidConnectStringError(
      `the connect string must be a string, not ${nameOfKind(connectString)}: ${advice}`,
    );
  }
  const [servers, chroot] = splitConnectString(connectString);
  const hosts = namesFolder(connectString) ? [parseFolder(servers, connectString)] : parseHosts(servers, connectString);
  return { hosts, chroot: chroot === '' ? '/' : parseChroot(chroot.trim(), connectString) };
}

export const namesFolder = (connectString: string): boolean => splitFolderString(connectString) !== undefined;

/** Both parts as they are written. The chroot may be empty. */
export function splitConnectString(connectString: string): [servers: string, chroot: string] {
  const slash = `${connectString}/`.indexOf('/');
  return splitFolderString(connectString) ?? [connectString.slice(0, slash), connectString.slice(slash)];
}

export const joinConnectString = (servers: string, chroot: string): string =>
  chroot !== '' && namesFolder(servers) ? `${servers}#${chroot}` : servers + chroot;

/** Makes the path of a folder absolute, so that a later `chdir` moves no client. */
export function pinConnectString(connectString: string): string {
  const [folder, chroot = ''] = splitFolderString(connectString) ?? [];
  return folder === undefined ? connectString : joinConnectString(parseFolder(folder, connectString).host, chroot);
}

/** `host:port`, with brackets around an IPv6 address, or the string of a folder: how a host is named in messages. */
export function hostName(address: HostAddress): string {
  const { host, port } = address;
  if (isFolder(address)) return host;
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

function parseFolder(folder: string, connectString: string): HostAddress {
  try {
    return { host: toFolderString(toFolderPath(folder)), port: 0 };
  } catch (error) {
    throw invalid(connectString, `write a folder as file:./data or file:/var/data (${toError(error).message})`);
  }
}

/** Whether a path was read as this host, as `./data` is read as `.`. */
export const isStartOfPath = (host: string): boolean => /^(\.{0,2}|~|[a-z]:)(\\|$)/i.test(host);

export const ADVICE_FOR_PATH =
  'write host:port for servers. For a folder, pass its absolute path to embedded() of curator-ts/embedded, or write it as file:/var/data in a command';

function parseHosts(list: string, connectString: string): HostAddress[] {
  const [scheme] = /\b[a-z][\w+.-]{0,30}:\/\//i.exec(connectString) ?? [];
  if (scheme !== undefined) throw invalid(connectString, `it can't be a URL: write host:port, without "${scheme}"`);
  const hosts = list
    .split(',')
    .map((part) => part.trim())
    .filter((part) => part !== '')
    .map((part) => parseHost(part, connectString));
  if (hosts.length === 0) throw invalid(connectString, `it names no host: ${ADVICE_FOR_PATH}`);
  return hosts;
}

function parseHost(part: string, connectString: string): HostAddress {
  const match = /^(?:\[([0-9A-Fa-f:.%\w]+)\]|([^:[\]\s]+))(?::(\d{1,5}))?$/.exec(part);
  const host = match?.[1] ?? match?.[2];
  if (host === undefined) {
    if (isStartOfPath(part))
      throw invalid(connectString, `${JSON.stringify(part)} is not host:port: ${ADVICE_FOR_PATH}`);
    const advice = /^[\da-f]*:[\da-f]*:/i.test(part) ? ' (an IPv6 address needs brackets)' : '';
    throw invalid(connectString, `${JSON.stringify(part)} is not host:port${advice}`);
  }
  const port = match?.[3] === undefined ? DEFAULT_PORT : Number(match[3]);
  if (port < 1 || port > 65_535) throw invalid(connectString, `the port of ${JSON.stringify(part)} is not 1–65535`);
  return { host, port };
}

function parseChroot(path: string, connectString: string): string {
  if (/,\s*[^,/]+:\d+(\/|$)/.test(path) || /^(\/[^,]+)(,[^,/]+\1)+$/.test(path)) {
    throw invalid(connectString, 'a chroot stands once, behind the last host: host:port,host:port/chroot');
  }
  try {
    return validatePath(path);
  } catch (error) {
    // It throws nothing else.
    const cause = error as InvalidPathError;
    throw invalid(connectString, `its chroot is an ${cause.message}`, cause);
  }
}

const invalid = (connectString: string, problem: string, cause?: Error): InvalidConnectStringError =>
  new InvalidConnectStringError(`connect string ${JSON.stringify(connectString)}: ${problem}`, { cause });
