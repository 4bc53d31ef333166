/** What the rules for all kinds share. Their times are by the servers' clock, in ms since 1970. */

/** A deployment may leave a recipe without any process for so long. */
export const GRACE_MS = 10_000;
/** No shorter delay is a trouble. This also covers clocks that differ by some seconds. */
export const LONG_MS_MIN = 60_000;

const TIMES_LONGEST = 3;
/** Fewer finished runs don't show what is usual. */
const SAMPLES_MIN = 3;
const LONG_MS_WITHOUT_SAMPLES = 6 * 3_600_000;

export const largest = (values: readonly number[]): number => values.reduce((a, b) => Math.max(a, b), 0);

export const showsWhatIsUsual = (durationsMs: readonly number[]): boolean => durationsMs.length >= SAMPLES_MIN;

/** A run that lasts longer than this is unusual, if earlier ones took these times. */
export const usualMsMax = (durationsMs: readonly number[]): number =>
  Math.max(TIMES_LONGEST * largest(durationsMs), showsWhatIsUsual(durationsMs) ? LONG_MS_MIN : LONG_MS_WITHOUT_SAMPLES);
