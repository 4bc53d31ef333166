/** What a retry policy is, and the default one. The others are in `retry-policies.ts`, which a bundle can leave out. */
import retry from 'retry';
import { shareClasses } from 'zookeeper-protocol-ts/internal';
import { InvalidArgumentError } from '../errors/errors.ts';

/** The inputs of a retry policy. */
export interface RetryContext {
  /** Retries done so far: 0 after the first failure. */
  readonly retryCount: number;
  /** The time since the operation began. */
  readonly elapsedMs: number;
  readonly error: unknown;
  /** 0 ≤ x < 1. */
  readonly random: () => number;
}

/** Asked after each failure that may be retried at all, see {@link isRetryable}. */
export interface RetryPolicy {
  /** How long to wait before the next attempt, ms; undefined to give up. */
  nextDelayMs(context: RetryContext): number | undefined;
}

/**
 * Retries with pauses that grow at random: before retry c (from 0) `baseSleepMs × max(1, R)`, R a whole number drawn
 * evenly from 0 ≤ R < 2^(c+1), and never more than `maxSleepMs`.
 */
export class ExponentialBackoffRetry implements RetryPolicy {
  readonly #baseSleepMs: number;
  readonly #maxRetries: number;
  readonly #maxSleepMs: number;

  /** @param maxRetries more than 29 count as 29 */
  constructor(baseSleepMs: number, maxRetries: number, maxSleepMs = 2 ** 31 - 1) {
    this.#baseSleepMs = checkPause('baseSleepMs', baseSleepMs);
    this.#maxRetries = Math.min(checkCount('maxRetries', maxRetries), RETRIES_MAX);
    this.#maxSleepMs = checkPause('maxSleepMs', maxSleepMs);
  }

  nextDelayMs({ retryCount, random }: RetryContext): number | undefined {
    if (retryCount >= this.#maxRetries) return undefined;
    const steps = retry.createTimeout(retryCount, { factor: 2, minTimeout: 2, maxTimeout: Infinity });
    const drawn = Math.floor(random() * steps);
    return Math.min(this.#maxSleepMs, this.#baseSleepMs * Math.max(1, drawn));
  }
}

const RETRIES_MAX = 29;

shareClasses({ ExponentialBackoffRetry });

/** Checks that a duration in ms is within the range of a timer. */
export function checkPause(argument: string, ms: number, { isZeroAllowed = true } = {}): number {
  if (typeof ms === 'number' && (isZeroAllowed ? ms >= 0 : ms > 0) && ms <= PAUSE_MS_MAX) return ms;
  const least = isZeroAllowed ? 'from 0' : 'above 0';
  throw new InvalidArgumentError(argument, `${String(ms)} is not a number of ms ${least} to ${PAUSE_MS_MAX}`);
}

const PAUSE_MS_MAX = 0x7fff_ffff;

export function checkCount(argument: string, count: number): number {
  if (typeof count === 'number' && (Number.isInteger(count) || count === Infinity) && count >= 0) {
    return count;
  }
  throw new InvalidArgumentError(argument, `${String(count)} is not a whole number from 0 on`);
}
