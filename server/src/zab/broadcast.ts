import type { ServerId, Zxid } from 'zookeeper-protocol-ts';
import { Fifo } from '../fifo.ts';
import { assert } from '../invariant.ts';
import type { Membership } from '../membership.ts';
import type { Batch } from './batch.ts';
import type { Output } from './contract.ts';
import type { History } from './history.ts';

/** The outputs of a commit. */
type CommitOutput = Extract<Output, { readonly kind: 'deliver' | 'syncCompleted' }>;

/**
 * The leader's part of broadcast (ZAB paper, phase 3). Proposals are numbered without gaps. They commit in order, once
 * a quorum of voters has them in a durable log. The leader counts itself only when its own log is synced.
 */
export class Broadcast {
  readonly #membership: Membership;
  readonly #history: History;
  #lastProposed: Zxid;
  #lastCommitted: Zxid;
  /** Up to which zxid each voter's log is known to be durable. */
  readonly #durable = new Map<ServerId, Zxid>();
  /** Syncs that wait for earlier proposals and for their round of pings, oldest first. */
  readonly #syncs = new Fifo<{ readonly after: Zxid; readonly round: number; readonly id: number }>();
  #confirmedRound = 0;

  /** @param lastZxid the zxid before the first proposal: the end of a committed history, or the start of an epoch */
  constructor({ membership, history, lastZxid }: { membership: Membership; history: History; lastZxid: Zxid }) {
    this.#membership = membership;
    this.#history = history;
    this.#lastProposed = lastZxid;
    this.#lastCommitted = lastZxid;
  }

  /** The zxid that the next proposal must have. */
  get nextZxid(): Zxid {
    return (this.#lastProposed + 1n) as Zxid;
  }

  get lastProposed(): Zxid {
    return this.#lastProposed;
  }

  /** The number of incomplete syncs. */
  get pendingSyncs(): number {
    return this.#syncs.length;
  }

  get lastCommitted(): Zxid {
    return this.#lastCommitted;
  }

  propose(batch: Batch): void {
    assert(batch.first === this.nextZxid, 'LOG-2: a proposal must have the next zxid');
    this.#lastProposed = batch.last;
    this.#history.append(batch);
    this.#membership.onLogged(batch);
  }

  /**
   * Records that a voter's log is durable up to `zxid`. Ignores repeated acks and zxids of other epochs.
   * @returns the deliveries and completed syncs, in order
   */
  onAck(voter: ServerId, zxid: Zxid): CommitOutput[] {
    if (zxid > this.#lastProposed || zxid <= (this.#durable.get(voter) ?? this.#lastCommitted)) return [];
    this.#durable.set(voter, zxid);
    return this.commit();
  }

  /** Commits what a quorum has. It stops after a reconfiguration: call it again once the new list is active. */
  commit(): CommitOutput[] {
    const zxid = this.#committable();
    if (zxid === this.#lastCommitted) return [];
    this.#lastCommitted = zxid;
    const outputs: CommitOutput[] = [];
    for (const batch of this.#history.deliverUpTo(this.#lastCommitted)) {
      // A quorum for a later proposal confirms the leader as well as a ping does. So no write overtakes a sync.
      if (this.#syncs.length > 0) this.#completeSyncs((batch.first - 1n) as Zxid, Number.POSITIVE_INFINITY, outputs);
      outputs.push({ kind: 'deliver', batch });
      this.#completeSyncs(batch.last, this.#confirmedRound, outputs);
    }
    return outputs;
  }

  /**
   * Answered by `syncCompleted` once everything proposed before is committed.
   * @param round of pings that a quorum must have answered as well. Default: none
   */
  sync(id: number, round = 0): CommitOutput[] {
    this.#syncs.push({ after: this.#lastProposed, round, id });
    return this.onConfirmed(this.#confirmedRound);
  }

  /** A quorum has answered the pings of this round. */
  onConfirmed(round: number): CommitOutput[] {
    this.#confirmedRound = round;
    const outputs: CommitOutput[] = [];
    this.#completeSyncs(this.#lastCommitted, round, outputs);
    return outputs;
  }

  #completeSyncs(committed: Zxid, round: number, outputs: CommitOutput[]): void {
    for (let next = this.#syncs.peek(); next !== undefined; next = this.#syncs.peek()) {
      if (next.after > committed || next.round > round) return;
      this.#syncs.shift();
      outputs.push({ kind: 'syncCompleted', id: next.id });
    }
  }

  /** Discards the acks of a disconnected voter. It must acknowledge again when it returns. */
  forget(voter: ServerId): void {
    this.#durable.delete(voter);
  }

  #committable(): Zxid {
    const zxid = this.#durableAtQuorum();
    const { proposed } = this.#membership;
    if (proposed === undefined || zxid < proposed.version) return zxid;
    const isTransferred = proposed.hasQuorum((voter) => (this.#durable.get(voter) ?? 0n) >= proposed.version);
    return (isTransferred ? proposed.version : proposed.version - 1n) as Zxid;
  }

  /** The highest zxid that is durable on a quorum of the committed list. */
  #durableAtQuorum(): Zxid {
    const { committed } = this.#membership;
    let highest = this.#lastCommitted;
    for (const candidate of this.#durable.values()) {
      if (candidate > highest && committed.hasQuorum((voter) => (this.#durable.get(voter) ?? 0n) >= candidate)) {
        highest = candidate;
      }
    }
    return highest;
  }
}
