/** The pauses between the attempts of a job. Curator's queues have their own, so that either can change alone. */

/** The longest pause, in ms. */
export const RETRY_PAUSE_MS_MAX = 3_600_000;

/** The pause after so many failed attempts, in ms. It doubles each time; 2^22 ms are more than an hour. */
export const retryPauseAfter = (failed: number, firstPauseMs: number): number =>
  Math.min(firstPauseMs * 2 ** Math.min(failed - 1, 22), RETRY_PAUSE_MS_MAX);
