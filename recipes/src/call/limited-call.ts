/**
 * The contract of the recipes' public calls: each takes `signal` and `timeoutMs`, and refuses options that are no object.
 * The work of a call sees one signal, which stands for both.
 */

import { type CuratorFramework, hasCode, OperationTimeoutError } from 'zookeeper-client-ts';
import {
  checkOptions,
  EXIT_CODE_MAX,
  internalsOf,
  isError,
  optionNames,
  unlessAborted,
  workloadOf,
} from 'zookeeper-client-ts/internal';
import { mayBeIgnored } from '../lifecycle/error-events.ts';
import { OutageLimit } from '../waiting/outage-limit.ts';
import { type AcquireTimeoutError, checkTimeout, withinTime } from './acquire-timeout.ts';

/**
 * How long a call may wait. Neither option undoes a write that was sent.
 * @inline
 */
export interface CallLimit {
  /** Aborting rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** After this time the call rejects with `OperationTimeoutError`. */
  readonly timeoutMs?: number | undefined;
}

const OPTIONS = /* @__PURE__ */ optionNames<keyof CallLimit>({ signal: true, timeoutMs: true });

/** For a call that does something before it waits. @throws InvalidArgumentError */
export function checkLimit(call: string, options: CallLimit): void {
  checkOptions(call, options, OPTIONS);
  checkTimeout(options.timeoutMs);
}

/**
 * The limit in the argument of a call that programs also use as a listener. It then gets an exit code, the name of a
 * signal, or an event, which set no limit. A number that is too large for an exit code is meant as `timeoutMs`.
 */
export function toListenerLimit(given: CallLimit | undefined): CallLimit {
  if (typeof given === 'number') return { timeoutMs: given > EXIT_CODE_MAX ? given : undefined };
  const { signal, timeoutMs } = given ?? {};
  return { signal: signal && typeof signal === 'object' ? signal : undefined, timeoutMs };
}

/**
 * The `start` of a recipe, which may be a listener, and need not be awaited. Wrong options leave the recipe as it is, and
 * their rejection must be handled: no `error` event reports it.
 */
export function startWith<T>(given: CallLimit, start: (limit: CallLimit) => Promise<T>): Promise<T> {
  return orRejection(() => {
    const limit = given?.constructor === Object ? given : toListenerLimit(given);
    checkLimit('start(options)', limit);
    return mayBeIgnored(start(limit));
  });
}

/** For a call that returns a promise, and must not be `async`: what it throws at once becomes a rejection. */
export function orRejection<T>(call: () => Promise<T>): Promise<T> {
  try {
    return call();
  } catch (error) {
    return Promise.reject(error);
  }
}

/** `work` starts at once, so calls take effect in their order. It must give up when its signal fires. */
type LimitedWork<T> = (signal: AbortSignal) => Promise<T>;

export interface RequestTerms {
  /** The size of the data that the call holds while it waits. */
  readonly dataBytes?: number | undefined;
  /** It waits for other processes, or makes any number of requests. So `operationTimeoutMs` limits only its wait for a server. */
  readonly mayTakeLong?: boolean | undefined;
  /** It changes nothing, so a drain does not wait for it. */
  readonly isRead?: boolean | undefined;
}

interface RunTerms extends Pick<RequestTerms, 'dataBytes'> {
  readonly outage?: AbortSignal;
  readonly defaultMs?: number | undefined;
  readonly isUncounted?: boolean;
}

const NO_TERMS = {};
export const READ: RequestTerms = { isRead: true };

/** The calls of one recipe. `call` is the signature to show in messages, such as `start(options)`. */
export class LimitedCalls {
  readonly #client: CuratorFramework;
  readonly #path: string;

  constructor(client: CuratorFramework, path: string) {
    this.#client = client;
    this.#path = path;
  }

  /** A call that waits for other clients. @throws AcquireTimeoutError */
  async waitForOthers<T>(call: string, options: CallLimit, work: LimitedWork<T>): Promise<T> {
    checkOptions(call, options, OPTIONS);
    const { signal, timeoutMs } = options;
    return await withinTime({ client: this.#client, path: this.#path, signal, timeoutMs }, work);
  }

  /** A call that waits for a server. Only its own options limit its time. @throws OperationTimeoutError */
  run<T>(call: string, options: CallLimit, work: LimitedWork<T>): Promise<T> {
    return this.#run(call, options, work, NO_TERMS);
  }

  /** {@link run} for a call that changes znodes, so a drain waits for it. */
  write<T>(call: string, options: CallLimit, work: LimitedWork<T>): Promise<T> {
    const endWrite = workloadOf(this.#client).addWrite();
    return this.run(call, options, work).finally(endWrite);
  }

  /**
   * A read or a write that may wait behind others of its client. It has the limits of a request, and they count from the
   * call: `operationTimeoutMs`, and in an outage the retry policy.
   * @throws OperationTimeoutError, ConnectionLossError
   */
  async request<T>(call: string, options: CallLimit, work: LimitedWork<T>, terms: RequestTerms = NO_TERMS): Promise<T> {
    const client = this.#client;
    const outage = OutageLimit.join(client);
    const endWrite = terms.isRead ? undefined : workloadOf(client).addWrite();
    try {
      const defaultMs = terms.mayTakeLong ? undefined : internalsOf(client).operationTimeoutMs;
      return await this.#run(call, options, work, { outage: outage.signal, defaultMs, dataBytes: terms.dataBytes });
    } finally {
      endWrite?.();
      outage.leave();
    }
  }

  async #run<T>(call: string, options: CallLimit, work: LimitedWork<T>, terms: RunTerms): Promise<T> {
    try {
      checkOptions(call, options, OPTIONS);
      const { outage, defaultMs, dataBytes, isUncounted } = terms;
      const { signal } = options;
      const timeoutMs = options.timeoutMs ?? defaultMs;
      const limit = { client: this.#client, path: this.#path, signal, timeoutMs, outage, dataBytes, isUncounted };
      return await withinTime(limit, work);
    } catch (error) {
      if (!hasCode<AcquireTimeoutError>(error, 'ACQUIRE_TIMEOUT') || error === options.signal?.reason) throw error;
      const { cause, timeoutMs } = error;
      const why = isError(cause) ? `: ${cause.message}` : '';
      const path = this.#path;
      throw new OperationTimeoutError(`${call} at ${path} did not finish within ${timeoutMs} ms${why}`, {
        path,
        cause,
      });
    }
  }

  /** Limits only the wait for `closed`: closing always goes on. The call may be a listener. */
  close(options: CallLimit | undefined, closed: Promise<void>, method = 'close'): Promise<void> {
    const call = `${method}(options)`;
    const { signal, timeoutMs } = toListenerLimit(options);
    if (signal === undefined && timeoutMs === undefined) return closed;
    // A signal that has fired before, or a wrong limit, rejects the call without waiting.
    closed.catch(() => undefined);
    return this.#run(call, { signal, timeoutMs }, (limit) => unlessAborted(closed, limit), { isUncounted: true });
  }
}
