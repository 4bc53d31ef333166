/** The one door through which recipes, streams and the shutdown reach what a client does not show to programs. */

import type { Access } from './connection/access.ts';
import type { FrameLimits } from './connection/frame-limits.ts';
import type { Loss } from './connection/loss-lines.ts';
import type { WatchScope } from './connection/watch-scope.ts';
import type { Workload } from './drain/workload.ts';
import type { GetDataOptions } from './operations/get-data.ts';
import type { OperationScope } from './operations/operation-scope.ts';
import type { ConnectionState } from './session/connection-state.ts';
import type { Origin } from './telemetry/failure-line.ts';
import type { LogEntry, LogLevel } from './telemetry/logger.ts';

/** All copies of this package share the key. */
export const INTERNALS: unique symbol = Symbol.for('curator-ts.internals');

export interface HasInternals<Client = unknown> {
  /** @internal */
  readonly [INTERNALS]: ClientInternals<Client>;
}

export const internalsOf = <Client>(client: HasInternals<Client>): ClientInternals<Client> => client[INTERNALS];

export const isClient = (value: unknown): value is HasInternals => INTERNALS in Object(value);

/** Short for the two members that most recipes use. */
export const bookkeeping = <Client>(client: HasInternals<Client>): Client => client[INTERNALS].bookkeeping;
export const workloadOf = (client: HasInternals): Workload => client[INTERNALS].workload;

/** Those of one client, or of one view of it. */
export interface ClientInternals<Client> {
  // Settings.

  /** 0 ≤ x < 1. */
  readonly random: () => number;
  /** What a lock stores in its znode. `defaultData` if that is set, even to empty; otherwise `host:pid`. */
  readonly lockData: Uint8Array;
  /** `host:pid`, if the ports know it. */
  readonly processName: string | undefined;
  readonly reentrant: boolean | undefined;
  readonly operationTimeoutMs: number | undefined;
  readonly frameLimits: FrameLimits;
  /** Only a started client has it. */
  readonly access: Access;
  /** A view neither starts nor closes the connection. */
  readonly isView: boolean;

  // Requests.

  /**
   * The view for a recipe's own bookkeeping, such as a release or an acknowledgement. Its calls outlast any outage that
   * their session outlasts: they ignore `operationTimeoutMs` and the retry policy, and wait for a server with a quorum.
   * Once the session is lost, the retry policy decides.
   */
  readonly bookkeeping: Client;
  /** For `EphemeralBatches`. Its user makes that, so that other programs' bundles lack it. */
  readonly operationScope: OperationScope;
  readonly watchScope: WatchScope;
  /** A promise while the client deletes in the background what failed calls have left. */
  readonly cleanUp: Promise<void> | undefined;
  /**
   * Converts stored data into what `getData` returns with the same option.
   * @throws DataInconsistencyError if it was not compressed, or is damaged
   */
  decompress(path: string, stored: Buffer, options?: Pick<GetDataOptions, 'decompressed'>): Promise<Buffer>;

  // When ownerships end.

  /** Rises with each change of the connection state. While it stays, events have come in order. */
  readonly stateChanges: number;
  /** Whether the error policy is `lease`. */
  readonly hasLeasePolicy: boolean;
  /**
   * The time on the clock until which an ownership outlasts SUSPENDED and READ_ONLY. -Infinity unless the policy is
   * `lease`, and the lease is promised or proven.
   */
  readonly graceEnd: number;
  /** When ownerships end in any state, because the client proves its lease. Otherwise Infinity. */
  readonly proofEnd: number;
  /** Calls `listener` when {@link graceEnd} or {@link proofEnd} falls without a change of the state. */
  onGraceCancelled(listener: () => void): () => void;
  /** Whether recipes should give up what they hold, once {@link graceEnd} has passed. */
  isErrorState(state: ConnectionState): boolean;

  // Reports.

  /**
   * Emits a background failure as an `error` event, or logs it if there is no listener.
   * @param where the fields of the log line. Its `line` says which code of the program has failed, or which item
   */
  reportError(error: unknown, where?: Origin): void;
  /**
   * Logs a line, and adds the client's fields. Calls `toEntry` only if the level is enabled. A `notice` has the level
   * `info` and an `alert` the level `warn`, and a client without a logger prints both.
   */
  log(kind: LogLevel | 'notice' | 'alert', toEntry: () => LogEntry): void;
  /** Prints what was lost, if the client has no logger. */
  noteLoss(loss: Loss): void;

  // The end.

  readonly workload: Workload;
  /** As `close`, but it awaits all callbacks, also one that has called it. */
  drainAndClose(timeoutMs: number | undefined): Promise<void>;
  /** Waits for `close` to end the session, for a second at most. Await it before rejecting pending calls. */
  whenClosed(): Promise<void>;
  /**
   * From now on the client's sessions end by their timeouts, even if the process is known to be dead.
   * @throws InvalidArgumentError; FolderError
   */
  outlastProcess(): void;
}
