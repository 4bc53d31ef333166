/**
 * The facts about one client that may justify harm: its policy, its last answer, and what kept it from a quorum. They
 * come from the world and the wire, never from the client's own account. Times are those of the client's clock.
 */
import type { ConnectionStateErrorPolicy } from 'zookeeper-client-ts';
import type { Process } from '../../../../simulator/src/machine/process.ts';
import type { AnswerTap } from './answer-tap.ts';

export interface PartyOptions {
  readonly process: Process;
  readonly tap: AnswerTap;
  readonly policy: ConnectionStateErrorPolicy;
  /** Whether it proves its lease, because its servers keep none. False by default. */
  readonly isProven?: boolean;
  /** The longest round trip to the leader without a fault, if it is a sizeable part of the session timeout. */
  readonly roundTripMs?: number;
  /** Whether all members of its ensemble keep leases. True by default. */
  readonly isPromised?: boolean;
  /** Whether a fault keeps it from every server with a quorum at this moment. Its own freezes count without this. */
  readonly isCutOff?: () => boolean;
  /** By how much its clock may be slow, as a fraction. A client counts the wall clock's lead as sleep. 0 by default. */
  readonly drift?: number;
}

/** The part of the session timeout for which an ownership outlasts a lost connection. */
const GRACE_SHARES = { standard: 0, lease: 2 / 3, session: 1 } as const;
/** A proven lease may be a quarter of the timeout old without any fault, and needs three more answers to move on. */
const PROOF_HINDRANCE_SHARE = 1 / 4;
/** However eagerly a client asks, its proof can be as old as this part of the timeout and five round trips (decision 21). */
const PROOF_MARGIN_SHARE = 1 / 10;
/** The client rounds its timeouts to milliseconds. */
const ROUNDING_MS = 2;

export class Party {
  readonly process: Process;
  readonly #tap: AnswerTap;
  readonly #graceShare: number;
  readonly #isProven: boolean;
  readonly #drift: number;
  readonly #roundTripMs: number;
  readonly #isCutOff: () => boolean;
  /** When it had no quorum within reach, or was frozen. In order, without overlaps. */
  readonly #hindrances: { readonly from: number; until: number }[] = [];
  /** At the last observation. */
  #wasHindered = false;
  /** When it last had a cause to give up what it owned. */
  #causeAt = Number.NEGATIVE_INFINITY;
  #diedAt: number | undefined;

  constructor(options: PartyOptions) {
    const { process, tap, policy, isProven = false, isPromised = true, isCutOff = () => false, drift = 0 } = options;
    this.process = process;
    this.#tap = tap;
    const ofPolicy = policy === 'lease' && !isPromised && !isProven ? 0 : GRACE_SHARES[policy];
    this.#graceShare = Math.min(ofPolicy, isProven ? GRACE_SHARES.lease : 1);
    this.#isCutOff = isCutOff;
    this.#isProven = isProven;
    this.#drift = drift;
    this.#roundTripMs = options.roundTripMs ?? 0;
  }

  get name(): string {
    return this.process.name;
  }

  get now(): number {
    return this.process.clock.now();
  }

  get isConnected(): boolean {
    return this.#tap.isConnected;
  }

  /** How long nothing has happened to it. */
  get undisturbedMs(): number {
    return this.now - (this.#diedAt ?? this.#hindrances.at(-1)?.until ?? Number.NEGATIVE_INFINITY);
  }

  /** Whether its ownerships must have ended: it has no connection, and its policy allows no more time. */
  get isOverdue(): boolean {
    const { isConnected, contactAt, sessionTimeoutMs } = this.#tap;
    if (isConnected || this.process.state !== 'running') return false;
    return this.now > contactAt + this.#graceShare * sessionTimeoutMs + ROUNDING_MS;
  }

  /** The facts, for a failure's message. */
  get situation(): string {
    const { isConnected, answeredAt, sessionTimeoutMs } = this.#tap;
    const [silentMs, hinderedMs] = [this.now - answeredAt, this.#hinderedMsSince(answeredAt)].map(Math.round);
    return (
      `${this.name} is ${isConnected ? 'connected' : 'disconnected'}, with a session of ${sessionTimeoutMs} ms. ` +
      `Its last answered request is ${silentMs} ms old, and faults have hindered it for ${hinderedMs} ms of that`
    );
  }

  /** Call it after each event of the world. */
  observe(): void {
    const { state } = this.process;
    if (state === 'dead') this.#diedAt ??= this.now;
    const isHindered = state === 'frozen' || this.#isCutOff();
    const last = this.#hindrances.at(-1);
    if (this.#wasHindered && last !== undefined) last.until = Math.max(last.until, this.now);
    else if (isHindered) this.hinder(0);
    this.#wasHindered = isHindered;
    if (this.#hasCause) this.#causeAt = this.now;
  }

  /** A fault has struck whose effect lasts for a time, such as a connection that has gone silent. */
  hinder(ms: number): void {
    const { now } = this;
    const last = this.#hindrances.at(-1);
    if (last !== undefined && last.until >= now) last.until = Math.max(last.until, now + ms);
    else this.#hindrances.push({ from: now, until: now + ms });
  }

  /** Whether it has had a cause to give up its ownerships at that time, or later. */
  hadCauseSince(time: number): boolean {
    this.observe();
    return this.#causeAt >= time;
  }

  get #hasCause(): boolean {
    const { isConnected, answeredAt, contactAt, sessionTimeoutMs } = this.#tap;
    if (this.process.state === 'dead' || (this.#graceShare === 0 && !isConnected)) return true;
    // Answers alone prove nothing.
    if (this.#isProven) {
      const leftMs = (GRACE_SHARES.lease - PROOF_MARGIN_SHARE) * sessionTimeoutMs - 5 * this.#roundTripMs;
      const bearableMs = Math.max(Math.min(PROOF_HINDRANCE_SHARE * sessionTimeoutMs, leftMs), 0);
      return this.#hinderedMsSince(this.now - sessionTimeoutMs) > bearableMs + ROUNDING_MS;
    }
    const silentMs = this.now - answeredAt;
    // After a handshake, the grace still runs until the first answer has brought the server's promise.
    const isPromised = isConnected && answeredAt >= contactAt;
    const patienceMs = (isPromised ? 1 : this.#graceShare) * sessionTimeoutMs * (1 - this.#drift);
    if (silentMs < patienceMs - ROUNDING_MS) return false;
    // The lease has run down. That needs a cause too.
    return this.#hinderedMsSince(answeredAt) > patienceMs / 2;
  }

  #hinderedMsSince(time: number): number {
    const { now } = this;
    const lengthOf = ({ from, until }: { from: number; until: number }) => Math.min(until, now) - Math.max(from, time);
    return this.#hindrances.reduce((sum, hindrance) => sum + Math.max(0, lengthOf(hindrance)), 0);
  }
}
