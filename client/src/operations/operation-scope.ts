/**
 * What an operation works with: its client's retry loop, namespace and defaults. One scope for each view of a client.
 */

import type { WatcherType } from 'zookeeper-protocol-ts';
import type { SchemaSet } from '../schema/schema-set.ts';
import type { Watcher } from '../session/watch-registry.ts';
import type { Caller } from '../zookeeper/call.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import type { ACLProvider } from './acl-provider.ts';
import type { Compression } from './compression.ts';
import type { Namespace } from './namespace.ts';
import type { CallAttempt, OperationOptions } from './operation-options.ts';
import type { WatcherRecord } from './watcher-record.ts';

export interface OperationScope {
  readonly namespace: Namespace;
  /** What create and setData write when they are given no data. */
  readonly defaultData: Uint8Array;
  readonly aclProvider: ACLProvider;
  readonly compression: Compression;
  /** The rules for paths, if there are any. */
  readonly schemaSet: SchemaSet | undefined;
  /** 0 ≤ x < 1. */
  readonly random: () => number;
  /** False if the program wants no containers as parents. What the servers refuse is in the table of features. */
  readonly containers: boolean;
  readonly unwantedZnodes: UnwantedZnodes;
  /** The pending calls of `addWatch`, of all views. */
  readonly pendingAdds: Set<PendingAdd>;
  /** Receives the events of reads with `watched`, with the user's paths. */
  readonly defaultWatcher: Watcher;
  /** Records the view's one-shot watches, if the view can remove them. */
  readonly watcherRecord: WatcherRecord | undefined;
  /**
   * The current session, for operations that need no connection.
   * @throws IllegalStateError, ClientClosedError, SessionFailedError
   */
  readonly zookeeper: ZooKeeper;
  /** The time limit of a call that names none. */
  readonly timeoutMs: number | undefined;
  /**
   * Runs a retried call. It ensures that the namespace's znode has been created before each attempt.
   * @param dataBytes the size of the data that the call holds
   */
  call<T>(attempt: CallAttempt<T>, options: OperationOptions, dataBytes?: number): Promise<T>;
  /** A drain waits for a write until the result is called. Undefined if it does not wait for this one. */
  addWrite(options: OperationOptions): (() => void) | undefined;
  /** Creates the namespace's own znode if it is missing. */
  restoreNamespace(zk: ZooKeeper, caller: Caller): Promise<void>;
  /**
   * Continues a failed call in the background until it succeeds, the server refuses (an `error` event) or the client
   * closes.
   */
  guarantee(attempt: (zk: ZooKeeper) => Promise<void>): void;
  /** Emits an `error` event. */
  report(error: unknown): void;
}

/** {@link OperationScope.call} for a write that needs no preparation. */
export async function callToWrite<T>(
  scope: OperationScope,
  attempt: CallAttempt<T>,
  options: OperationOptions,
): Promise<T> {
  const endWrite = scope.addWrite(options);
  try {
    return await scope.call(attempt, options);
  } finally {
    endWrite?.();
  }
}

/** A call of `addWatch` that a removal may overrule. Path and watcher are those that the session receives. */
export interface PendingAdd {
  readonly path: string;
  readonly watcher: Watcher;
  readonly type: WatcherType;
  readonly overrule: () => void;
}

/** Parent → the ids of abandoned protected znodes that may exist below it. One listing of the parent finds them all. */
export type UnwantedZnodes = Map<string, Set<string>>;
