import type { FrameworkOptions } from './options.ts';

/**
 * The options that suit a service: `connect(hosts, { ...recommended, logger })`, or `CuratorFramework.builder(recommended)`.
 *
 * - Locks, leaderships and jobs outlast a restart of the bundled servers, and a short loss of the connection.
 * - A killed process is replaced after 16 s. Apache's servers need more than 1.5 × `syncLimit` × `tickTime`, which is
 *   15 s in their sample zoo.cfg.
 * - Code inside a lock's `using` re-enters that lock only if it passes the handle.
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
