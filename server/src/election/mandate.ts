import type { ServerId } from 'zookeeper-protocol-ts';
import type { Membership } from '../membership.ts';
import type { Millis } from '../ports.ts';
import type { Notification } from './notification.ts';

/** How long a new leader waits for its learners, once a voter has turned away from it. */
export const ARRIVAL_MS = 1000;

export interface MandateOptions {
  readonly leader: ServerId;
  /** The round of this server's last election. */
  readonly round: number;
  readonly now: Millis;
  /** The last leader has named this one, so nobody has voted for it. */
  readonly isDesignated: boolean;
}

/**
 * The support of a leader between its election and the start of its epoch. Servers end an election at different times,
 * so a voter may still change its mind. Apache ZooKeeper ignores that, and waits `initLimit` ticks for the voter.
 */
export class Mandate {
  readonly #options: MandateOptions;
  /** The voters that were last heard with another leader, or in a later election. */
  readonly #turnedAway = new Set<ServerId>();

  constructor(options: MandateOptions) {
    this.#options = options;
  }

  onNotification(from: ServerId, { state, leader, round }: Notification): void {
    const own = this.#options;
    // A new connection repeats the last notification, which may be about the leader before this one.
    if (round < own.round || (own.isDesignated && round === own.round)) return;
    const isLater = state === 'LOOKING' && round > own.round;
    if (isLater || leader !== own.leader) this.#turnedAway.add(from);
    else this.#turnedAway.delete(from);
  }

  /** The voter has come to the leader's quorum port. */
  onArrived(voter: ServerId): void {
    this.#turnedAway.delete(voter);
  }

  /**
   * @param present the voters at the leader's quorum port, with the leader. Only the leader knows them
   * @returns why this leader won't get a quorum; undefined while it may
   */
  whyLost(membership: Membership, now: Millis, present?: ReadonlySet<ServerId>): string | undefined {
    const away = this.#turnedAway;
    if (away.size === 0) return undefined;
    const isOverdue = present !== undefined && now >= this.#options.now + ARRIVAL_MS;
    const mayFollow = (voter: ServerId): boolean => !away.has(voter) && (!isOverdue || present.has(voter));
    if (!away.has(this.#options.leader) && membership.hasQuorum(mayFollow)) return undefined;
    return `server ${[...away].join(', ')} asks for an election, or has another leader`;
  }
}
