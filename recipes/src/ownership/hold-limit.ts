/**
 * The option `maxHoldMs` of all locks. When the time is up, a handle ends as it does in a long outage: its signal fires,
 * and its znode stays until the holder releases it.
 *
 * What must always hold:
 * - The limit never releases a lock. Only the holder knows when its work has stopped.
 * - A handle that re-enters or downgrades ends no later than its owner's limit.
 */

import { type CuratorFramework, InvalidArgumentError } from 'zookeeper-client-ts';
import { startLimit } from 'zookeeper-client-ts/internal';
import type { AcquireOptions } from '../call/acquire-timeout.ts';
import { inside, type Ownership } from './ownership.ts';

/**
 * How long a call may wait for a lock, and how long it may hold it.
 * @inline
 */
export interface HoldOptions extends AcquireOptions {
  /**
   * This long after the grant, the lock's signal fires with the reason `HELD_TOO_LONG`. The lock stays taken until the
   * callback has settled, or the handle is released. Default: no limit.
   */
  readonly maxHoldMs?: number | undefined;
}

/** @throws InvalidArgumentError */
export function checkMaxHold({ maxHoldMs: ms }: HoldOptions): void {
  if (ms !== undefined && !(typeof ms === 'number' && ms > 0))
    throw new InvalidArgumentError('maxHoldMs', `${String(ms)} is not a number of ms above 0`);
}

/** Ends `held` after `ms`, unless it has an earlier limit. */
export function limitHold({ clock }: CuratorFramework, held: Ownership, ms = Infinity): void {
  if (ms === Infinity) return;
  held.holdEnd = Math.min(held.holdEnd ?? Infinity, clock.now() + ms);
  // A loss that nobody has noticed yet is the better reason.
  const timer = startLimit(clock, Math.max(ms, 0), () => held.end(inside.doubtOf(held) ?? 'HELD_TOO_LONG'));
  held.onEnd(() => timer.cancel());
}

/** Ends `held` no later than the limit of the handle by which it has entered. */
export function inheritLimit(client: CuratorFramework, held: Ownership, owner: Ownership | undefined): Ownership {
  if (owner?.holdEnd !== undefined) limitHold(client, held, owner.holdEnd - client.clock.now());
  return held;
}
