/** How a job is tried. It has more kinds of pauses than a tick, and its own options override those of its worker. */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { checkWhole } from '../call/recipe-arguments.ts';
import { checkCount, type FailurePolicy, RETRY_PAUSE_MS_MAX, retryPauseAfter } from './failure-policy.ts';

/** The first pause, which doubles, or one for each failed attempt. */
export type StoredPauses = number | readonly number[];
export type Pauses = StoredPauses | ((attempt: number, error: unknown) => number);

export interface JobPolicy extends Omit<FailurePolicy, 'retryPauseMs'> {
  readonly retryPauseMs: Pauses;
  readonly jitter: number;
}

/** What a job has of its own. JSON has no infinity, so the largest safe integer stands for it. */
export interface OwnPolicy {
  readonly attempts?: number | undefined;
  readonly retryPauseMs?: StoredPauses | undefined;
  readonly jitter?: number | undefined;
  readonly timeLimitMs?: number | undefined;
}

export const OWN_POLICY_OPTIONS = { attempts: true, retryPauseMs: true, jitter: true, timeLimitMs: true } as const;
const PAUSES_MAX = 100;
const PAUSE_MS_MAX = 365 * 86_400_000;
const NO_LIMIT = Number.MAX_SAFE_INTEGER;

/** @throws InvalidArgumentError */
export function checkPauseMs(argument: string, pauseMs: number): number {
  if (typeof pauseMs === 'number' && pauseMs >= 0 && pauseMs <= PAUSE_MS_MAX) return pauseMs;
  throw new InvalidArgumentError(argument, `${String(pauseMs)} is not a number of ms from 0 to a year`);
}

/** A list is copied. @throws InvalidArgumentError */
export function checkPauses(pauses: StoredPauses): StoredPauses {
  if (!Array.isArray(pauses)) {
    checkWhole('retryPauseMs', pauses as number, { min: 0, max: RETRY_PAUSE_MS_MAX });
    return pauses;
  }
  if (pauses.length === 0 || pauses.length > PAUSES_MAX)
    throw new InvalidArgumentError(
      'retryPauseMs',
      `the list has ${pauses.length} pauses, and needs 1 to ${PAUSES_MAX}`,
    );
  return Array.from(pauses, (pauseMs, index) => checkPauseMs(`retryPauseMs[${index}]`, pauseMs));
}

/** @throws InvalidArgumentError */
export function checkJitter(jitter: number): number {
  if (typeof jitter === 'number' && jitter >= 0 && jitter <= 1) return jitter;
  throw new InvalidArgumentError('jitter', `${String(jitter)} is not a share from 0 to 1`);
}

/** Undefined if none of the options is set. @throws InvalidArgumentError */
export function toOwnPolicy({ attempts, retryPauseMs, jitter, timeLimitMs }: OwnPolicy): OwnPolicy | undefined {
  if ([attempts, retryPauseMs, jitter, timeLimitMs].every((option) => option === undefined)) return undefined;
  if (typeof retryPauseMs === 'function')
    throw new InvalidArgumentError('retryPauseMs', "a function can't be stored: pass it to work(), or pass a list");
  const toCount = (argument: string, count: number | undefined) =>
    count === undefined ? undefined : Math.min(checkCount(argument, count, 1), NO_LIMIT);
  return {
    attempts: toCount('attempts', attempts),
    retryPauseMs: retryPauseMs === undefined ? undefined : checkPauses(retryPauseMs),
    jitter: jitter === undefined ? undefined : checkJitter(jitter),
    timeLimitMs: toCount('timeLimitMs', timeLimitMs),
  };
}

/** The options as a program has given them. */
export function fromOwnPolicy({ attempts, retryPauseMs, jitter, timeLimitMs }: OwnPolicy = {}): OwnPolicy {
  const fromCount = (count: number | undefined) => (count === NO_LIMIT ? Number.POSITIVE_INFINITY : count);
  return { attempts: fromCount(attempts), retryPauseMs, jitter, timeLimitMs: fromCount(timeLimitMs) };
}

/** @throws InvalidArgumentError if somebody else has written the job's options */
export function policyOf(worker: JobPolicy, stored: OwnPolicy | undefined): JobPolicy {
  if (stored === undefined) return worker;
  const own = fromOwnPolicy(toOwnPolicy(stored));
  return {
    attempts: own.attempts ?? worker.attempts,
    retryPauseMs: own.retryPauseMs ?? worker.retryPauseMs,
    jitter: own.jitter ?? worker.jitter,
    timeoutMs: own.timeLimitMs ?? worker.timeoutMs,
    maxCrashes: worker.maxCrashes,
  };
}

/** The pause after an attempt, before its jitter. Attempts count from 1. @throws what the program's function throws */
export function pauseMsAfter(pauses: Pauses, attempt: number, thrown: unknown): number {
  if (typeof pauses === 'number') return retryPauseAfter(attempt, pauses);
  if (typeof pauses === 'function') return checkPauseMs('the result of retryPauseMs', pauses(attempt, thrown));
  return pauses[Math.min(attempt, pauses.length) - 1] ?? 0;
}
