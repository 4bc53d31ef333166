/** The options of the operations of `ZooKeeper`, and their names: callers in JavaScript may give others. */
import { OpCode, opCodeName, type WatcherType } from 'zookeeper-protocol-ts';
import { checkOptions, optionNames } from '../checks/option-checks.ts';
import type { Watcher } from '../session/watch-registry.ts';
import type { Reconfiguration, SessionCreateOptions } from './arguments.ts';
import type { CallOptions } from './call.ts';

/** Sets a one-shot watch: see {@link Watcher}. */
export interface WatchOptions extends CallOptions {
  readonly watcher?: Watcher | undefined;
}

/** How to list children. */
export interface ListOptions extends WatchOptions {
  /** Accepts a list of up to so many bytes, even if the client's own `replyBytesMax` is lower. */
  readonly replyBytesMax?: number | undefined;
}

/** Demands a version: the call is refused with `BadVersionError` if the znode has another. Any version without it. */
export interface VersionOptions extends CallOptions {
  readonly version?: number | undefined;
}

/** Which watches of a path are removed. */
export interface SessionRemoveWatchesOptions extends CallOptions {
  /** The watcher to remove. By default, all watchers of the path. */
  readonly watcher?: Watcher | undefined;
  /**
   * `WatcherType.Any` by default. `Data` matches the watches of getData and exists, `Children` those of getChildren.
   */
  readonly type?: WatcherType | undefined;
  /** Removes the watch only in the client. The server keeps it, and its events are ignored. */
  readonly local?: boolean | undefined;
}

const CALL = { signal: true, timeoutMs: true } as const;
const PLAIN = optionNames<keyof CallOptions>(CALL);
const CREATE = optionNames<keyof (CallOptions & SessionCreateOptions)>({
  ...CALL,
  data: true,
  mode: true,
  acl: true,
  ttlMs: true,
});
const VERSION = optionNames<keyof VersionOptions>({ ...CALL, version: true });
const WATCH = optionNames<keyof WatchOptions>({ ...CALL, watcher: true });

const BY_OPERATION: ReadonlyMap<OpCode, ReadonlySet<string>> = new Map([
  [OpCode.create2, CREATE],
  [OpCode.createContainer, CREATE],
  [OpCode.createTTL, CREATE],
  [OpCode.delete, VERSION],
  [OpCode.setData, VERSION],
  [OpCode.setACL, VERSION],
  [OpCode.exists, WATCH],
  [OpCode.getData, WATCH],
  [OpCode.getChildren2, optionNames<keyof ListOptions>({ ...CALL, watcher: true, replyBytesMax: true })],
  [OpCode.addWatch, optionNames<keyof CallOptions | 'recursive'>({ ...CALL, recursive: true })],
  [
    OpCode.removeWatches,
    optionNames<keyof SessionRemoveWatchesOptions>({ ...CALL, watcher: true, type: true, local: true }),
  ],
  [
    OpCode.reconfig,
    optionNames<keyof (CallOptions & Reconfiguration)>({
      ...CALL,
      joining: true,
      leaving: true,
      newMembers: true,
      fromConfig: true,
    }),
  ],
]);

/** What messages call each operation. Built once, because every call checks its options. */
const CALL_NAMES = new Map(Object.values(OpCode).map((opCode) => [opCode, `the call of ${opCodeName(opCode)}`]));

export const checkCallOptions = (opCode: OpCode, options: CallOptions): void =>
  checkOptions(CALL_NAMES.get(opCode) ?? 'the call', options, BY_OPERATION.get(opCode) ?? PLAIN);
