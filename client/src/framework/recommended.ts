import type { FrameworkOptions } from './options.ts';

/**
 * The options that suit a service: `connect(hosts, { ...recommended, logger })`, or `CuratorFramework.builder(recommended)`.
 *
 * - Locks, leaderships and jobs outlast a restart of the bundled servers, and a short loss of the connection.
 * - A killed process is replaced after 16 s.
 * - Code inside a lock's `using` re-enters that lock only if it passes the handle.
 *
 * On Apache's servers, use {@link recommendedForApache}.
 */
export const recommended: {
  readonly connectionStateErrorPolicy: 'lease';
  readonly sessionTimeoutMs: number;
  readonly reentrant: false;
} = Object.freeze({
  connectionStateErrorPolicy: 'lease',
  sessionTimeoutMs: 16_000,
  reentrant: false,
} satisfies FrameworkOptions);

/**
 * {@link recommended}, for an ensemble with Apache's servers. It adds `proveLease`, so work outlasts their restarts, and a
 * holder's signal fires before its lock passes on. A killed process is replaced after 40 s, as with Curator's defaults.
 */
export const recommendedForApache: {
  readonly connectionStateErrorPolicy: 'lease';
  readonly proveLease: true;
  readonly sessionTimeoutMs: number;
  readonly reentrant: false;
} = Object.freeze({ ...recommended, proveLease: true, sessionTimeoutMs: 40_000 } satisfies FrameworkOptions);
