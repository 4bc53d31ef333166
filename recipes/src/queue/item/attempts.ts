/**
 * The limit and the pauses for retries of failed messages. The znode stores the count of failures after its items
 * (`item-format.ts`). So all consumers share the count, and it survives crashes. Curator's consumers ignore it.
 */
import { RETRY_PAUSE_MS_MAX, retryPauseAfter } from '../../work/failure-policy.ts';
import type { Settlement } from './message.ts';

/** The attempts to process a znode's items. */
export interface Attempts {
  /** How many have failed. */
  readonly failed: number;
  /** When the next one may begin, ms since 1970 by the servers' clock. */
  readonly retryAt: number;
}

export const NO_ATTEMPTS: Attempts = { failed: 0, retryAt: 0 };

export interface AttemptLimit {
  /** May be infinite. */
  readonly maxAttempts: number;
  /** The pause after the first attempt. It doubles after each further attempt. */
  readonly retryPauseMs: number;
}

/**
 * How long the next attempt has to wait, in ms. A stored `retryAt` may be by its writer's clock, which may have been
 * far ahead: then the longest pause applies.
 * @param times by the servers' clock: the item's `mtime`, and the present
 */
export function pauseLeftMs(
  { retryAt }: Attempts,
  times: { readonly writtenAt: number; readonly now: number },
): number {
  const { writtenAt, now } = times;
  // The servers' clock has been set back since. Waiting for it could take years.
  if (writtenAt > now + RETRY_PAUSE_MS_MAX) return 0;
  return Math.max(Math.min(retryAt, writtenAt + RETRY_PAUSE_MS_MAX) - now, 0);
}

/** Applies the attempt limit to a settlement. A requeue counts as a failed attempt. */
export function countAttempt(
  settlement: Settlement,
  { before, limit, now }: { readonly before: Attempts; readonly limit: AttemptLimit; readonly now: number },
): Settlement & { readonly attempts: Attempts } {
  const { requeued, rejected, isUntried } = settlement;
  if (isUntried) return { ...settlement, attempts: before };
  if (requeued.length === 0) return { requeued, rejected, attempts: NO_ATTEMPTS };
  const failed = before.failed + 1;
  if (failed >= limit.maxAttempts) return { requeued: [], rejected: [...rejected, ...requeued], attempts: NO_ATTEMPTS };
  const pauseMs = retryPauseAfter(failed, limit.retryPauseMs);
  return { requeued, rejected, attempts: { failed, retryAt: pauseMs > 0 ? Math.ceil(now + pauseMs) : 0 } };
}
