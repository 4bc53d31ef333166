/**
 * How often a message is tried whose consumer fails, and when. What has failed so far stands behind the items, in the data of their znode
 * (`item-format.ts`): so it holds for all consumers that have a limit, over crashes and hand-overs, and those of Curator pass over it.
 */
import type { Settlement } from './message.ts';

/** Of a znode's items. */
export interface Attempts {
  /** How many have failed. */
  readonly failed: number;
  /** When the next one may begin, ms since 1970. */
  readonly retryAt: number;
}

export const NO_ATTEMPTS: Attempts = { failed: 0, retryAt: 0 };

export interface AttemptLimit {
  readonly maxAttempts: number;
  /** After the first attempt; twice as long after each other one. */
  readonly retryPauseMs: number;
}

/** However many have failed: ms. */
export const RETRY_PAUSE_MS_MAX = 3_600_000;

/** When the items may be tried, if that is later than now. A time that no pause can reach is that of a wrong clock, and doesn't count. */
export const retryTimeOf = ({ retryAt }: Attempts, now: number): number | undefined =>
  retryAt > now && retryAt <= now + RETRY_PAUSE_MS_MAX ? retryAt : undefined;

/** What a settlement comes to: with a limit, what is put again has failed. */
export function countAttempt(
  settlement: Settlement,
  { before, limit, now }: { readonly before: Attempts; readonly limit: AttemptLimit | undefined; readonly now: number },
): Settlement & { readonly attempts: Attempts } {
  const { requeued, rejected, isUntried } = settlement;
  if (isUntried) return { ...settlement, attempts: before };
  if (limit === undefined || requeued.length === 0) return { ...settlement, attempts: NO_ATTEMPTS };
  const failed = before.failed + 1;
  if (failed >= limit.maxAttempts) return { requeued: [], rejected: [...rejected, ...requeued], attempts: NO_ATTEMPTS };
  // 2^22 ms are more than an hour.
  const pauseMs = Math.min(limit.retryPauseMs * 2 ** Math.min(before.failed, 22), RETRY_PAUSE_MS_MAX);
  return { requeued, rejected, attempts: { failed, retryAt: Math.ceil(now + pauseMs) } };
}
