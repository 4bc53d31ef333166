/** Validates arguments before a request is sent. Each error names the invalid argument. */
import {
  type Acl,
  CreateMode,
  type CreateRequest,
  type CreateTtlRequest,
  hasTtl,
  type InvalidPathError,
  isCreateMode,
  isSequential,
  NO_SESSION,
  OPEN_ACL,
  OpCode,
  PASSWORD_BYTES,
  type SessionId,
  validatePath,
  WatcherType,
} from 'zookeeper-protocol-ts';
import { InvalidArgumentError } from '../errors/errors.ts';
import type { Chroot } from '../session/chroot.ts';
import type { ZookeeperCompatibility } from '../session/features/server-features.ts';
import type { Creator } from '../session/request/session-request.ts';
import type { Watcher } from '../session/watch-registry.ts';
import { CREATOR } from './ephemeral-writes.ts';

/** How a znode is created. */
export interface SessionCreateOptions {
  /** Strings are sent as UTF-8. Empty by default. */
  readonly data?: Uint8Array | string | undefined;
  /** `CreateMode.PERSISTENT` by default. */
  readonly mode?: CreateMode | undefined;
  /** Open to everybody by default. */
  readonly acl?: readonly Acl[] | undefined;
  /** For the TTL modes only: how long an unmodified znode without children survives, ms. The server must allow TTLs. */
  readonly ttlMs?: number | undefined;
  /** @internal */
  readonly [CREATOR]?: Creator | undefined;
}

/** A change of the ensemble: either joining and leaving servers, or a complete list of members. */
export interface Reconfiguration {
  /** `server.4=host:2888:3888:participant;2181` for each server that joins, or changes. */
  readonly joining?: readonly string[] | undefined;
  /** The numbers of the servers that leave. */
  readonly leaving?: readonly string[] | undefined;
  /** The complete list of servers, in the format of `joining`. Excludes `joining` and `leaving`. */
  readonly newMembers?: readonly string[] | undefined;
  /** Refused with `BadVersionError` unless this is the version of the present configuration. Any version without it. */
  readonly fromConfig?: bigint | undefined;
}

/** 40 bits on disk. */
const TTL_MS_MAX = 0xff_ffff_ffff;
export const EMPTY = Buffer.alloc(0);

export function checkPath(path: string, argument = 'path', { sequential = false } = {}): string {
  try {
    return validatePath(path, { sequential });
  } catch (cause) {
    // It throws nothing else.
    const { message, path: given } = cause as InvalidPathError;
    throw new InvalidArgumentError(argument, message, { path: given, cause });
  }
}

/** Returns -1, which means any version on the wire, if no version is given. */
export function checkVersion(version: number | undefined, argument = 'version'): number {
  if (version === undefined) return -1;
  if (typeof version === 'number' && (version | 0) === version) return version;
  throw new InvalidArgumentError(argument, `${String(version)} is not a 32-bit integer`);
}

export function toBytes(data: Uint8Array | string | undefined, argument = 'data'): Uint8Array {
  if (data === undefined) return EMPTY;
  if (typeof data === 'string') return Buffer.from(data, 'utf8');
  if (data instanceof Uint8Array) return data;
  throw new InvalidArgumentError(argument, 'neither bytes nor a string');
}

/** A request is sent later, and the caller may have filled its buffer again by then. */
export const toOwnBytes = (data: Uint8Array | string | undefined, argument = 'data'): Uint8Array =>
  data instanceof Uint8Array && data.length > 0 ? Buffer.from(data) : toBytes(data, argument);

/** For a write that replaces data. A value that is missing by mistake must not empty the znode. */
export function checkNewData(data: Uint8Array | string | undefined, argument = 'data'): Uint8Array | string {
  if (data !== undefined && data !== null) return data;
  throw new InvalidArgumentError(argument, `${data} would empty the znode: pass '' if that is meant`);
}

/** Returns a copy, because the caller may change the list before it is sent. */
export function checkAcl(acl: readonly Acl[], argument = 'acl'): readonly Acl[] {
  if (acl === OPEN_ACL) return acl;
  if (!Array.isArray(acl) || acl.length === 0)
    throw new InvalidArgumentError(argument, 'an ACL needs at least one entry');
  for (const [index, entry] of acl.entries()) checkAclEntry(entry, `${argument}[${index}]`);
  return acl.map(({ perms, id }) => ({ perms, id: { scheme: id.scheme, id: id.id } }));
}

function checkAclEntry(entry: Acl | undefined, argument: string): void {
  const perms: unknown = entry?.perms;
  if (typeof perms !== 'number' || !Number.isInteger(perms) || perms < 0 || perms > 31) {
    throw new InvalidArgumentError(`${argument}.perms`, `${String(perms)} is not a sum of Permissions, 0 to 31`);
  }
  const scheme: unknown = entry?.id?.scheme;
  if (typeof scheme !== 'string' || scheme === '')
    throw new InvalidArgumentError(`${argument}.id.scheme`, 'not a name');
  if (typeof entry?.id.id !== 'string') throw new InvalidArgumentError(`${argument}.id.id`, 'not a string');
}

export function checkMode(mode: CreateMode, argument = 'mode'): CreateMode {
  if (isCreateMode(mode)) return mode;
  throw new InvalidArgumentError(argument, `${String(mode)} is not a CreateMode`);
}

/** Requires a time to live for the TTL modes, and rejects one for other modes. */
export function checkTtl(mode: CreateMode, ttlMs: number | undefined, argument = 'ttlMs'): number | undefined {
  if (hasTtl(mode)) {
    if (ttlMs === undefined) throw new InvalidArgumentError(argument, 'this mode needs one');
    return checkMs(ttlMs, argument, { max: TTL_MS_MAX });
  }
  if (ttlMs !== undefined) throw new InvalidArgumentError(argument, 'only the TTL modes have one');
  return undefined;
}

export function checkWatcher(watcher: Watcher | undefined, { isRequired = false } = {}): Watcher | undefined {
  if (isRequired && watcher === undefined) throw new InvalidArgumentError('watcher', 'it is required');
  if (watcher === undefined || typeof watcher === 'function') return watcher;
  throw new InvalidArgumentError('watcher', 'not a function');
}

/** Anything that behaves like an `AbortSignal` will do. */
export function checkSignal(signal: AbortSignal | undefined): AbortSignal | undefined {
  if (signal === undefined) return undefined;
  if (typeof signal?.addEventListener === 'function' && typeof signal.aborted === 'boolean') return signal;
  throw new InvalidArgumentError('signal', 'not an AbortSignal');
}

export function checkBoolean(value: boolean | undefined, argument: string): void {
  if (value !== undefined && typeof value !== 'boolean') {
    throw new InvalidArgumentError(argument, `${String(value)} is neither true nor false`);
  }
}

/**
 * The servers of a reconfig in wire format, or null for none. An empty string would be a server without a name
 * (CURATOR-583).
 */
export function toServerList(servers: readonly string[] | undefined, argument: string): string | null {
  if (servers === undefined) return null;
  if (!Array.isArray(servers) || servers.some((server) => typeof server !== 'string' || server === '')) {
    throw new InvalidArgumentError(argument, 'not a list of servers');
  }
  return servers.length === 0 ? null : servers.join(',');
}

/** Checks that a duration in ms is an integer from `min` to `max`. */
export function checkMs(ms: number, argument: string, { min = 1, max = 0x7fff_ffff } = {}): number {
  if (Number.isInteger(ms) && ms >= min && ms <= max) return ms;
  throw new InvalidArgumentError(argument, `${String(ms)} is not a whole number of ms from ${min} to ${max}`);
}

/** A create in wire format, alone or inside a multi. */
export type WireCreate =
  | { readonly type: typeof OpCode.create2 | typeof OpCode.createContainer; readonly request: CreateRequest }
  | { readonly type: typeof OpCode.createTTL; readonly request: CreateTtlRequest };

/** How paths and data get into a request. */
export interface Wiring {
  readonly chroot: Chroot;
  readonly toData: typeof toBytes;
}

/**
 * The operation depends on the mode, as in ZooKeeper's Java client.
 * @param prefix of the arguments' names in messages
 */
export function toWireCreate(
  path: string,
  { data, mode = CreateMode.PERSISTENT, acl = OPEN_ACL, ttlMs }: SessionCreateOptions,
  { chroot, toData }: Wiring,
  prefix = '',
): WireCreate {
  checkMode(mode, `${prefix}mode`);
  const sequential = isSequential(mode);
  const request: CreateRequest = {
    path: chroot.toServer(checkPath(path, `${prefix}path`, { sequential }), { sequential }),
    data: toData(data, `${prefix}data`),
    acl: checkAcl(acl, `${prefix}acl`),
    flags: mode,
  };
  const ttl = checkTtl(mode, ttlMs, `${prefix}ttlMs`);
  if (ttl !== undefined) return { type: OpCode.createTTL, request: { ...request, ttlMs: ttl } };
  return { type: mode === CreateMode.CONTAINER ? OpCode.createContainer : OpCode.create2, request };
}

const watcherTypes: ReadonlySet<WatcherType> = new Set(Object.values(WatcherType));

export function checkWatcherType(type: WatcherType): void {
  if (!watcherTypes.has(type)) throw new InvalidArgumentError('type', `${String(type)} is not a WatcherType`);
}

export function checkSession({ id, password }: { id: SessionId; password: Uint8Array }): {
  id: SessionId;
  password: Buffer;
} {
  if (typeof id !== 'bigint' || id === NO_SESSION) throw new InvalidArgumentError('session.id', 'not a session id');
  if (!(password instanceof Uint8Array)) throw new InvalidArgumentError('session.password', 'not bytes');
  if (password.length !== PASSWORD_BYTES) {
    throw new InvalidArgumentError(
      'session.password',
      `${password.length} bytes where a password has ${PASSWORD_BYTES}`,
    );
  }
  return { id, password: Buffer.from(password) };
}

export function checkCompatibility(compatibility: ZookeeperCompatibility | undefined): void {
  if (compatibility === undefined || compatibility === 'LATEST' || compatibility === 'ZOOKEEPER_3_5') return;
  throw new InvalidArgumentError('zookeeperCompatibility', `${String(compatibility)} is not LATEST or ZOOKEEPER_3_5`);
}

export function checkFrameBytes(bytes: number | undefined, option: string): number | undefined {
  if (bytes === undefined || (Number.isInteger(bytes) && bytes >= 1024 && bytes <= 0x7fff_ffff)) return bytes;
  throw new InvalidArgumentError(option, `${String(bytes)} is not a whole number of bytes from 1024 on`);
}

export function checkScheme(scheme: unknown): void {
  if (typeof scheme !== 'string' || scheme === '') throw new InvalidArgumentError('scheme', 'must be a name');
}
