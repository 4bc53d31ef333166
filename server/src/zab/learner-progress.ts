import type { ServerId, Zxid } from 'zookeeper-protocol-ts';
import type { Introduction } from '../identity.ts';
import type { Millis } from '../ports.ts';
import type { LinkId } from './contract.ts';
import type { GrantedLease } from './lease.ts';
import type { AnnouncedVersion, QuorumMessage } from './messages.ts';

/**
 * A learner's phase, as its leader sees it:
 *
 * - `info`: it has introduced itself, and waits for the new epoch.
 * - `epoch`: the leader has sent the epoch.
 * - `accepted`: it has accepted the epoch, and waits until a quorum has.
 * - `searching`: it lacks more than memory holds, so the leader searches the log for its last zxid.
 * - `behind`: the leader is sending a snapshot or a log range. Newer transactions follow in a later round.
 * - `syncing`: the leader has sent all delivered transactions and NEWLEADER, and now sends it new proposals.
 * - `synced`: it has acknowledged NEWLEADER, and waits until a quorum has.
 * - `serving`: the leader has sent UPTODATE.
 */
export type LearnerPhase = 'info' | 'epoch' | 'accepted' | 'searching' | 'behind' | 'syncing' | 'synced' | 'serving';

/** The leader's record of one learner (`LearnerHandler`). */
export interface LearnerProgress {
  readonly link: LinkId;
  readonly id: ServerId;
  /**
   * True for a follower, false for an observer. A new follower may be missing from this server's list. It is then
   * synchronized, but doesn't count toward a quorum.
   */
  readonly isVoter: boolean;
  /** An observer behind a follower. The follower sends it the transactions, and relays everything else. */
  readonly isRelayed: boolean;
  readonly version: AnnouncedVersion;
  readonly introduction?: Introduction | undefined;
  readonly lease: GrantedLease;
  phase: LearnerPhase;
  /** How far the learner has this history. It starts as the last zxid in its ACKEPOCH. */
  lastZxid: Zxid;
  /** The time of the learner's last activity. */
  heardAt: Millis;
  /** The last acknowledged zxid, or 0. */
  acked: Zxid;
  /** When the learner last acknowledged a new proposal, or had none to acknowledge. */
  ackedAt: Millis;
  /** Commits held until UPTODATE. Version 3.8 fails on a commit between NEWLEADER and UPTODATE (ZOOKEEPER-4394). */
  readonly heldCommits: QuorumMessage[];
}
