import {
  AddWatchMode,
  ErrorCode,
  type JuteWriter,
  MarshallingError,
  operations,
  WatcherType,
} from 'zookeeper-protocol-ts';
import type { WatchTable } from '../watch/watch-table.ts';
import type { ClientRequest, Origin } from './request.ts';

/**
 * Requests that add, check or remove a watch of the requesting connection. The znode need not exist. They need no
 * permission, because ACLs are checked when an event fires.
 */

/** The reply to a request whose watch exceeds a memory limit. Clients don't retry this code. */
export const WATCH_REFUSED = ErrorCode.QUOTA_EXCEEDED;

/** Adds a persistent watch. */
export function addWatch<O extends Origin>(
  request: ClientRequest<O>,
  watches: WatchTable<O>,
  writer: JuteWriter,
): ErrorCode {
  const { path, mode } = operations.addWatch.request.read(request.body);
  if (mode !== AddWatchMode.PERSISTENT && mode !== AddWatchMode.PERSISTENT_RECURSIVE) {
    throw new MarshallingError(`${mode} is not a mode of addWatch`);
  }
  if (!watches.addPersistent(path, mode, request.origin)) return WATCH_REFUSED;
  operations.addWatch.response.write(writer, { err: ErrorCode.OK });
  return ErrorCode.OK;
}

/**
 * Checks whether the connection has such a watch. The Java client sends this instead of removeWatches when it removes a
 * single watcher.
 */
export function checkWatches<O extends Origin>(request: ClientRequest<O>, watches: WatchTable<O>): ErrorCode {
  const { path, type } = operations.checkWatches.request.read(request.body);
  return watches.has(path, watcherType(type), request.origin) ? ErrorCode.OK : ErrorCode.NO_WATCHER;
}

/** Removes a watch of the connection without sending an event. */
export function removeWatches<O extends Origin>(request: ClientRequest<O>, watches: WatchTable<O>): ErrorCode {
  const { path, type } = operations.removeWatches.request.read(request.body);
  return watches.remove(path, watcherType(type), request.origin) ? ErrorCode.OK : ErrorCode.NO_WATCHER;
}

const TYPES: ReadonlyMap<number, WatcherType> = new Map(Object.values(WatcherType).map((type) => [type, type]));

function watcherType(type: number): WatcherType {
  const known = TYPES.get(type);
  if (known === undefined) throw new MarshallingError(`${type} is not a type of watcher`);
  return known;
}
