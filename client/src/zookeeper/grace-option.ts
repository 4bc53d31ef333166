import type { GraceKind } from '../session/lease.ts';

/** The option with which the framework gives a session a grace. See `session/lease.ts`. */
export const GRACE: unique symbol = Symbol('grace');

export interface GraceListener {
  /** Default: `promised`. */
  readonly kind?: GraceKind;
  /** A server has not promised that all members keep leases, or has ceased to. So there is no grace. */
  onNoPromise(server: string | undefined): void;
  /** The grace has ended before its time, and without a change of the connection. */
  onCancelled(): void;
  /** See `ZooKeeper.isReady`. */
  onReady?(): void;
}
