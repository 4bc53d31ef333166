/**
 * One call of `CuratorFramework`, over all its attempts (Curator's `RetryLoop`). Its promise settles exactly once: by
 * the outcome of an attempt, by its signal, by its time limit, by the end of its bound session, or by `close()`.
 *
 * What must always hold:
 * - At most one attempt runs. No ending waits for it, but each withdraws its request, unless that was sent already.
 * - After `close()`, a call rejects only when the session is closed. Otherwise its caller could exit the process, and
 *   leave the session and its ephemerals behind.
 * - A settled call has no timer and no listener.
 * - A write that got no reply is sent again only if it was not applied, unless its caller finds that out itself.
 */

import { CALL_BYTES, mayWait, TOO_MANY_WAIT } from '../checks/memory-limits.ts';
import { type ListenerEntry, ListenerList } from '../collections/listener-list.ts';
import {
  ConnectionLossError,
  closedMeanwhile,
  hasCode,
  InvalidArgumentError,
  isZooKeeperError,
  OperationTimeoutError,
} from '../errors/errors.ts';
import { isRetryable, isTransient } from '../errors/failure-table.ts';
import { onAbort } from '../events/on-abort.ts';
import { FATE, ONE_ATTEMPT } from '../operations/call-fate.ts';
import type { CallAttempt, OperationOptions, RetryingCaller } from '../operations/operation-options.ts';
import { type LostWrite, LostWrites, unknownOutcome } from '../resend/lost-writes.ts';
import type { ConnectionState } from '../session/connection-state.ts';
import { type Clock, startLimit, type Timer } from '../session/ports.ts';
import { describeError } from '../telemetry/logger.ts';
import { followCall } from '../test-time/waits.ts';
import { checkMs, checkSignal } from '../zookeeper/arguments.ts';
import type { Caller } from '../zookeeper/call.ts';
import { publishRetry } from '../zookeeper/diagnostics.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import type { RetryPolicy } from './retry-policy.ts';

/** What the calls of one view of a client have in common. */
export interface CallTerms {
  /** The only session in which they may run. */
  readonly session: { assertAlive(zk: ZooKeeper): void } | undefined;
  /** How long they go on regardless of the retry policy: not at all, while their session lives, or until `close()`. */
  readonly lasting: 'no' | 'session' | 'client';
}

/** What calls need of their client. */
export interface CallHost {
  readonly clock: Clock;
  readonly random: () => number;
  readonly connectionTimeoutMs: number;
  readonly state: ConnectionState | undefined;
  readonly connected: boolean;
  /** @throws IllegalStateError, ClientClosedError */
  readonly zookeeper: ZooKeeper;
  readonly lifecycle: string;
  assertStarted(): void;
  whenClosed(): Promise<void>;
  connectionLoss(waitedMs: number): ConnectionLossError;
}

interface CallSettings {
  readonly retryPolicy: RetryPolicy;
  readonly operationTimeoutMs: number | undefined;
  readonly logRetry: (line: string) => void;
}

interface PendingCall {
  /** The client's state, session or lifecycle may have changed. */
  review(): void;
}

/** The pending calls of a client and its views. */
export class RetriedCalls {
  readonly host: CallHost;
  readonly settings: CallSettings;
  readonly pending = new ListenerList<PendingCall>();
  readonly lostWrites = new LostWrites(() => this.review());
  /** The size of the calls that wait for a connection, or for their next attempt. */
  waitingBytes = 0;

  constructor(host: CallHost, settings: CallSettings) {
    this.host = host;
    this.settings = settings;
  }

  /**
   * Retries until an attempt succeeds, the error is not retryable, or the policy gives up. Each attempt gets the current
   * handle, and fails if there is no connection within the connection timeout.
   * @param dataBytes the size of the data that the call holds while it waits
   */
  run<T>(attempt: CallAttempt<T>, options: OperationOptions, terms: CallTerms, dataBytes = 0): Promise<T> {
    const call = new Promise<T>((resolve, reject) => {
      if (this.host.lifecycle === 'STOPPED') {
        this.host
          .whenClosed()
          .then(() => this.host.assertStarted())
          .catch(reject);
      } else {
        new RetriedCall(this, attempt, options, terms, dataBytes, resolve, reject).start();
      }
    });
    return followCall(this.host.clock, 'client', call);
  }

  /** Lets each call go on or end, after a change of the client's state, session or lifecycle. */
  review(): void {
    for (const call of this.pending) call.review();
  }
}

/**
 * Marks the error of a call that has given up. A call around it doesn't start again with such an error, so that nested
 * calls don't multiply their attempts (CURATOR-559). The inner one may be that of another copy of this package.
 */
const GIVEN_UP = Symbol.for('curator-ts.given-up');

const asGivenUp = (error: Error): Error => Object.defineProperty(error, GIVEN_UP, { value: true });

/** The pause between the attempts of a lasting call, whatever the retry policy says (CURATOR-209). */
const LASTING_PAUSE_MS = 1000;

class RetriedCall<T> implements RetryingCaller, PendingCall {
  request: Caller['request'];
  givenUp: Caller['givenUp'];
  attemptNumber = 0;
  readonly #calls: RetriedCalls;
  readonly #attempt: CallAttempt<T>;
  readonly #options: OperationOptions;
  readonly #terms: CallTerms;
  readonly #dataBytes: number;
  readonly #resolve: (result: T) => void;
  readonly #reject: (reason: unknown) => void;
  /** The handle of the session in which the call began. */
  readonly #firstHandle: ZooKeeper;
  readonly #startedAt: number;
  #phase: 'attempting' | 'connecting' | 'pausing' | 'settled' = 'attempting';
  /** Ends `connecting` or `pausing`. The call counts among the waiting bytes for as long as it has this timer. */
  #phaseTimer: Timer | undefined;
  #resume: ((isConnected: boolean) => void) | undefined;
  #limit: Timer | undefined;
  #entry: ListenerEntry<PendingCall> | undefined;
  #stopWaiting: (() => void) | undefined;
  /** The failures that the retry policy was asked about. */
  #retryCount = 0;
  /** An earlier attempt may have applied a write, and a read-only server can't say. */
  #needsQuorum = false;
  /** The write of the last attempt, if it got no reply. */
  #lost: LostWrite | undefined;

  constructor(
    calls: RetriedCalls,
    attempt: CallAttempt<T>,
    options: OperationOptions,
    terms: CallTerms,
    dataBytes: number,
    resolve: (result: T) => void,
    reject: (reason: unknown) => void,
  ) {
    this.#calls = calls;
    this.#attempt = attempt;
    this.#options = options;
    this.#terms = terms;
    this.#dataBytes = dataBytes;
    this.#resolve = resolve;
    this.#reject = reject;
    this.#firstHandle = calls.host.zookeeper;
    this.#startedAt = calls.host.clock.now();
  }

  /** @throws if the call can't begin. It has then acquired nothing. */
  start(): void {
    const { host, settings, pending, waitingBytes } = this.#calls;
    const { signal, timeoutMs = this.#terms.lasting === 'no' ? settings.operationTimeoutMs : undefined } =
      this.#options;
    if (timeoutMs !== undefined) checkMs(timeoutMs, 'timeoutMs');
    this.#terms.session?.assertAlive(this.#firstHandle);
    checkSignal(signal)?.throwIfAborted();
    if (!host.connected && !mayWait(waitingBytes, this.#dataBytes))
      throw new ConnectionLossError(`no connection to ${this.#firstHandle.connectString}, and ${TOO_MANY_WAIT}`);
    this.#entry = pending.add(this);
    if (signal !== undefined) this.#stopWaiting = onAbort(signal, () => this.#giveUp(signal.reason));
    if (timeoutMs !== undefined)
      this.#limit = startLimit(host.clock, timeoutMs, () => this.#giveUp(this.#timeoutError(timeoutMs)));
    this.#attemptOrWait();
  }

  review(): void {
    const { host } = this.#calls;
    if (host.lifecycle === 'STOPPED') {
      // Requests that were made before `close()` are still sent.
      if (this.#settle()) void host.whenClosed().then(() => this.#reject(closedMeanwhile()));
    } else if (this.#hasOutlivedSession()) {
      return;
    } else if (this.#isReady()) {
      if (this.#phase === 'connecting' || this.#pausesUntilReconnect()) this.#resume?.(true);
    } else if (this.#options[ONE_ATTEMPT]) {
      this.#giveUp(host.connectionLoss(0));
    }
  }

  lookFirst(lost: LostWrite): void {
    if (this.#phase === 'settled') return;
    this.#lost = lost;
    this.#needsQuorum = true;
    this.#calls.lostWrites.add(lost);
  }

  /** So calls go on in their order. After a second attempt the pause stays whole: its request may make the server hang up. */
  #pausesUntilReconnect(): boolean {
    return this.#phase === 'pausing' && this.attemptNumber <= 1;
  }

  #attemptOrWait(): void {
    const { host } = this.#calls;
    this.#endPhase();
    if (this.#hasOutlivedSession()) return;
    if (!this.#isReady()) {
      if (this.#options[ONE_ATTEMPT]) return this.#giveUp(host.connectionLoss(0));
      const waitMs = host.connectionTimeoutMs;
      return this.#wait('connecting', waitMs, (isConnected) =>
        isConnected ? this.#attemptOrWait() : this.#onFailure(host.connectionLoss(waitMs)),
      );
    }
    if (this.#hasFoundOutcome()) return;
    this.attemptNumber++;
    try {
      this.#attempt(host.zookeeper, this).then(
        (result) => this.#settle() && this.#resolve(result),
        (error: unknown) => this.#onFailure(error),
      );
    } catch (error) {
      this.#onFailure(error);
    }
  }

  /** Ends the call, unless it has no lost write, or that was not applied. */
  #hasFoundOutcome(): boolean {
    const lost = this.#lost;
    this.#lost = undefined;
    if (lost === undefined || lost.finding?.kind === 'not applied') return false;
    if (lost.finding?.kind !== 'applied') this.#giveUp(asGivenUp(unknownOutcome(lost.write)));
    // The write is that of this call's attempts, and has their type of result.
    else if (this.#settle()) this.#resolve(lost.finding.result as T);
    return true;
  }

  #onFailure(cause: unknown): void {
    if (this.#phase === 'settled') return;
    const fate = this.#options[FATE];
    if (fate !== undefined && this.attemptNumber > 0 && isRetryable(cause)) fate.wasResent = true;
    this.#endPhase();
    const error = this.attemptNumber > 1 ? toUncertain(cause) : cause;
    this.#needsQuorum ||= this.attemptNumber > 1 && hasCode(cause, 'NOT_READ_ONLY');
    try {
      const delayMs = this.#nextDelayMs(error);
      if (delayMs === undefined) return this.#giveUp(error);
      // The policy, or a subscriber of its diagnostics, may have ended the call.
      if (this.#entry?.listener === undefined) return;
      this.#wait('pausing', delayMs, () => this.#attemptOrWait());
    } catch (mistake) {
      this.#giveUp(mistake);
    }
  }

  /** Undefined if there is no further attempt. */
  #nextDelayMs(error: unknown): number | undefined {
    if (!isZooKeeperError(error) || this.#options[ONE_ATTEMPT]) return undefined;
    if (this.#isLasting()) {
      if (!isTransient(error)) return undefined;
      // Without a connection, waiting for the next one is pause enough.
      return this.#isReady() && this.attemptNumber > 1 ? LASTING_PAUSE_MS : 0;
    }
    if (!isRetryable(error) || GIVEN_UP in error) return undefined;
    const { host, settings } = this.#calls;
    const retryCount = this.#retryCount++;
    const elapsedMs = host.clock.now() - this.#startedAt;
    const delayMs = settings.retryPolicy.nextDelayMs({ retryCount, elapsedMs, error, random: host.random });
    if (delayMs !== undefined && !(delayMs >= 0)) {
      throw new InvalidArgumentError('retryPolicy', `its nextDelayMs returned ${String(delayMs)}`, { cause: error });
    }
    publishRetry(() => ({ attempt: retryCount + 1, elapsedMs, delayMs, error }));
    if (delayMs === undefined) asGivenUp(error);
    else settings.logRetry(`attempt ${retryCount + 1} failed, next in ${delayMs} ms: ${describeError(error)}`);
    return delayMs;
  }

  #isLasting(): boolean {
    const { lasting } = this.#terms;
    if (lasting !== 'session') return lasting === 'client';
    const { host } = this.#calls;
    return host.zookeeper === this.#firstHandle && host.state !== 'LOST';
  }

  #isReady(): boolean {
    const { host, lostWrites } = this.#calls;
    if (!host.connected) return false;
    if (host.state === 'READ_ONLY') return !this.#needsQuorum && !this.#options[ONE_ATTEMPT] && !this.#isLasting();
    return !lostWrites.holdUp(host.zookeeper) || Boolean(this.#options[ONE_ATTEMPT]);
  }

  /** Ends the call if its bound session is over. */
  #hasOutlivedSession(): boolean {
    try {
      this.#terms.session?.assertAlive(this.#calls.host.zookeeper);
      return false;
    } catch (reason) {
      this.#giveUp(reason);
      return true;
    }
  }

  /** `next` runs in a promise's handler, so that the attempts keep the caller's async context. */
  #wait(phase: 'connecting' | 'pausing', ms: number, next: (isConnected: boolean) => void): void {
    this.#phase = phase;
    this.#calls.waitingBytes += CALL_BYTES + this.#dataBytes;
    void new Promise<boolean>((resume) => {
      this.#resume = resume;
      this.#phaseTimer = this.#calls.host.clock.after(ms, () => resume(false));
    }).then((isConnected) => this.#phase !== 'settled' && next(isConnected));
  }

  #endPhase(): void {
    this.#phase = 'attempting';
    if (this.#phaseTimer === undefined) return;
    this.#phaseTimer.cancel();
    this.#phaseTimer = undefined;
    this.#calls.waitingBytes -= CALL_BYTES + this.#dataBytes;
  }

  #giveUp(reason: unknown): void {
    if (!this.#settle()) return;
    this.givenUp = { reason };
    this.#reject(reason);
    this.request?.giveUp(reason);
  }

  /** Returns false if the call has settled before. */
  #settle(): boolean {
    if (!this.#entry?.remove()) return false;
    this.#endPhase();
    this.#phase = 'settled';
    if (this.#lost !== undefined) this.#calls.lostWrites.delete(this.#lost);
    this.#limit?.cancel();
    this.#stopWaiting?.();
    return true;
  }

  #timeoutError(timeoutMs: number): OperationTimeoutError {
    const { host } = this.#calls;
    const { server } = host.zookeeper;
    if (server !== undefined) return new OperationTimeoutError(`no answer from ${server} within ${timeoutMs} ms`);
    const cause = host.connectionLoss(timeoutMs);
    return new OperationTimeoutError(cause.message, { cause });
  }
}

/** An earlier attempt may have been applied, so a refusal to try again is not the outcome of the call. */
function toUncertain(cause: unknown): unknown {
  if (hasCode(cause, 'NOT_READ_ONLY'))
    return new ConnectionLossError('connection lost, and the next server is read-only', { cause });
  if (hasCode(cause, 'THROTTLED_OP'))
    return new ConnectionLossError('connection lost, and the next attempt was throttled', { cause });
  return cause;
}
