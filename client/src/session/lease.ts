/**
 * What a session knows about the time that it has left, across its connections. Requests are timed by {@link Lease.now},
 * which counts the machine's sleep. The ends are times of the monotonic clock.
 */

import type { Grace } from './grace.ts';
import { LeaseClock } from './lease-clock.ts';
import type { Clock } from './transport.ts';

export class Lease {
  /** The requested timeout, replaced by the granted one when a server answers. */
  timeoutMs: number;
  readonly #clock: LeaseClock;
  readonly #grace: Grace | undefined;
  /** The send time of the latest answered request. */
  #lastContact = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, timeoutMs: number, grace: Grace | undefined) {
    this.#clock = new LeaseClock(clock);
    this.timeoutMs = timeoutMs;
    this.#grace = grace;
  }

  now(): number {
    return this.#clock.now();
  }

  /** See `ZooKeeper.leaseEnd`. */
  get end(): number {
    return this.#lastContact + this.timeoutMs - this.#clock.sleptMs();
  }

  /** Until when ownerships outlast a lost connection. -Infinity without the servers' promise. */
  get graceEnd(): number {
    return this.#grace === undefined ? Number.NEGATIVE_INFINITY : this.#grace.end - this.#clock.sleptMs();
  }

  /** Whether a lost connection would cost no ownership now. */
  get isInGrace(): boolean {
    return this.#grace !== undefined && this.now() < this.#grace.end;
  }

  /** The server saw the session at `sentAt` or later. */
  onContact(sentAt: number): void {
    if (sentAt <= this.#lastContact) return;
    this.#lastContact = sentAt;
    this.#grace?.onContact(sentAt, this.timeoutMs);
  }
}
