import type { ServerId } from 'zookeeper-protocol-ts';
import type { Ensemble } from '../ensemble.ts';
import type { LearnerProgress } from './learner-progress.ts';

/**
 * Chooses who leads `list` after a leader that leaves. Each serving follower was sent all proposals, so all will have
 * the same history. The one that has acknowledged most is ready first.
 *
 * Only a server of ours is chosen: Apache's opens its quorum port too late for some followers (ZOOKEEPER-2746).
 * @returns undefined if there is none, or if the serving followers are no quorum
 */
export function successorAmong(learners: readonly Readonly<LearnerProgress>[], list: Ensemble): ServerId | undefined {
  const followers = learners.filter(({ id, isVoter, phase }) => isVoter && phase === 'serving' && list.isVoter(id));
  if (!list.hasQuorum((voter) => followers.some(({ id }) => id === voter))) return undefined;
  return followers
    .filter(({ id, version }) => version !== undefined && list.weightOf(id) > 0)
    .sort((a, b) => Number(b.acked - a.acked) || b.id - a.id)[0]?.id;
}
