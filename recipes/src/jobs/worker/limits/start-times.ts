/**
 * The start times under a queue's rate. Each start is one write to the znode `rate`, whose stat says the rest:
 *
 *     start number n, counted from 0 by the version, has the time ctime + n * interval
 *
 * It may happen `burst - 1` intervals earlier. In a queue that is below its rate these times fall behind. The worker that
 * notices makes the znode anew.
 *
 * What must always hold: the znode is made anew only if nobody has written since it showed that no time lies ahead. Its own
 * version starts again each time, so each transaction also writes to its parent.
 */
import type { Stat } from 'zookeeper-client-ts';
import { burstMsOf, intervalMsOf, type Rate } from '../../store/settings.ts';

/** Starts whose time has passed by no more than this may make up for it. */
export const LAG_MS = 50;
/** Nobody books further ahead. Bookings die with their workers, so a deployment leaves a gap of up to this. */
export const HORIZON_MS = 5_000;
/** Before the version could wrap, the starts run out, and the znode is made anew. */
export const STARTS_MAX = 2 ** 30;
/** Of claims that collide, one transaction gets through in two round trips. Below this, that would lower the rate. */
const SAVED_INTERVAL_MS_MIN = 50;

/** By the servers' clock. */
export const timeOf = ({ ctime }: Stat, number: number, rate: Rate): number =>
  ctime + Math.min(number, STARTS_MAX) * intervalMsOf(rate);

/** For the time of the next start: it has fallen behind, or lies so far ahead that the servers' clock has stepped back. */
export const isOutdated = (aheadMs: number, rate: Rate): boolean =>
  aheadMs < -LAG_MS || aheadMs > 3 * HORIZON_MS + intervalMsOf(rate) + burstMsOf(rate);

/** Whether the starts are counted by the claims (`saved-starts.ts`), and not booked before (`rate.ts`). */
export const savesStarts = (rate: Rate | undefined): boolean =>
  intervalMsOf(rate) >= SAVED_INTERVAL_MS_MIN && burstMsOf(rate) > 0;
