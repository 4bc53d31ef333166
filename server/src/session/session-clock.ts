import type { SessionId } from 'zookeeper-protocol-ts';
import type { Millis } from '../ports.ts';

/** Tracks session activity. A leader keeps deadlines, and a learner collects activity to report to the leader. */
export interface SessionClock {
  /** The number of known sessions. */
  readonly size: number;
  /** Starts a session's timeout. For a known session, it updates the timeout and touches the session. */
  add(id: SessionId, timeoutMs: Millis, now: Millis): void;
  /**
   * Records activity.
   * @returns false if the session is unknown or closing; its request must not be served (SES-1)
   */
  touch(id: SessionId, now: Millis): boolean;
  has(id: SessionId): boolean;
  isClosing(id: SessionId): boolean;
  /** From now on the session can't be touched and won't expire: its closeSession is under way. */
  setClosing(id: SessionId): void;
  /** Forgets a session: its closeSession was applied. */
  remove(id: SessionId): void;
  /** The server was stalled for `ms`. That time doesn't count toward session timeouts. */
  onHeldUp(ms: Millis, now: Millis): void;
  /** Returns the expired sessions, each only once. */
  expired(now: Millis): SessionId[];
  /** When {@link expired} should be called next; Infinity if nothing can expire. */
  nextDeadline(): Millis;
  /** The sessions by deadline, earliest first. */
  deadlines(): [deadline: Millis, sessions: SessionId[]][];
}
