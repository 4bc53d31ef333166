/** A server whose election is over: what it tells those that still vote, and when their votes undo its choice. */
import type { ServerId } from 'zookeeper-protocol-ts';
import type { Mandate } from '../election/mandate.ts';
import { NOTIFICATION_VERSION, type Notification } from '../election/notification.ts';
import type { Vote } from '../election/vote.ts';
import type { Membership } from '../membership.ts';
import type { Millis } from '../ports.ts';
import type { Leader } from '../zab/leader.ts';
import type { Learner } from '../zab/learner.ts';

export type WithLeader =
  | { readonly kind: 'leading'; readonly leader: Leader; readonly vote: Vote; readonly mandate: Mandate }
  | { readonly kind: 'learning'; readonly learner: Learner; readonly vote: Vote; readonly mandate: Mandate };

export type Leading = Extract<WithLeader, { readonly kind: 'leading' }>;

export const roleOf = (status: WithLeader): Leader | Learner =>
  status.kind === 'leading' ? status.leader : status.learner;

/** The leader, and the servers at its quorum port. */
export const presentAt = ({ leader, vote }: Leading): Set<ServerId> =>
  new Set([vote.leader, ...[...leader.learners].map(({ id }) => id)]);

/** Why the voters won't follow a leader that has no epoch yet; undefined while they may. */
export function whyLost(status: WithLeader, membership: Membership, now: Millis): string | undefined {
  // A leader that has answered its learner has a quorum, and decides for itself.
  if (status.kind === 'learning')
    return status.learner.awaitsQuorum ? status.mandate.whyLost(membership, now) : undefined;
  return status.leader.isEstablished ? undefined : status.mandate.whyLost(membership, now, presentAt(status));
}

/** Builds the reply to a server that is still looking: the current leader and epoch. */
export function notificationOf(status: WithLeader, membership: Membership, round: number): Notification {
  const role = roleOf(status);
  const state = status.kind === 'leading' ? 'LEADING' : status.learner.isFollower ? 'FOLLOWING' : 'OBSERVING';
  return {
    ...status.vote,
    peerEpoch: role.isEstablished ? role.epoch : status.vote.peerEpoch,
    state,
    round,
    version: NOTIFICATION_VERSION,
    configuration: membership.committed.text,
    proposed: membership.proposed?.text,
  };
}
