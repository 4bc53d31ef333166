import type { Millis } from '../ports.ts';

/**
 * Connections that have not identified themselves yet, oldest first. The deadline removes port scanners and machines
 * that vanished after connecting. Apache ZooKeeper uses `nio.sessionlessCnxnTimeout` for clients and `setSoTimeout` on
 * both peer ports.
 */
export class HandshakeDeadlines<T> {
  readonly #silenceMsMax: Millis;
  /** The deadline of each connection. All have the same timeout, so the first entry is due first. */
  readonly #until = new Map<T, Millis>();

  constructor(silenceMsMax: Millis) {
    this.#silenceMsMax = silenceMsMax;
  }

  add(stranger: T, now: Millis): void {
    this.#until.set(stranger, now + this.#silenceMsMax);
  }

  /** Removes a connection that has identified itself or closed. */
  delete(stranger: T): void {
    this.#until.delete(stranger);
  }

  get until(): ReadonlyMap<T, Millis> {
    return this.#until;
  }

  /** The earliest deadline; Infinity if there is none. */
  nextDeadline(): Millis {
    // Each turn asks, and there usually is none: save the iterator.
    if (this.#until.size > 0) for (const until of this.#until.values()) return until;
    return Number.POSITIVE_INFINITY;
  }

  /** Removes and returns the connections whose deadline has passed. */
  takeOverdue(now: Millis): T[] {
    const overdue: T[] = [];
    for (const [stranger, until] of this.#until) {
      if (now < until) break;
      this.#until.delete(stranger);
      overdue.push(stranger);
    }
    return overdue;
  }
}
