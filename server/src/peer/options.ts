import type { ServerId, Zxid } from 'zookeeper-protocol-ts';
import type { Membership } from '../membership.ts';
import type { Epochs, ZabTiming } from '../zab/leader.ts';
import type { AnnouncedVersion } from '../zab/messages.ts';
import type { Proposal } from '../zab/proposal.ts';
import type { DiskPace } from './election-pace.ts';

export interface QuorumPeerOptions {
  readonly self: ServerId;
  readonly membership: Membership;
  /** Where the recovered history ends. */
  readonly lastZxid: Zxid;
  /** The last proposals of that history, for learners that lack them. Default: none. */
  readonly recent?: readonly Proposal[];
  /** How many recent proposals to keep. A standalone server ignores it. */
  readonly commitLogCount: number;
  /** The largest request of a client. Default: 1 048 575 bytes. A standalone server ignores it. */
  readonly frameBytesMax?: number;
  /** Default: the sizes for a server without a memory limit. */
  readonly sizes?: { readonly recentBytesMax: number; readonly backlogBytesMax: number };
  /** The stored epochs. A standalone server ignores them. */
  readonly epochs: Epochs;
  readonly timing: ZabTiming;
  /** Default: its syncs take no time. */
  readonly disk?: DiskPace;
  /** What this server announces to the others. Default: nothing. */
  readonly version?: AnnouncedVersion;
  /** The server doesn't vote until it has a history or has followed a leader. Default: false. */
  readonly abstainsWhileEmpty?: boolean;
  /** The first election waits for the input `admission`. Default: false. */
  readonly awaitsAdmission?: boolean;
  /** As after the input `treeDiffers`. Default: false. */
  readonly needsSnapshot?: boolean;
  /** The last counter of an epoch, see `leader.ts`. */
  readonly counterMax?: number | undefined;
}
