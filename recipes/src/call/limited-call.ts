/**
 * The contract of the recipes' public calls: each takes `signal` and `timeoutMs`, and refuses options that are no object.
 * The work of a call sees one signal, which stands for both.
 */
import { type CuratorFramework, hasCode, OperationTimeoutError } from 'zookeeper-client-ts';
import { checkOptions, isError, optionNames, unlessAborted, warnOfMistake } from 'zookeeper-client-ts/internal';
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

const OPTIONS = optionNames<keyof CallLimit>({ signal: true, timeoutMs: true });

/** For a call that does something before it waits. @throws InvalidArgumentError */
export function checkLimit(call: string, options: CallLimit): void {
  checkOptions(call, options, OPTIONS);
  checkTimeout(options.timeoutMs);
}

/**
 * The limit in the argument of a call that programs also use as a listener. It then gets an exit code, the name of a
 * signal, or an event, which set no limit. A number above 0 was probably meant as one.
 */
export function toListenerLimit(call: string, given: CallLimit | undefined): CallLimit {
  if (typeof given === 'number' && given > 0)
    warnOfMistake(`${call} ignores the number ${given}: pass { timeoutMs } to limit it`, toListenerLimit);
  const { signal, timeoutMs } = given ?? {};
  return { signal: signal && typeof signal === 'object' ? signal : undefined, timeoutMs };
}

/** The options of `start`, which may be a listener. A plain object stays whole, so that its names are checked. */
export const toStartOptions = (given: CallLimit): CallLimit =>
  given?.constructor === Object ? given : toListenerLimit('start(options)', given);

/** `work` starts at once, so calls take effect in their order. It must give up when its signal fires. */
type Work<T> = (signal: AbortSignal) => Promise<T>;

/** The calls of one recipe. `call` is the signature to show in messages, such as `start(options)`. */
export class LimitedCalls {
  readonly #client: CuratorFramework;
  readonly #path: string;

  constructor(client: CuratorFramework, path: string) {
    this.#client = client;
    this.#path = path;
  }

  /** A call that waits for other clients. @throws AcquireTimeoutError */
  async waitForOthers<T>(call: string, options: CallLimit, work: Work<T>): Promise<T> {
    checkOptions(call, options, OPTIONS);
    const { signal, timeoutMs } = options;
    return await withinTime({ client: this.#client, path: this.#path, signal, timeoutMs }, work);
  }

  /** A call that waits for a server. @throws OperationTimeoutError */
  async run<T>(call: string, options: CallLimit, work: Work<T>): Promise<T> {
    try {
      return await this.waitForOthers(call, options, work);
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
    const { signal, timeoutMs } = toListenerLimit(call, options);
    if (signal === undefined && timeoutMs === undefined) return closed;
    // A signal that has fired before, or a wrong limit, rejects the call without waiting.
    closed.catch(() => undefined);
    return this.run(call, { signal, timeoutMs }, (limit) => unlessAborted(closed, limit));
  }
}
