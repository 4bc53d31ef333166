/**
 * The option `maxHoldMs` of all locks. When the time is up, a handle ends as it does in a long outage: its signal fires,
 * and its znode stays until the holder releases it.
 *
 * What must always hold:
 * - The limit never releases a lock. Only the holder knows when its work has stopped.
 * - A handle that re-enters or downgrades ends no later than its owner's limit.
 * - Work under a limit does not count as finished if its signal may have stopped it.
 */

import { type CuratorFramework, InvalidArgumentError } from 'zookeeper-client-ts';
import { startLimit } from 'zookeeper-client-ts/internal';
import type { AcquireOptions } from '../call/acquire-timeout.ts';
import { inside, Ownership } from './ownership.ts';

/**
 * How long a call may wait for a lock, and how long it may hold it.
 * @inline
 */
export interface HoldOptions extends AcquireOptions {
  /**
   * This long after the grant, the lock's signal fires with the reason `HELD_TOO_LONG`. The lock stays taken until the
   * callback has settled, or the handle is released. With a limit, a callback that has read its signal and returns after it
   * has fired counts as unfinished, also after a loss: the call rejects with the signal's reason. Default: no limit.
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

/**
 * For work that has returned under `held`, which is a handle or a group of them. The rule is that of jobs.
 * @throws OwnershipLostError if a handle with a limit has ended unreleased, and the work may have seen that
 */
export function throwIfCutShort(held: object & { readonly parts?: readonly object[] }): void {
  if (!(held instanceof Ownership)) held.parts?.forEach?.(throwIfCutShort);
  else if (held.holdEnd !== undefined && inside.hasHeardEnd(held) && held.signal.reason.reason !== 'RELEASED')
    throw held.signal.reason;
}
