import type { ServerId } from 'zookeeper-protocol-ts';
import type { Millis } from '../ports.ts';
import type { Broadcast } from '../zab/broadcast.ts';
import type { ZabState } from '../zab/contract.ts';
import type { Role } from './contract.ts';
import type { WithLeader } from './with-leader.ts';

/**
 * - `alone`: a standalone server, which needs no election.
 * - `settling`: waits for the previous role's disk writes, because its vote depends on them. After repeated failures it
 *   also backs off until `until`. It stays here while it is not admitted. In a hand-over, it then skips the election.
 * - `looking`: takes part in an election.
 * - `leading`, `learning`: the election is over. These cover discovery and all later phases.
 */
export type Status =
  | { readonly kind: 'new' }
  | { readonly kind: 'alone'; readonly broadcast: Broadcast }
  | { readonly kind: 'settling'; readonly until: Millis }
  | { readonly kind: 'looking' }
  | WithLeader;

/** The last leader has named the next one. It lasts until that one has begun its epoch, or has failed to. */
export interface HandOver {
  readonly successor: ServerId;
  /** A leader of ours names a server that answers at once. Apache's may name one that needs seconds. */
  readonly isPrompt: boolean;
  /** When it stops being worth a client's wait; infinite after that. */
  dueAt: Millis;
}

/** Undefined until the epoch has begun. */
export function establishedRoleOf(status: Status): Role | undefined {
  switch (status.kind) {
    case 'alone':
      return 'standalone';
    case 'leading':
      return status.leader.isEstablished ? 'leader' : undefined;
    case 'learning':
      if (!status.learner.isEstablished) return undefined;
      return status.learner.isFollower ? 'follower' : 'observer';
    default:
      return undefined;
  }
}

export function zabStateOf(status: Status): ZabState {
  switch (status.kind) {
    case 'alone':
      return 'broadcast';
    case 'leading':
      return status.leader.zabState;
    case 'learning':
      return status.learner.zabState;
    default:
      return 'election';
  }
}

export function leaseEndOf(status: Status): Millis {
  if (status.kind === 'leading') return status.leader.leaseEnd;
  if (status.kind === 'learning') return status.learner.leaseEnd;
  return status.kind === 'alone' ? Number.POSITIVE_INFINITY : Number.NEGATIVE_INFINITY;
}
