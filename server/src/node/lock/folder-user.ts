import { randomBytes } from 'node:crypto';
import { readlinkSync } from 'node:fs';
import { hostname } from 'node:os';
import { FOREGROUND } from './pid-file.ts';

/**
 * A process that uses a data folder. The socket's name holds all details, because a frozen process can't answer
 * requests:
 *
 *     <time and random digits>.<zkserver or program>.<process id>.<process namespace>.<host>
 */
export interface FolderUser {
  /** A `zkserver`, and not a program that contains a server. */
  readonly isZkserver: boolean;
  readonly pid: number;
  /** Where the process id is valid: each container has a namespace of its own. Empty where the system has none. */
  readonly namespace: string;
  readonly host: string;
}

/** Longer host names are truncated, because socket paths must be short. */
const HOST_LENGTH_MAX = 24;

/** Returns a unique name for this process. Names sort by creation time, if the clocks agree. */
export function newFolderUserName(): string {
  const ticket = Date.now().toString(36).padStart(9, '0') + randomBytes(3).toString('hex');
  const program = process.argv.includes(FOREGROUND) ? 'zkserver' : 'program';
  return [ticket, program, process.pid, ownNamespace(), ownHost()].join('.');
}

/** Parses a socket name. Returns undefined for an unknown format, which a later version may use. */
export function parseFolderUser(name: string): FolderUser | undefined {
  const [, program, pid, namespace = '', host = ''] = /\.(zkserver|program)\.(\d+)\.(\d*)\.([\w-]*)$/.exec(name) ?? [];
  return pid === undefined ? undefined : { isZkserver: program === 'zkserver', pid: Number(pid), namespace, host };
}

/** Whether its process id is valid here. */
export const isOfThisNamespace = ({ namespace }: FolderUser): boolean => namespace === ownNamespace();

/** Whether it ran on this machine, or on one of the same name. */
export const isOfThisHost = ({ host }: FolderUser): boolean => host === ownHost();

/** Describes the process for messages, such as `process 4711`. */
export function describeFolderUser(user: FolderUser | undefined): string {
  if (user === undefined) return 'another process';
  if (!isOfThisNamespace(user)) return `process ${user.pid} of another container (host ${user.host})`;
  return user.pid === process.pid ? `this same process (${user.pid})` : `process ${user.pid}`;
}

function ownHost(): string {
  try {
    return hostname()
      .replace(/\..*$/, '')
      .replace(/[^\w-]/g, '-')
      .slice(0, HOST_LENGTH_MAX);
  } catch {
    // A sandbox may refuse the name. The lock works without it.
    return 'unknown';
  }
}

function ownNamespace(): string {
  try {
    return /\d+/.exec(readlinkSync('/proc/self/ns/pid'))?.[0] ?? '';
  } catch {
    // Not Linux: a process id is valid on the whole machine.
    return '';
  }
}
