/** A lock that is held for long harms only those who wait for it. A long line that moves is no trouble either. */
import type { Trouble } from '../api.ts';
import { capitalized, counted, duration } from '../wording.ts';

export const LOCK_WAIT_MS_MAX = 5 * 60_000;

export interface LockFacts {
  readonly holder: string;
  readonly waiting: number;
  /** When the first waiter joined the line. Undefined if nobody waits. */
  readonly awaitedSince: number | undefined;
  /** The lock has certainly not changed hands since then. */
  readonly heldSince: number;
}

export function troublesOfLock({ holder, waiting, awaitedSince, heldSince }: LockFacts, now: number): Trouble[] {
  const blockedMs = now - Math.max(awaitedSince ?? now, heldSince);
  if (blockedMs <= LOCK_WAIT_MS_MAX) return [];
  const waiters = capitalized(counted(waiting, 'process waits', 'processes wait'));
  const text = `${waiters} behind ${holder}, and the line has not moved for at least ${duration(blockedMs)}.`;
  return [{ code: 'long-lock', level: 'warning', text }];
}
