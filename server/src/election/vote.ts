import { type Epoch, type ServerId, toEpoch, toServerId, toZxid, type Zxid } from 'zookeeper-protocol-ts';

/** A proposed leader, and how recent its history is. */
export interface Vote {
  readonly leader: ServerId;
  /** The last zxid in that server's log. */
  readonly zxid: Zxid;
  /** That server's current epoch: the last one in which it completed synchronization. */
  readonly peerEpoch: Epoch;
}

/** The zxid in the vote of a member that may have lost its data. Such a vote doesn't count. */
export const NO_HISTORY = toZxid(-1n);

const LONG_MIN = -(2 ** 63);

/** The vote of a server that is no candidate. */
export const NOBODY: Vote = { leader: toServerId(LONG_MIN), zxid: toZxid(-(1n << 63n)), peerEpoch: toEpoch(LONG_MIN) };

/**
 * Whether `next` beats `current`, by epoch, then zxid, then server id (`FastLeaderElection.totalOrderPredicate`). A
 * server with weight 0 can't lead.
 */
export function isBetter(next: Vote, current: Vote, weightOf: (server: ServerId) => number): boolean {
  if (weightOf(next.leader) === 0) return false;
  if (next.peerEpoch !== current.peerEpoch) return next.peerEpoch > current.peerEpoch;
  if (next.zxid !== current.zxid) return next.zxid > current.zxid;
  return next.leader > current.leader;
}

export const isSameVote = (a: Vote, b: Vote): boolean =>
  a.leader === b.leader && a.zxid === b.zxid && a.peerEpoch === b.peerEpoch;
