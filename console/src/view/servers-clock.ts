/**
 * Estimates the servers' clock. No read tells it, and a console may not write. But a change that appears between two
 * reads was stamped between them. Until such a stamp contradicts it, our own clock counts as right.
 */

/** A read takes a while, and a follower may lag. */
const SLACK_MS = 2000;

export class ServersClock {
  /** What to add to a time of our own clock. */
  offsetMs = 0;

  /** The servers have written `stamp` between these two times of our own clock. */
  note(stamp: number, { from, to }: { readonly from: number; readonly to: number }): void {
    this.offsetMs = Math.min(Math.max(this.offsetMs, stamp - to), stamp - from + SLACK_MS);
  }
}
