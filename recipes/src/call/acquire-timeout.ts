/**
 * Combines a caller's signal and time limit into one signal. A wait then listens to that signal and rejects with its
 * reason.
 *
 * What must always hold: one deadline covers all steps of an `acquire`. (Curator's multi lock gives the whole time to
 * each lock.) A settled call leaves no timer or listener.
 */

import {
  type Clock,
  ConnectionLossError,
  type CuratorFramework,
  hasCode,
  InvalidArgumentError,
  type SessionId,
  type Stat,
  type Timer,
  ZooKeeperError,
} from 'zookeeper-client-ts';
import {
  checkOptions,
  followCall,
  type HasInternals,
  internalsOf,
  lendSpan,
  onAbort,
  optionNames,
  shareClasses,
  startLimit,
  toHex,
} from 'zookeeper-client-ts/internal';
import { keepSpare, silentSignalOf, takeSpare } from '../waiting/spare-signals.ts';
import { countWaiting, RECIPE_CALL_BYTES } from '../waiting/waiting-bytes.ts';

/** How long an `acquire` may wait. Without either, as long as it takes. */
export interface AcquireOptions {
  /** Aborting rejects with the signal's reason. Nothing is left behind. */
  readonly signal?: AbortSignal | undefined;
  /**
   * After this time the call rejects with {@link AcquireTimeoutError}. A lock first deletes its znode, but rejects
   * within a second even if the server is silent. 0: waits for no other holder, and a lock waits up to 5 s for a server.
   */
  readonly timeoutMs?: number | undefined;
}

/** It is marked pure, so that a bundle without barriers and queues lacks it. */
const OPTIONS = /* @__PURE__ */ optionNames<keyof AcquireOptions>({ signal: true, timeoutMs: true });

/**
 * Rejects misspelled options and non-objects, which would silently mean no time limit.
 * @throws InvalidArgumentError
 */
export const checkAcquireOptions = (call: string, options: AcquireOptions): void =>
  checkOptions(`${call}(options)`, options, OPTIONS);

/** @throws InvalidArgumentError if the time is negative or not a number */
export function checkTimeout(timeoutMs: number | undefined, argument = 'timeoutMs'): number {
  const limitMs = timeoutMs ?? Infinity;
  if (typeof limitMs === 'number' && limitMs >= 0) return limitMs;
  throw new InvalidArgumentError(argument, `${String(limitMs)} is not a number of ms from 0 on`);
}

/** The first contender for a lock, usually the holder. For a semaphore, the oldest lease. */
export interface FirstInLine {
  readonly znode: string;
  readonly sessionId: SessionId;
  /** The znode's data as UTF-8. Our locks store `host:pid` by default. */
  readonly data: string;
  /** When its znode was created, by the servers' clock. */
  readonly joinedAt: Date;
}

/** The wait exceeded `timeoutMs`. The call's znodes are deleted, or will be as soon as a server responds. */
export class AcquireTimeoutError extends ZooKeeperError {
  override readonly name = 'AcquireTimeoutError';
  override readonly code = 'ACQUIRE_TIMEOUT';
  readonly timeoutMs: number;
  /** Set by locks, if the server named it in time. Never set with `timeoutMs: 0`. */
  readonly firstInLine: FirstInLine | undefined;

  /** @param cause the connection problem, if there was one */
  constructor(path: string, timeoutMs: number, cause?: Error, firstInLine?: FirstInLine) {
    const why = firstInLine === undefined ? cause?.message : `first in line is ${describeContender(firstInLine)}`;
    super(`${path} was not granted within ${timeoutMs} ms${why === undefined ? '' : `: ${why}`}`, { path, cause });
    this.timeoutMs = timeoutMs;
    this.firstInLine = firstInLine;
  }
}

const DATA_CHARACTERS_MAX = 200;

/** Cuts a znode's data for a message. */
export const shorten = (data: string): string =>
  data.length > DATA_CHARACTERS_MAX ? `${data.slice(0, DATA_CHARACTERS_MAX)}…` : data;

const describeContender = ({ znode, sessionId, data, joinedAt }: FirstInLine): string =>
  `${znode} (session ${toHex(sessionId)}, data ${JSON.stringify(shorten(data))}, joined ${joinedAt.toISOString()})`;

export const toContender = (znode: string, data: Buffer, stat: Stat): FirstInLine => ({
  znode,
  sessionId: stat.ephemeralOwner,
  data: data.toString(),
  joinedAt: new Date(Number(stat.ctime)),
});

shareClasses({ AcquireTimeoutError });

type Client = Pick<CuratorFramework, 'clock' | 'connected' | 'lifecycle' | 'zookeeper'> & HasInternals;

interface Limit<T> extends AcquireOptions {
  /** Its clock keeps the time, and the error says why it could ask no server. */
  readonly client: Client;
  /** The recipe's path, for the error message. */
  readonly path: string;
  /**
   * Gives back a result that arrives after the call has rejected. With it, the call rejects at most {@link GRACE_MS}
   * after its limit or signal, and the wait cleans up in the background. A limit of 0 then leaves the wait
   * `attemptMs` for one attempt.
   */
  readonly undo?: ((result: T) => void) | undefined;
  /** Default: {@link GRACE_MS}. */
  readonly attemptMs?: number | undefined;
  /** The wait promises to drop its signal when it succeeds. A later wait may then get the same one. */
  readonly dropsSignal?: boolean | undefined;
  /** Reads whom the wait was for, for the error of a time-out. Needs `undo`. */
  readonly findFirst?: (() => Promise<FirstInLine | undefined>) | undefined;
  /** Ends the call as `signal` does. Many calls share it, so it costs a call nothing. */
  readonly outage?: AbortSignal | undefined;
  /** The size of the data that the call holds while it waits. */
  readonly dataBytes?: number | undefined;
  /** The call only waits for something that goes on anyway, so it is never refused for lack of memory. */
  readonly isUncounted?: boolean | undefined;
}

/** How long a call that was given up waits for the server to confirm its clean-up. */
const GRACE_MS = 750;

/**
 * Runs `work` with a signal that fires when the caller's does, with its reason, or when the time is up, with an
 * {@link AcquireTimeoutError}. Settles as `work` does, which must give up when its signal fires. What it leaves running
 * loses the caller's span.
 * @throws InvalidArgumentError if `timeoutMs` is negative or not a number; ThrottledOpError if too many calls wait
 */
export async function withinTime<T>(limit: Limit<T>, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const wait = (signal: AbortSignal) => lendSpan(() => work(signal));
  const { client } = limit;
  const { clock } = client;
  const limitMs = checkTimeout(limit.timeoutMs);
  limit.signal?.throwIfAborted();
  // A call that can be undone waits for a lock or a barrier, with a znode and a watch of its own.
  const bytes = (limit.undo === undefined ? 1 : 2) * RECIPE_CALL_BYTES + (limit.dataBytes ?? 0);
  const stopCounting = limit.isUncounted ? undefined : countWaiting(clock, limit.path, bytes, !limit.outage);
  try {
    const call =
      limit.signal === undefined && limitMs === Infinity
        ? wait(limit.outage ?? silentSignalOf(clock))
        : new Promise<T>((resolve, reject) =>
            new LimitedWait({ limit, client, clock, limitMs, resolve, reject }).run(wait),
          );
    return await followCall(clock, 'recipe', call);
  } catch (error) {
    if (hasCode(error, 'CLIENT_CLOSED')) await internalsOf(client).whenClosed();
    throw error;
  } finally {
    stopCounting?.();
  }
}

interface LimitedCall<T> {
  readonly limit: Limit<T>;
  readonly client: Client;
  readonly clock: Clock;
  readonly limitMs: number;
  readonly resolve: (result: T) => void;
  readonly reject: (error: unknown) => void;
}

/** A wait is given up by its signal or its limit. If it then does not end in time, it is abandoned. */
class LimitedWait<T> {
  readonly #call: LimitedCall<T>;
  readonly #controller: AbortController;
  #phase: 'waiting' | 'givenUp' | 'settled' = 'waiting';
  /** The limit, and later the grace. */
  #timer: Timer | undefined;
  #stopListening: (() => void) | undefined;
  #stopListeningToOutage: (() => void) | undefined;
  /** The look-up starts before the waiter deletes its znode, so as a rule its answer arrives first and delays nothing. */
  #finding: Promise<FirstInLine | undefined> | undefined;

  constructor(call: LimitedCall<T>) {
    this.#call = call;
    this.#controller = call.limit.dropsSignal ? takeSpare(call.clock) : new AbortController();
  }

  run(wait: (signal: AbortSignal) => Promise<T>): void {
    const { limit, clock, limitMs } = this.#call;
    const { signal, outage, undo, attemptMs = GRACE_MS } = limit;
    this.#stopListening = signal && onAbort(signal, () => this.#giveUp(signal.reason));
    this.#stopListeningToOutage = outage && onAbort(outage, () => this.#giveUp(outage.reason));
    if (limitMs === 0 && undo !== undefined) this.#timer = clock.after(attemptMs, () => this.#abandon());
    else if (Number.isFinite(limitMs)) this.#timer = startLimit(clock, limitMs, () => this.#onLimit());
    try {
      wait(this.#controller.signal).then(
        (result) => this.#onSuccess(result),
        (error: unknown) => this.#onFailure(error),
      );
    } catch (error) {
      this.#reject(error);
    }
  }

  #onLimit(): void {
    this.#giveUp(this.#toTimeout(whyOffline(this.#call.client)));
  }

  #giveUp(reason: unknown): void {
    if (this.#phase !== 'waiting') return;
    this.#phase = 'givenUp';
    this.#timer?.cancel();
    const { client, clock, limit } = this.#call;
    if (limit.undo !== undefined) this.#timer = clock.after(GRACE_MS, () => this.#abandon());
    // The limit may be that of a multi lock. If the look-up fails, the time-out is still the error to report.
    if (client.connected && isTimeout(reason)) this.#finding = limit.findFirst?.().catch(() => undefined);
    this.#controller.abort(reason);
  }

  #abandon(): void {
    const { client, limit } = this.#call;
    const cause = whyOffline(client) ?? new Error('the server does not answer');
    const reason = limit.signal?.aborted ? limit.signal.reason : this.#toTimeout(cause);
    this.#reject(reason);
    this.#controller.abort(reason);
  }

  #onSuccess(result: T): void {
    const { clock, limit, resolve } = this.#call;
    if (limit.dropsSignal && this.#phase === 'waiting') keepSpare(clock, this.#controller);
    if (this.#settle()) resolve(result);
    else limit.undo?.(result);
  }

  #onFailure(error: unknown): void {
    if (this.#finding === undefined || !isTimeout(error)) return this.#reject(error);
    const { path = '', timeoutMs } = error;
    void this.#finding.then((first) =>
      this.#reject(first ? new AcquireTimeoutError(path, timeoutMs, undefined, first) : error),
    );
  }

  #toTimeout(cause: Error | undefined): AcquireTimeoutError {
    return new AcquireTimeoutError(this.#call.limit.path, this.#call.limitMs, cause);
  }

  #reject(error: unknown): void {
    if (this.#settle()) this.#call.reject(error);
  }

  /** False if the call has settled before. */
  #settle(): boolean {
    if (this.#phase === 'settled') return false;
    this.#phase = 'settled';
    this.#timer?.cancel();
    this.#stopListening?.();
    this.#stopListeningToOutage?.();
    return true;
  }
}

const isTimeout = (error: unknown): error is AcquireTimeoutError =>
  hasCode<AcquireTimeoutError>(error, 'ACQUIRE_TIMEOUT');

/** Returns why the client is not connected, so that a timeout does not blame another holder. */
function whyOffline(client: Client): Error | undefined {
  if (client.connected) return undefined;
  if (client.lifecycle !== 'STARTED') return new Error('the client has not been started');
  const failures = new Map(client.zookeeper.connectFailures);
  return new ConnectionLossError('there is no connection to a server', { failures });
}
