import type { ServerId } from 'zookeeper-protocol-ts';
import { addressesOf } from '../ensemble.ts';
import type { Membership } from '../membership.ts';
import type { Address, Millis } from '../ports.ts';

export interface MasterChoiceOptions {
  readonly self: ServerId;
  /** `observerMasterPort`; 0 for none. */
  readonly port: number;
  /** How long an observer tries only followers. They need time to synchronize after an election. */
  readonly patienceMs: Millis;
}

/**
 * Chooses the server that a learner dials (`QuorumPeer.findLearnerMaster`). That is the leader, except for an observer
 * with `observerMasterPort`. It tries the followers in turn, and the leader's quorum port only if none accepts it.
 */
export class MasterChoice {
  readonly #options: MasterChoiceOptions;
  /** Starts at the observer's id, which spreads observers evenly over the followers. */
  #turn: number;
  /** The attempts since the last success under this leader. */
  #search: { readonly leader: ServerId; readonly since: Millis; followersTried: number } | undefined;
  #last: ServerId | undefined;

  constructor(options: MasterChoiceOptions) {
    this.#options = options;
    this.#turn = Math.abs(options.self) % 2 ** 32;
  }

  /** The server that was dialled last. */
  get last(): ServerId | undefined {
    return this.#last;
  }

  /** The learner serves again. */
  onEstablished(): void {
    this.#search = undefined;
  }

  /** @returns undefined if the leader is not in the list */
  next(membership: Membership, leader: ServerId, now: Millis): { server: ServerId; addresses: Address[] } | undefined {
    const server = this.#nextFollower(membership, leader, now) ?? leader;
    const member = membership.member(server);
    this.#last = server;
    if (member === undefined) return undefined;
    const addresses = addressesOf(member).map(({ quorumAddress }) =>
      server === leader ? quorumAddress : { host: quorumAddress.host, port: this.#options.port },
    );
    return { server, addresses };
  }

  #nextFollower(membership: Membership, leader: ServerId, now: Millis): ServerId | undefined {
    const { port, patienceMs } = this.#options;
    const followers = membership.committed.voters.filter((voter) => voter !== leader);
    if (port === 0 || membership.isFollowerOf(leader) || followers.length === 0) return undefined;
    if (this.#search?.leader !== leader) this.#search = { leader, since: now, followersTried: 0 };
    const search = this.#search;
    if (search.followersTried >= followers.length && now - search.since >= patienceMs) {
      this.#search = undefined;
      return undefined;
    }
    search.followersTried++;
    return followers[this.#turn++ % followers.length];
  }
}
