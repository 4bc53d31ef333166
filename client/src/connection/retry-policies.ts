/**
 * Retry policies, with Curator's exact formulas (see "Retry" in its reference). A policy does not sleep, read a clock
 * or generate randomness, so the same inputs give the same delays. `CuratorFramework.retry` calls it.
 */
import { shareClasses } from 'zookeeper-protocol-ts/internal';
import { hasCode } from '../errors/errors.ts';
import {
  checkCount,
  checkPause,
  ExponentialBackoffRetry,
  type RetryContext,
  type RetryPolicy,
} from './retry-policy.ts';

/** Retries `maxRetries` times, always after the same pause. */
export class RetryNTimes implements RetryPolicy {
  readonly #maxRetries: number;
  readonly #sleepMs: number;

  constructor(maxRetries: number, sleepMs: number) {
    this.#maxRetries = checkCount('maxRetries', maxRetries);
    this.#sleepMs = checkPause('sleepMs', sleepMs);
  }

  nextDelayMs({ retryCount }: RetryContext): number | undefined {
    return retryCount < this.#maxRetries ? this.#sleepMs : undefined;
  }
}

/** Retries once. */
export class RetryOneTime extends RetryNTimes {
  constructor(sleepMs: number) {
    super(1, sleepMs);
  }
}

/** Retries until it works or the client is closed. */
export class RetryForever implements RetryPolicy {
  readonly #sleepMs: number;

  /** @param sleepMs more than 0 */
  constructor(sleepMs: number) {
    this.#sleepMs = checkPause('sleepMs', sleepMs, { isZeroAllowed: false });
  }

  nextDelayMs(): number {
    return this.#sleepMs;
  }
}

/**
 * Retries as long as less than `maxElapsedMs` have passed. The last attempt may end one pause later. (Curator pauses
 * before it refuses; here a refusal is immediate.)
 */
export class RetryUntilElapsed implements RetryPolicy {
  readonly #maxElapsedMs: number;
  readonly #sleepMs: number;

  constructor(maxElapsedMs: number, sleepMs: number) {
    this.#maxElapsedMs = checkPause('maxElapsedMs', maxElapsedMs);
    this.#sleepMs = checkPause('sleepMs', sleepMs);
  }

  nextDelayMs({ elapsedMs }: RetryContext): number | undefined {
    return elapsedMs < this.#maxElapsedMs ? this.#sleepMs : undefined;
  }
}

/** Wraps a policy so that an expired session is not retried. Use it for work that depends on its session. */
export class SessionFailedRetryPolicy implements RetryPolicy {
  readonly #policy: RetryPolicy;

  constructor(policy: RetryPolicy) {
    this.#policy = policy;
  }

  nextDelayMs(context: RetryContext): number | undefined {
    const { error } = context;
    return hasCode(error, 'SESSION_EXPIRED') ? undefined : this.#policy.nextDelayMs(context);
  }
}

/** {@link ExponentialBackoffRetry} with the order of arguments that Curator gave the bounded variant. */
export class BoundedExponentialBackoffRetry extends ExponentialBackoffRetry {
  constructor(baseSleepMs: number, maxSleepMs: number, maxRetries: number) {
    super(baseSleepMs, maxRetries, maxSleepMs);
  }
}

shareClasses({
  RetryNTimes,
  RetryOneTime,
  RetryForever,
  RetryUntilElapsed,
  SessionFailedRetryPolicy,
  BoundedExponentialBackoffRetry,
});
