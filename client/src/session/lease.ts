/**
 * What a session knows about the time that it has left, across its connections.
 *
 * - The **lease** counts from the latest answered request. It decides when the session is given up.
 * - The **grace** counts from the latest confirmed request, and is a third of the timeout shorter. Every answer confirms if
 *   the server has promised leases. Otherwise only `lease-proof.ts` does, and then no ownership outlasts the grace, under
 *   any error policy.
 *
 * Requests are timed by {@link Lease.now}, which counts the machine's sleep. The ends are times of the monotonic clock.
 */
import type { ConnectionStateErrorPolicy } from './connection-state.ts';
import type { Product } from './features/server-features.ts';
import { LeaseClock } from './lease-clock.ts';
import type { LeasePromise } from './lease-promise.ts';
import type { Clock } from './ports.ts';
import { readTimeoutMs } from './timing/reconnect-and-ping-timing.ts';

/** What the ownerships of a session rely on. */
export interface LeaseTerms {
  readonly policy: ConnectionStateErrorPolicy;
  /** Whether the session proves its lease where the servers promise none. */
  readonly isProven: boolean;
}

interface LeaseOptions {
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly terms: LeaseTerms | undefined;
  readonly promise: Pick<LeasePromise, 'state'>;
  readonly features: { readonly product: Product | undefined } | undefined;
}

const NEVER = -Infinity;

export class Lease {
  /** Whether ownerships may outlast a connection. The session then leaves a silent server early, and reconnects in a hurry. */
  readonly outlastsConnections: boolean;
  /** Whether each connection asks for the servers' promise. */
  readonly wantsPromise: boolean;
  /** The requested timeout, replaced by the granted one when a server answers. Resuming never raises it. */
  timeoutMs: number;
  readonly #options: LeaseOptions;
  readonly #clock: LeaseClock;
  /** The send time of the latest answered request. */
  #lastContact = NEVER;
  #graceEnd = NEVER;
  /** The latest statement, which may be that of an earlier connection. */
  #wasPromised = false;

  constructor(options: LeaseOptions) {
    this.#options = options;
    this.#clock = new LeaseClock(options.clock);
    this.timeoutMs = options.timeoutMs;
    const { terms } = options;
    this.outlastsConnections = terms !== undefined && terms.policy !== 'standard';
    this.wantsPromise = this.outlastsConnections || terms?.isProven === true;
  }

  now(): number {
    return this.#clock.now();
  }

  toMonotonic(time: number): number {
    return time - this.#clock.sleptMs();
  }

  /** See `ZooKeeper.leaseEnd`. */
  get end(): number {
    return this.toMonotonic(this.#lastContact + this.timeoutMs);
  }

  /** -Infinity if no request is confirmed. */
  get graceEnd(): number {
    if (this.#graceEnd === NEVER) return NEVER;
    // A later server may have granted a shorter timeout.
    return this.toMonotonic(Math.min(this.#graceEnd, this.#graceAfter(this.#lastContact)));
  }

  /** When ownerships end whatever the connection does. Infinity unless the lease needs a proof. */
  get proofEnd(): number {
    if (!this.needsProof) return Infinity;
    // The new server has yet to repeat the promise, under which this policy uses the whole lease.
    const usesLease = this.#wasPromised && this.#options.terms?.policy === 'session';
    return this.graceEnd + (usesLease ? this.timeoutMs - readTimeoutMs(this.timeoutMs) : 0);
  }

  /** Whether a lost connection would cost no ownership now. */
  get isInGrace(): boolean {
    return this.outlastsConnections && this.#options.clock.now() < this.graceEnd;
  }

  /** Whether a connection alone keeps no ownership. ClickHouse Keeper resumes no session, so a grace gains nothing there. */
  get needsProof(): boolean {
    const { terms, promise, features } = this.#options;
    return terms?.isProven === true && promise.state !== 'made' && features?.product?.name !== 'Keeper';
  }

  /** As {@link needsProof}, once the server has said what it is. */
  get needsHeartbeats(): boolean {
    const { promise, features } = this.#options;
    return this.needsProof && promise.state === 'missing' && features?.product !== undefined;
  }

  /** The server saw the session at `sentAt` or later. */
  onContact(sentAt: number): void {
    if (sentAt <= this.#lastContact) return;
    this.#lastContact = sentAt;
    if (this.#options.promise.state === 'made') this.confirm(sentAt);
  }

  /** The server has made the promise, or has not. Until it says so, the grace of earlier connections lasts. */
  onStatement(): void {
    this.#wasPromised = this.#options.promise.state === 'made';
    if (this.#wasPromised) this.confirm(this.#lastContact);
    else if (!this.needsProof) this.cancelGrace();
  }

  /** No leader can expire the session within a timeout of `sentAt`. */
  confirm(sentAt: number): void {
    if (this.wantsPromise) this.#graceEnd = Math.max(this.#graceEnd, this.#graceAfter(sentAt));
  }

  cancelGrace(): void {
    this.#graceEnd = NEVER;
  }

  #graceAfter(sentAt: number): number {
    return sentAt + readTimeoutMs(this.timeoutMs);
  }
}
