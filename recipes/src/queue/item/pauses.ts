/** How long an item that is locked for delivery has to wait, by its notes. */
import { DEFAULT_RETRY_MS, retryPauseAfter } from '../../work/failure-policy.ts';
import { pauseAfterPeeks } from '../../work/left-items.ts';
import { pauseLeftMs } from './attempts.ts';
import type { ItemNotes } from './item-format.ts';

/** Its multiples spread evenly. */
const GOLDEN_RATIO = 0.618_034;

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

/**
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
