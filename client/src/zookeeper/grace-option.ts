/** The option with which the framework makes a session ask for the servers' promise of leases. See `session/grace.ts`. */
export const GRACE: unique symbol = Symbol('grace');

export interface GraceListener {
  /** A server has not promised that all members keep leases, or has ceased to. */
  onNoPromise(server: string | undefined): void;
  /** The grace has ended before its time, and without a change of the connection. */
  onCancelled(): void;
}
