import type { SessionId } from 'zookeeper-protocol-ts';
import { assert } from '../invariant.ts';
import { CLOCK_RATIO_MAX, type Millis } from '../ports.ts';
import type { SessionClock } from './session-clock.ts';
import { SessionMap } from './session-map.ts';

/**
 * Another server that may answer a session's client. Each answer lets the client rely on its session for another
 * timeout.
 */
export interface SessionHost {
  /** It has reported all clients that it heard before this time. */
  readonly reportedAt: Millis;
  /** It answers no request that arrives after this time. */
  readonly servesUntil: Millis;
  /** Neither time will change again. */
  readonly isFinal: boolean;
  /** How long observers behind it may go on answering without its knowledge. Undefined if there are none. */
  readonly observersMs?: Millis | undefined;
}

/**
 * Decides when sessions expire (Apache ZooKeeper's `SessionTrackerImpl` and `ExpiryQueue`). Only the leader has a
 * tracker. A new leader gives every session its full timeout again.
 *
 * Sessions are grouped in buckets of one tick. A touch is usually one comparison and expiry handles whole buckets, so
 * idle sessions cost nothing between pings. A session expires at the first whole tick past its timeout, never before.
 *
 * Invariants:
 * - A session is in exactly one bucket until it is closing, and in none afterwards (SES-3).
 * - Time in which the server was stalled doesn't count, because it could not read pings or poll learners (SES-4).
 * - A session doesn't expire while its client may rely on an answer that a host has not reported (SES-5).
 */
export class SessionTracker implements SessionClock {
  readonly #tickMs: Millis;
  readonly #sessions = new SessionMap<Tracked>();
  /**
   * The other servers that each session's client has used. The first one is known before the session's clock starts.
   */
  readonly #hosts = new Map<SessionId, readonly SessionHost[]>();
  /** By deadline, a multiple of the tick. None is empty. */
  readonly #buckets = new Map<Millis, Bucket>();
  /** Timed-out sessions that wait for a host's report. They stay in the next tick's bucket meanwhile. */
  readonly #overdue = new Set<SessionId>();
  /** A multiple of the tick; no bucket has an earlier deadline. */
  #earliest: Millis;
  /** When the last stall ended. A request from before it must not bring its session's deadline forward again. */
  #stalledUntil = Number.NEGATIVE_INFINITY;

  constructor({ tickMs, now }: { tickMs: Millis; now: Millis }) {
    this.#tickMs = tickMs;
    this.#earliest = Math.floor(now / tickMs) * tickMs;
  }

  /** Sessions that are tracked, closing ones included. */
  get size(): number {
    return this.#sessions.size;
  }

  /** Starts a session's timeout. For a known session, it updates the timeout and touches it unless it is closing. */
  add(id: SessionId, timeoutMs: Millis, now: Millis): void {
    const session = this.#sessions.get(id);
    if (session === undefined) {
      const bucket = this.#bucketAt(this.#deadline(now, timeoutMs));
      bucket.sessions.add(id);
      this.#sessions.set(id, { timeoutMs, bucket, heardAt: now });
    } else {
      session.timeoutMs = timeoutMs;
      this.touch(id, now);
    }
  }

  /**
   * Gives a session its whole timeout again.
   * @returns false for a session that is unknown or closing: its request must not be served (SES-1)
   */
  touch(id: SessionId, now: Millis): boolean {
    const session = this.#sessions.get(id);
    if (session?.bucket === undefined) return false;
    if (this.#overdue.size > 0) this.#overdue.delete(id);
    // A request that has waited may be older than a learner's report.
    session.heardAt = Math.max(session.heardAt, now);
    this.#move(id, session, this.#deadline(Math.max(session.heardAt, this.#stalledUntil), session.timeoutMs));
    return true;
  }

  /**
   * The client may be connected to this host. Earlier hosts still count: the news of a move can arrive out of order.
   */
  addHost(id: SessionId, host: SessionHost, now: Millis): void {
    const session = this.#sessions.get(id);
    const stillCounts = (each: SessionHost) =>
      !each.isFinal || session === undefined || mayHaveAnswered(each, session, now);
    const others = this.#hosts.get(id)?.filter((each) => each !== host && stillCounts(each)) ?? [];
    this.#hosts.set(id, [...others, host]);
  }

  /** From now on the session can't be touched and won't expire: its closeSession is under way. */
  setClosing(id: SessionId): void {
    const session = this.#sessions.get(id);
    if (session?.bucket === undefined) return;
    this.#leave(id, session.bucket);
    session.bucket = undefined;
    this.#overdue.delete(id);
  }

  isClosing(id: SessionId): boolean {
    const session = this.#sessions.get(id);
    return session !== undefined && session.bucket === undefined;
  }

  has(id: SessionId): boolean {
    return this.#sessions.has(id);
  }

  /** Forgets a session: its closeSession was applied. */
  remove(id: SessionId): void {
    this.setClosing(id);
    this.#sessions.delete(id);
    this.#hosts.delete(id);
  }

  /** Postpones all deadlines by the time that the server was stalled, if that exceeds a tick. */
  onHeldUp(ms: Millis, now: Millis): void {
    if (ms > this.#tickMs) this.#postpone(ms, now);
  }

  /**
   * Returns the expired sessions, earliest first, and marks them as closing. If called more than a tick after
   * {@link nextDeadline}, it returns none and postpones all deadlines instead. The server was stalled then, and may
   * have unread pings.
   */
  expired(now: Millis): SessionId[] {
    const late = now - this.nextDeadline();
    if (late > this.#tickMs) {
      this.#postpone(late, now);
      return [];
    }
    const nextTick = this.#deadline(now, 0);
    for (let deadline = this.nextDeadline(); deadline <= now; deadline = this.nextDeadline()) {
      for (const id of this.#buckets.get(deadline)?.sessions ?? []) {
        this.#overdue.add(id);
        this.#move(id, this.#tracked(id), nextTick);
      }
    }
    const expired = [...this.#overdue].filter((id) => {
      const session = this.#tracked(id);
      return !this.#hosts.get(id)?.some((host) => mayHaveAnswered(host, session, now));
    });
    for (const id of expired) this.setClosing(id);
    return expired;
  }

  /** When {@link expired} should be called next; Infinity if nothing can expire. */
  nextDeadline(): Millis {
    if (this.#buckets.size === 0) return Number.POSITIVE_INFINITY;
    // `#earliest` is stored, so each empty tick is skipped only once.
    while (!this.#buckets.has(this.#earliest)) this.#earliest += this.#tickMs;
    return this.#earliest;
  }

  /** The sessions by deadline, earliest first, for the `dump` command. Closing ones have none. */
  deadlines(): [deadline: Millis, sessions: SessionId[]][] {
    return [...this.#buckets.values()]
      .sort((a, b) => a.deadline - b.deadline)
      .map(({ deadline, sessions }) => [deadline, [...sessions]]);
  }

  #deadline(now: Millis, timeoutMs: Millis): Millis {
    return (Math.floor((now + timeoutMs) / this.#tickMs) + 1) * this.#tickMs;
  }

  #bucketAt(deadline: Millis): Bucket {
    const known = this.#buckets.get(deadline);
    if (known !== undefined) return known;
    if (deadline < this.#earliest || this.#buckets.size === 0) this.#earliest = deadline;
    const bucket = { deadline, sessions: new Set<SessionId>() };
    this.#buckets.set(deadline, bucket);
    return bucket;
  }

  #tracked(id: SessionId): Tracked {
    const session = this.#sessions.get(id);
    assert(session !== undefined, 'SES-3: a session in a bucket is tracked');
    return session;
  }

  #move(id: SessionId, session: Tracked, deadline: Millis): void {
    if (session.bucket === undefined || deadline === session.bucket.deadline) return;
    this.#leave(id, session.bucket);
    session.bucket = this.#bucketAt(deadline);
    session.bucket.sessions.add(id);
  }

  #leave(id: SessionId, bucket: Bucket): void {
    const wasThere = bucket.sessions.delete(id);
    assert(wasThere, 'SES-3: a session is not in its bucket');
    if (bucket.sessions.size === 0) this.#buckets.delete(bucket.deadline);
  }

  /** Postpones all deadlines, rounding the delay up to whole ticks. */
  #postpone(delay: Millis, now: Millis): void {
    this.#stalledUntil = now;
    const shift = Math.ceil(delay / this.#tickMs) * this.#tickMs;
    const buckets = [...this.#buckets.values()];
    this.#buckets.clear();
    this.#overdue.clear();
    for (const bucket of buckets) {
      bucket.deadline += shift;
      this.#buckets.set(bucket.deadline, bucket);
    }
  }
}

/**
 * Whether the client may still rely on an answer that the host has not reported. A report that covers a whole timeout
 * of silence rules that out: the client has given up by then, and a later answer doesn't bring its locks back.
 */
function mayHaveAnswered(host: SessionHost, { heardAt, timeoutMs }: Tracked, now: Millis): boolean {
  const { reportedAt, servesUntil, observersMs } = host;
  const reliesMs = (observersMs ?? 0) + timeoutMs * CLOCK_RATIO_MAX;
  // With observers, that silence may also mean that one of them was cut off in the meantime.
  const silenceMs = observersMs === undefined ? timeoutMs : timeoutMs + reliesMs;
  return reportedAt < heardAt + silenceMs && now < servesUntil + reliesMs;
}

interface Tracked {
  heardAt: Millis;
  timeoutMs: Millis;
  /** Undefined while the session is closing. */
  bucket: Bucket | undefined;
}

interface Bucket {
  deadline: Millis;
  readonly sessions: Set<SessionId>;
}
