/**
 * The count of crashes. A crashed consumer can't record anything. So a consumer notes in the item that a run has begun, and
 * removes that note when it settles or releases the item. The next consumer counts a note that is left. With a limit, each
 * run is noted. Without one, `consumer/first-locks.ts` finds the items that need it.
 *
 * What must always hold, with a limit: an item that has crashed runs alone in its consumer, and only the crash of such a run
 * can be its last. So the items that were merely held together with the cause are not given up.
 */

export interface Crashes {
  /** How many runs have ended with their consumer's session. The present one is not counted. */
  readonly count: number;
  /** Whether a run has begun, and whether its consumer holds other items. */
  readonly run: 'none' | 'shared' | 'alone';
}

export const NO_CRASHES: Crashes = { count: 0, run: 'none' };

/** For a consumer that has locked the item: the earlier run is over. */
export const countCrash = (crashes: Crashes): Crashes =>
  crashes.run === 'none' ? crashes : { count: crashes.count + 1, run: 'none' };

/** Whether a consumer that has locked the item must give it up. */
export const hasCrashedTooOften = ({ count, run }: Crashes, maxCrashes: number): boolean =>
  run === 'alone' && count + 1 >= maxCrashes;
