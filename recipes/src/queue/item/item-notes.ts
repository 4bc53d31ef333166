/**
 * What an item's data says of failed attempts and crashes, and how long the item has to wait for them. These notes follow
 * the messages (`item-format.ts`). So all consumers share them, and they survive crashes. Curator's consumers ignore them.
 *
 * A crashed consumer can't record anything. So a consumer notes in the item that a run has begun, and removes that note
 * when it settles or releases the item. The next consumer counts a note that is left. With a limit of crashes, each run
 * is noted. Without one, `consumer/at-least-once.ts` finds the items that need it.
 *
 * What must always hold, with that limit: an item that has crashed runs alone in its consumer, and only the crash of such
 * a run can be its last. So the items that were merely held together with the cause are not given up.
 */
import { DEFAULT_RETRY_MS, RETRY_PAUSE_MS_MAX, retryPauseAfter } from '../../work/failure-policy.ts';
import { pauseAfterPeeks } from '../../work/left-items.ts';
import type { Settlement } from './message.ts';

/** What we store after the messages, where Curator does not look. */
export interface ItemNotes {
  readonly attempts: Attempts;
  /** See `stored-ids.ts`. */
  readonly id: string | undefined;
  readonly crashes: Crashes;
  /** See `work/left-items.ts`. */
  readonly peeks?: number | undefined;
  /** The `ctime` of the messages' first znode. */
  readonly putAt?: number | undefined;
}

/** The attempts to process a znode's items. */
export interface Attempts {
  /** How many have failed. */
  readonly failed: number;
  /** When the next one may begin, ms since 1970 by the servers' clock. */
  readonly retryAt: number;
}

export interface Crashes {
  /** How many runs have ended with their consumer's session. The present one is not counted. */
  readonly count: number;
  /** Whether a run has begun, and whether its consumer holds other items. */
  readonly run: 'none' | 'shared' | 'alone';
}

export const NO_ATTEMPTS: Attempts = { failed: 0, retryAt: 0 };
export const NO_CRASHES: Crashes = { count: 0, run: 'none' };
export const NO_NOTES: ItemNotes = { attempts: NO_ATTEMPTS, id: undefined, crashes: NO_CRASHES };

export interface AttemptLimit {
  /** May be infinite. */
  readonly maxAttempts: number;
  /** The pause after the first attempt. It doubles after each further attempt. */
  readonly retryPauseMs: number;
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

/** For a consumer that has locked the item: the earlier run is over. */
export const countCrash = (crashes: Crashes): Crashes =>
  crashes.run === 'none' ? crashes : { count: crashes.count + 1, run: 'none' };

/** Whether a consumer that has locked the item must give it up. */
export const hasCrashedTooOften = ({ count, run }: Crashes, maxCrashes: number): boolean =>
  run === 'alone' && count + 1 >= maxCrashes;

/** One crash says nothing about the message, so it keeps its place. */
export const pauseAfterCrashes = (count: number): number =>
  count > 1 ? retryPauseAfter(count - 1, DEFAULT_RETRY_MS) : 0;

export interface PauseTerms {
  readonly sequence: number;
  /** Otherwise the consumer has a limit of crashes, and runs such an item alone. */
  readonly pausesCrashed: boolean;
  /** By the servers' clock: the item's `mtime`, and the present. */
  readonly writtenAt: number;
  readonly now: number;
}

/** Its multiples spread evenly. */
const GOLDEN_RATIO = 0.618_034;

/**
 * How long an item has to wait before it is delivered under a lock, in ms.
 *
 * The pauses after peeks and crashes count from the last write. Items that were held together come back apart, so that the
 * healthy ones get away from the bad one. All consumers compute the same pause.
 */
export function waitLeftMs({ attempts, crashes, peeks = 0 }: ItemNotes, terms: PauseTerms): number {
  // A run has begun only after the pause.
  if (crashes.run !== 'none') return 0;
  const crashMs = terms.pausesCrashed ? pauseAfterCrashes(crashes.count) : 0;
  const pauseMs = Math.max(crashMs, pauseAfterPeeks(peeks)) * (1 + ((Math.abs(terms.sequence) * GOLDEN_RATIO) % 1));
  const retryAt = Math.max(attempts.retryAt, pauseMs > 0 ? Math.ceil(terms.writtenAt + pauseMs) : 0);
  return pauseLeftMs({ ...attempts, retryAt }, terms);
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
