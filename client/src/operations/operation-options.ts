import { type OptionNames, optionNames } from '../checks/option-checks.ts';
import type { LostWrite } from '../resend/lost-writes.ts';
import type { Caller } from '../zookeeper/call.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import { FATE, type Fate, ONE_ATTEMPT } from './call-fate.ts';

/**
 * The options that every operation of `CuratorFramework` accepts.
 * @inline
 */
export interface OperationOptions {
  /** Aborting rejects with the signal's reason. A request already sent is not undone. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Rejects with {@link OperationTimeoutError} this many ms after the call, retries included. A request already sent is
   * not undone. The client's `operationTimeoutMs` by default.
   */
  readonly timeoutMs?: number | undefined;
  /** @internal */
  readonly [FATE]?: Fate | undefined;
  /** @internal Any truthy value. It is no flag that programs could misspell. */
  readonly [ONE_ATTEMPT]?: unknown;
}

/** Like `optionNames`, and adds the options that every operation has. */
export const operationOptionNames = <Name extends PropertyKey>(
  own: Readonly<Record<Exclude<Name, symbol | keyof OperationOptions>, true | 'flag'>>,
): OptionNames => optionNames<string>({ ...own, signal: true, timeoutMs: true });

export const OPERATION_OPTIONS = operationOptionNames<keyof OperationOptions>({});

export interface RetryingCaller extends Caller {
  /** Makes the next attempt depend on what has become of this write. */
  lookFirst(lost: LostWrite): void;
}

/** One attempt of an operation. It makes one request at a time, and names `caller` in each. */
export type CallAttempt<T> = (zk: ZooKeeper, caller: RetryingCaller) => Promise<T>;
