/** The inputs and outputs of `QuorumPeer`: those of ZAB, and those of elections and member lists. */

import type { ServerId } from 'zookeeper-protocol-ts';
import type { ElectionOutput } from '../election/fast-leader-election.ts';
import type { Notification } from '../election/notification.ts';
import type { Ensemble } from '../ensemble.ts';
import type { LinkId, Input as ZabInput, Output as ZabOutput } from '../zab/contract.ts';
import type { LearnerInfo } from '../zab/messages.ts';

/** A server's current role, as `srvr` prints it. A server without a role serves no clients. */
export type Role = 'standalone' | 'leader' | 'follower' | 'observer';

export type Input =
  | ZabInput
  /** This committed list is durable. */
  | { readonly kind: 'membershipSaved'; readonly committed: Ensemble }
  | { readonly kind: 'notification'; readonly from: ServerId; readonly notification: Notification }
  /** The election connection to `server` was lost or can't be made. */
  | { readonly kind: 'unreachable'; readonly server: ServerId }
  /** Whether this server may take part in elections. A role that is established goes on. */
  | { readonly kind: 'admission'; readonly isAdmitted: boolean }
  /** A member has a history that it shares with others. If this server has none, it may have lost it. */
  | { readonly kind: 'historyShared' }
  /** A member of this ensemble has this committed list. */
  | { readonly kind: 'listSeen'; readonly from: ServerId; readonly configuration: string }
  /** This server's tree differs, which ends its role. One that needs a snapshot is no candidate until it has it. */
  | { readonly kind: 'treeDiffers'; readonly needsSnapshot: boolean }
  /** The leader may count this follower, and change its history. */
  | { readonly kind: 'examined'; readonly link: LinkId; readonly info: LearnerInfo }
  /** The disk has finished a slow operation. */
  | { readonly kind: 'diskProgress' };

export type Output =
  | Exclude<ZabOutput, { readonly kind: 'established' | 'abandoned' }>
  | Extract<ElectionOutput, { readonly kind: 'notify' }>
  /** Compare this follower's history with the leader's. Answered by `examined`, unless they differ. */
  | { readonly kind: 'examine'; readonly link: LinkId; readonly info: LearnerInfo }
  /** Store the member lists, and listen where they say. Answered by `membershipSaved`. */
  | { readonly kind: 'membershipChanged' }
  /** Serve in this role. Undefined means: stop serving, because an election begins. */
  | { readonly kind: 'roleChanged'; readonly role: Role | undefined; readonly reason: string };
