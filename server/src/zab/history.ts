import { counterOf, epochOf, type ServerId, type Zxid } from 'zookeeper-protocol-ts';
import { Fifo } from '../fifo.ts';
import { assert } from '../invariant.ts';
import type { Proposal } from './proposal.ts';

/** Byte limit for the recent proposals. Apache ZooKeeper has none. */
const RECENT_BYTES_MAX = 64 * 1024 * 1024;

/** How a learner gets from its history to the leader's. */
export type Sync =
  | { readonly kind: 'diff' | 'trunc'; readonly zxid: Zxid; readonly proposals: readonly Proposal[] }
  /** The learner's history ends before the proposals in memory. The log may have the missing ones. */
  | { readonly kind: 'older' }
  | { readonly kind: 'snap' };

export interface HistoryOptions {
  /** Keep this many delivered proposals (`commitLogCount`), or up to twice as many. 0 if there are no learners. */
  readonly recentMax: number;
  readonly recent?: readonly Proposal[];
  /** The largest proposal that a learner is sure to accept. Default: no limit. */
  readonly proposalBytesMax?: number;
}

/**
 * ZAB's view of this server's history: the last logged and delivered zxids, the proposals between them, and recently
 * delivered proposals.
 *
 * Invariants: delivered is a prefix of logged. A server delivers only on the word of a leader that a quorum followed,
 * so the database holds nothing that may still be dropped. Apache ZooKeeper's database does during an election
 * (ZOOKEEPER-2845 and its successors). The exception is recovery, which replays the end of the log without knowing
 * whether it was committed.
 */
export class History {
  /**
   * The last zxid of each learner at the time it was sent TRUNC. It outlives a leadership: a leader that needs this
   * learner for its quorum gives up before the learner returns.
   */
  readonly zxidsAtTrunc = new Map<ServerId, Zxid>();
  #lastLogged: Zxid;
  #lastDelivered: Zxid;
  #lastSynced: Zxid;
  /** Logged and not delivered, oldest first. */
  #pending = new Fifo<Proposal>();
  /**
   * Delivered proposals, oldest first. A gap empties the list (ZOOKEEPER-4925). It includes all that are not yet
   * durable here, so each delivered proposal is in memory or in the log.
   */
  #recent: Proposal[] = [];
  /** The zxid just before `#recent`; undefined if unknown. */
  #beforeRecent: Zxid | undefined;
  #recentBytes = 0;
  readonly #recentMax: number;
  readonly #proposalBytesMax: number;
  /** `#recent` is trimmed when it exceeds either limit. */
  #trimBeyond = { count: 0, bytes: 0 };

  /**
   * @param lastZxid where the recovered history ends: all of it is in the database, and durable
   * @param options `recent`: the end of that history
   */
  constructor(lastZxid: Zxid, { recentMax, recent = [], proposalBytesMax = Number.POSITIVE_INFINITY }: HistoryOptions) {
    this.#recentMax = recentMax;
    this.#proposalBytesMax = proposalBytesMax;
    this.#lastLogged = lastZxid;
    this.#lastDelivered = lastZxid;
    this.#lastSynced = lastZxid;
    this.#setRecent([], recent.length === 0 ? lastZxid : undefined);
    if (recentMax > 0) for (const proposal of recent) this.#keep(proposal);
  }

  /** The last appended zxid, which may not be written yet. */
  get lastLogged(): Zxid {
    return this.#lastLogged;
  }

  get lastDelivered(): Zxid {
    return this.#lastDelivered;
  }

  /** The last durable zxid. */
  get lastSynced(): Zxid {
    return this.#lastSynced;
  }

  /** The last zxid that is both delivered and readable from this server's log. */
  get lastReadable(): Zxid {
    if (this.#lastSynced < this.#lastDelivered) return this.#lastSynced;
    return this.#lastDelivered;
  }

  get pending(): Iterable<Proposal> {
    return this.#pending;
  }

  /** The logged zxids from `after` (exclusive) to `upTo` that are still in memory, oldest first. */
  logged(after: Zxid, upTo: Zxid): Zxid[] {
    const zxids: Zxid[] = [];
    const first = this.#recent.findLastIndex(({ zxid }) => zxid <= after) + 1;
    for (const { zxid } of this.#recent.slice(first)) if (zxid <= upTo) zxids.push(zxid);
    for (let i = 0; i < this.#pending.length; i++) {
      const { zxid } = this.#pending.at(i);
      if (zxid > upTo) break;
      if (zxid > after) zxids.push(zxid);
    }
    return zxids;
  }

  append(proposal: Proposal): void {
    assert(proposal.zxid > this.#lastLogged, 'LOG-1: appended zxids rise');
    this.#lastLogged = proposal.zxid;
    this.#pending.push(proposal);
  }

  onSynced(zxid: Zxid): void {
    if (zxid > this.#lastSynced && zxid <= this.#lastLogged) this.#lastSynced = zxid;
  }

  /** Removes and returns the pending proposals up to `zxid`. The caller must deliver them now, in order. */
  deliverUpTo(zxid: Zxid): Proposal[] {
    const delivered: Proposal[] = [];
    for (let next = this.#pending.peek(); next !== undefined && next.zxid <= zxid; next = this.#pending.peek()) {
      this.#pending.shift();
      this.#lastDelivered = next.zxid;
      delivered.push(next);
      if (this.#recentMax > 0) this.#keep(next);
    }
    return delivered;
  }

  #keep(proposal: Proposal): void {
    this.#recent.push(proposal);
    this.#recentBytes += proposal.bytes.length;
    const { count, bytes } = this.#trimBeyond;
    if (this.#recent.length > count || this.#recentBytes > bytes) this.#trim();
  }

  /** Drops the oldest proposals, but only durable ones. */
  #trim(): void {
    const kept = this.#recent.slice(-this.#recentMax);
    const keepsCount = bytesOf(kept) <= RECENT_BYTES_MAX / 2;
    const from = this.#recent.length - (keepsCount ? kept.length : 1);
    const durable = this.#recent.findLastIndex(({ zxid }) => zxid <= this.#lastSynced) + 1;
    const dropped = Math.min(from, durable);
    this.#setRecent(this.#recent.slice(dropped), this.#recent[dropped - 1]?.zxid ?? this.#beforeRecent);
  }

  #setRecent(recent: Proposal[], before: Zxid | undefined): void {
    this.#recent = recent;
    this.#beforeRecent = before;
    this.#recentBytes = bytesOf(recent);
    // Trim rarely, because each trim copies the remaining proposals.
    this.#trimBeyond = {
      count: Math.max(this.#recentMax, recent.length) * 2,
      bytes: Math.max(RECENT_BYTES_MAX, this.#recentBytes * 2),
    };
  }

  /** Records a durable truncation to `zxid`. Recovery has replayed the rest, so it counts as delivered. */
  truncate(zxid: Zxid): void {
    this.deliverUpTo(zxid);
    this.#pending = new Fifo();
    const recent = this.#recent.filter((proposal) => proposal.zxid <= zxid);
    this.#setRecent(recent, recent.length === 0 ? zxid : this.#beforeRecent);
    this.#lastLogged = zxid;
    this.#lastSynced = zxid;
    this.#lastDelivered = zxid;
  }

  /** Records that a durable snapshot at `zxid` has replaced the history. */
  replace(zxid: Zxid): void {
    this.#pending = new Fifo();
    this.#setRecent([], zxid);
    this.#lastLogged = zxid;
    this.#lastDelivered = zxid;
    this.#lastSynced = zxid;
  }

  /** The proposals delivered after `zxid`; undefined if `zxid` is unknown or they aren't all in memory. */
  deliveredSince(zxid: Zxid): readonly Proposal[] | undefined {
    if (zxid === this.#lastDelivered) return [];
    if (zxid === this.#beforeRecent) return this.#recent.slice();
    const index = this.#recent.findIndex((proposal) => proposal.zxid === zxid);
    return index === -1 ? undefined : this.#recent.slice(index + 1);
  }

  /**
   * Chooses how to synchronize a learner whose log ends at `last` (`LearnerHandler.syncFollower`). A zxid within the
   * range must really be present, because a server may have logged a proposal that no other has (ZOOKEEPER-1154).
   *
   * A standalone server or an earlier version may have logged a proposal that is too large for a learner. That forces a
   * snapshot, which has the same data in smaller pieces.
   */
  syncFor(last: Zxid): Sync {
    const sync = this.#syncFor(last);
    if (!('proposals' in sync)) return sync;
    return sync.proposals.some(({ bytes }) => bytes.length > this.#proposalBytesMax) ? { kind: 'snap' } : sync;
  }

  #syncFor(last: Zxid): Sync {
    const max = this.#lastDelivered;
    const missing = this.deliveredSince(last);
    if (missing !== undefined) return { kind: 'diff', zxid: max, proposals: missing };
    const startsEpoch = counterOf(last) === 0;
    if (last > max && !startsEpoch) return { kind: 'trunc', zxid: max, proposals: [] };
    const [first] = this.#recent;
    if (first === undefined || last < first.zxid) return { kind: last < max ? 'older' : 'snap' };
    let index = this.#recent.findIndex((proposal) => proposal.zxid >= last);
    if (index === -1) index = this.#recent.length;
    const next = this.#recent[index];
    if (startsEpoch) return { kind: 'diff', zxid: max, proposals: this.#recent.slice(index) };
    const previous = this.#recent[index - 1];
    if (previous === undefined || next === undefined || epochOf(next.zxid) !== epochOf(last)) return { kind: 'snap' };
    return { kind: 'trunc', zxid: previous.zxid, proposals: this.#recent.slice(index) };
  }
}

const bytesOf = (proposals: readonly Proposal[]): number => proposals.reduce((sum, { bytes }) => sum + bytes.length, 0);
