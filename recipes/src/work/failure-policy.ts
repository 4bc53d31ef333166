/** What follows when a job or a tick fails: another attempt after a pause, or none. Curator's queues have their own rules. */
import { shareClasses } from 'zookeeper-client-ts/internal';
import { checkTimeout } from '../call/acquire-timeout.ts';
import { checkWhole } from '../call/recipe-arguments.ts';

/** Throw it, or a subclass, from a job or a tick that can't succeed. It fails at once, whatever attempts it has left. */
export class UnrecoverableError extends Error {
  override name = 'UnrecoverableError';
}

shareClasses({ UnrecoverableError });

/** Programs meet it by its name, in a stored error. */
export class TooManyCrashesError extends Error {
  override readonly name = 'TooManyCrashesError';
}

/** All but the pause may be infinite. */
export interface FailurePolicy {
  readonly attempts: number;
  readonly retryPauseMs: number;
  readonly timeoutMs: number;
  readonly maxCrashes: number;
}

export const POLICY_OPTIONS = { attempts: true, retryPauseMs: true, timeoutMs: true, maxCrashes: true } as const;
export const DEFAULT_MAX_CRASHES = 3;
export const DEFAULT_RETRY_MS = 1_000;
/** The longest pause, in ms. */
export const RETRY_PAUSE_MS_MAX = 3_600_000;

/** @throws InvalidArgumentError */
export function toFailurePolicy(
  options: { readonly [Name in keyof FailurePolicy]?: number | undefined },
  defaults: Pick<FailurePolicy, 'attempts' | 'maxCrashes'>,
): FailurePolicy {
  const { attempts = defaults.attempts, retryPauseMs = DEFAULT_RETRY_MS, maxCrashes = defaults.maxCrashes } = options;
  checkWhole('retryPauseMs', retryPauseMs, { min: 0, max: RETRY_PAUSE_MS_MAX });
  checkCount('attempts', attempts, 1);
  checkCount('maxCrashes', maxCrashes, 1);
  return { attempts, retryPauseMs, maxCrashes, timeoutMs: checkTimeout(options.timeoutMs) };
}

/** @throws InvalidArgumentError unless it is a whole number from `min` on, or infinite */
export function checkCount(argument: string, value: number, min: number): number {
  if (value !== Number.POSITIVE_INFINITY) checkWhole(argument, value, { min, max: Number.MAX_SAFE_INTEGER });
  return value;
}

/** The pause in ms after an attempt has failed, or undefined if it was the last. Attempts count from 1. */
export function pauseAfterFailure(policy: FailurePolicy, attempt: number, thrown: unknown): number | undefined {
  return isLastAttempt(policy, attempt, thrown) ? undefined : retryPauseAfter(attempt, policy.retryPauseMs);
}

export const isLastAttempt = (
  { attempts }: Pick<FailurePolicy, 'attempts'>,
  attempt: number,
  thrown: unknown,
): boolean => attempt >= attempts || isUnrecoverable(thrown);

/** The pause after so many failures, in ms. It doubles each time; 2^22 ms are more than an hour. */
export const retryPauseAfter = (failed: number, firstPauseMs: number): number =>
  Math.min(firstPauseMs * 2 ** Math.min(failed - 1, 22), RETRY_PAUSE_MS_MAX);

/** Only a proxy can have a longer chain of prototypes. */
const ANCESTORS_MAX = 100;

/** Also by the name of the error or of one of its classes, so that BullMQ's class and its subclasses work too. */
function isUnrecoverable(thrown: unknown): boolean {
  try {
    if (thrown instanceof UnrecoverableError) return true;
    let each: Partial<Error> | null = Object(thrown);
    for (let depth = 0; each !== null && depth < ANCESTORS_MAX; depth++) {
      if (each.name === 'UnrecoverableError' || each.constructor?.name === 'UnrecoverableError') return true;
      each = Object.getPrototypeOf(each);
    }
    return false;
  } catch {
    // Work may throw anything, even an object whose getters throw.
    return false;
  }
}
