import type { LeaseTerms } from '../session/lease.ts';

/** The option with which the framework says how long a session's ownerships last. See `session/lease.ts`. */
export const GRACE: unique symbol = Symbol('grace');

export interface GraceOption {
  readonly terms: LeaseTerms;
  /** The end of the grace or of the proof has come closer, without a change of the connection. */
  onCancelled(): void;
  /** See `ZooKeeper.isReady`. */
  onReady(): void;
}
