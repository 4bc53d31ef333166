/**
 * Leases limit how long a server answers clients without contact to a quorum. Not part of Apache ZooKeeper; the reasons
 * are in `docs/internals/decisions/0008-servers-answer-under-a-lease.md`.
 *
 * Invariants:
 * - The leader's lease ends {@link LEASE_TICKS} after it sent the newest ping that a quorum has answered.
 * - A learner's lease ends no later than its leader's, and the leader knows an upper bound of that end.
 *
 * All times are those of the machine's monotonic clock: a lease runs out while its server is frozen.
 */
import { type ServerId, toZxid, type Zxid } from 'zookeeper-protocol-ts';
import type { Ensemble } from '../ensemble.ts';
import { Fifo } from '../fifo.ts';
import { CLOCK_RATIO_MAX, type Millis } from '../ports.ts';
import type { LeaseGrant, QuorumMessage } from './messages.ts';

export const LEASE_TICKS = 2;

const NEVER = Number.NEGATIVE_INFINITY;

/** A round of pings, and when it was sent or answered. Rounds are counted from 1. */
interface Ping {
  readonly round: number;
  readonly at: Millis;
}

/** The leader's own lease, and the rounds of pings that renew it. */
export class LeaderLease {
  readonly #self: ServerId;
  #ensemble: Ensemble;
  readonly #leaseMs: Millis;
  /** The newest ping that each voter has answered. */
  readonly #answered = new Map<ServerId, Ping>();
  /** The newest ping that a quorum has answered. */
  #confirmed: Ping = { round: 0, at: NEVER };
  #lastPing: Ping = this.#confirmed;

  constructor(self: ServerId, ensemble: Ensemble, tickTimeMs: Millis) {
    this.#self = self;
    this.#ensemble = ensemble;
    this.#leaseMs = LEASE_TICKS * tickTimeMs;
    this.onActivated(ensemble);
  }

  /** Only the committed list counts: another leader needs a quorum of it until this one has activated the next. */
  onActivated(ensemble: Ensemble): void {
    this.#ensemble = ensemble;
    // Nobody can replace a leader that is a quorum by itself.
    if (ensemble.hasQuorum((voter) => voter === this.#self)) {
      this.#confirmed = { round: Number.POSITIVE_INFINITY, at: Number.POSITIVE_INFINITY };
    } else if (this.#confirmed.round > this.#lastPing.round) {
      this.#confirmed = this.#lastPing;
    }
  }

  get end(): Millis {
    return this.#confirmed.at + this.#leaseMs;
  }

  get lastRound(): number {
    return this.#lastPing.round;
  }

  get confirmedRound(): number {
    return this.#confirmed.round;
  }

  startRound(now: Millis): Ping {
    this.#lastPing = { round: this.#lastPing.round + 1, at: now };
    return this.#lastPing;
  }

  onAnswered(voter: ServerId, ping: Ping): void {
    this.#answered.set(voter, ping);
    for (const candidate of this.#answered.values()) {
      if (candidate.round <= this.#confirmed.round) continue;
      const hasAnswered = (id: ServerId) =>
        id === this.#self || (this.#answered.get(id)?.round ?? 0) >= candidate.round;
      if (this.#ensemble.hasQuorum(hasAnswered)) this.#confirmed = candidate;
    }
  }
}

interface GrantedLeaseOptions {
  /** False for Apache's servers: they serve until the leader was silent for `syncLimit` ticks. */
  readonly obeysLease: boolean;
  readonly tickTimeMs: Millis;
  readonly syncLimit: number;
}

/**
 * The leader's record of one learner's lease. It outlives the link: the learner may not have noticed that the link
 * ended.
 */
export class GrantedLease {
  /** The learner has reported all clients that it heard before this time. */
  reportedAt = NEVER;
  /** The learner answers no request that arrives after this time, unless it gets another ping. */
  servesUntil = NEVER;
  /** The link has ended, so both times are final. */
  isFinal = false;
  /** How long observers behind the learner may go on answering without its knowledge. */
  observersMs: Millis | undefined;
  readonly #options: GrantedLeaseOptions;
  readonly #unanswered = new Fifo<Ping>();
  #lastAnswer: Ping | undefined;

  constructor(options: GrantedLeaseOptions) {
    this.#options = options;
  }

  /**
   * The learner may serve observers. Ours relays their pings, so they have leases of their own. Apache's pings a silent
   * observer for `syncLimit` ticks, and the observer then serves for as long again.
   */
  allowForObservers(): void {
    const { obeysLease, tickTimeMs, syncLimit } = this.#options;
    if (!obeysLease) this.observersMs = 2 * (syncLimit + 1) * tickTimeMs * CLOCK_RATIO_MAX;
  }

  /** Records a ping. @returns the message, which renews the lease as far as the leader's own allows */
  ping(ping: Ping, leaderLeaseEnd: Millis): QuorumMessage {
    const { obeysLease, tickTimeMs, syncLimit } = this.#options;
    const zxid = toZxid(BigInt(ping.round));
    this.#unanswered.push(ping);
    // One tick more: proposals follow this ping until the next one is due, and they restart the learner's timeout.
    if (!obeysLease) this.servesUntil = ping.at + (syncLimit + 1) * tickTimeMs * CLOCK_RATIO_MAX;
    const answer = this.#lastAnswer;
    if (!obeysLease || answer === undefined || leaderLeaseEnd === NEVER) return { kind: 'ping', zxid };
    const ms = this.#endAfter(answer, leaderLeaseEnd) - answer.at;
    const longestMs = ms * CLOCK_RATIO_MAX;
    this.servesUntil = Math.max(this.servesUntil, answer.at + Math.max(longestMs, 0));
    // On a very slow link the duration is negative. It still covers requests that have waited for so long.
    return { kind: 'ping', zxid, grant: { round: answer.round, ms: Math.floor(Math.min(ms, longestMs)) } };
  }

  /** @returns the ping that was answered; undefined if no such ping is open */
  onPong(zxid: Zxid, now: Millis): Ping | undefined {
    const ping = skipTo(this.#unanswered, Number(zxid));
    if (ping === undefined) return undefined;
    this.#unanswered.shift();
    this.reportedAt = ping.at;
    this.#lastAnswer = { round: ping.round, at: now };
    return ping;
  }

  /**
   * Whether the learner has no lease, and a ping would give it one. Its clients should not wait for the regular ping.
   */
  needsRenewal(leaderLeaseEnd: Millis, now: Millis): boolean {
    if (!this.#options.obeysLease || this.#lastAnswer === undefined) return false;
    return this.servesUntil <= now && this.#endAfter(this.#lastAnswer, leaderLeaseEnd) > now;
  }

  #endAfter(answer: Ping, leaderLeaseEnd: Millis): Millis {
    return Math.min(answer.at + LEASE_TICKS * this.#options.tickTimeMs, leaderLeaseEnd);
  }
}

/**
 * A learner's lease. It counts from a pong that the leader has confirmed, because a link may work in only one
 * direction.
 */
export class LearnerLease {
  readonly #answers = new Fifo<Ping>();
  #end = NEVER;

  get end(): Millis {
    return this.#end;
  }

  /** @param now must not be later than the time at which the pong is sent */
  onPing(zxid: Zxid, grant: LeaseGrant | undefined, now: Millis): void {
    this.#answers.push({ round: Number(zxid), at: now });
    if (grant === undefined) return;
    const answer = skipTo(this.#answers, grant.round);
    if (answer !== undefined) this.#end = Math.max(this.#end, answer.at + grant.ms);
  }
}

/** Drops the pings of earlier rounds. @returns the one of this round, which stays */
function skipTo(pings: Fifo<Ping>, round: number): Ping | undefined {
  while ((pings.peek()?.round ?? round) < round) pings.shift();
  const ping = pings.peek();
  return ping?.round === round ? ping : undefined;
}
