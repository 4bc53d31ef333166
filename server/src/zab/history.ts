import { counterOf, epochOf, type ServerId, type Zxid } from 'zookeeper-protocol-ts';
import { Fifo } from '../fifo.ts';
import { assert } from '../invariant.ts';
import type { Batch } from './batch.ts';
import { memoryOf, type Proposal, RECENT_BYTES_MAX } from './proposal.ts';

/** How a learner gets from its history to the leader's. */
export type Sync =
  | { readonly kind: 'diff' | 'trunc'; readonly zxid: Zxid; readonly batches: readonly Batch[] }
  /** The learner's history ends before the proposals in memory. The log may have the missing ones. */
  | { readonly kind: 'older' }
  | { readonly kind: 'snap' };

export interface HistoryOptions {
  /** Keep at least this many delivered proposals (`commitLogCount`). 0 if there are no learners. */
  readonly recentMax: number;
  readonly recent?: readonly Batch[];
  /** Default: {@link RECENT_BYTES_MAX}. */
  readonly recentBytesMax?: number | undefined;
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
 * whether it was committed. A learner does the same with a backlog that is too large for memory.
 */
export class History {
  /**
   * The last zxid of each learner at the time it was sent TRUNC. It outlives a leadership: a leader that needs this
   * learner for its quorum gives up before the learner returns.
   */
  readonly zxidsAtTrunc: Map<ServerId, Zxid> = new Map();
  #lastLogged: Zxid;
  #lastDelivered: Zxid;
  #lastSynced: Zxid;
  /** Logged and not delivered, oldest first. */
  #pending = new Fifo<Batch>();
  #pendingBytes = 0;
  /**
   * Delivered proposals, oldest first. A gap empties the list (ZOOKEEPER-4925). It includes all that are not yet
   * durable here, so each delivered proposal is in memory or in the log.
   */
  #recent: Batch[] = [];
  /** The zxid just before `#recent`; undefined if unknown. */
  #beforeRecent: Zxid | undefined;
  #recentCount = 0;
  #recentBytes = 0;
  readonly #recentMax: number;
  readonly #recentBytesMax: number;
  readonly #proposalBytesMax: number;
  /** `#recent` is trimmed when it exceeds either limit. */
  #trimBeyond = { count: 0, bytes: 0 };

  /**
   * @param lastZxid where the recovered history ends: all of it is in the database, and durable
   * @param options `recent`: the end of that history
   */
  constructor(
    lastZxid: Zxid,
    {
      recentMax,
      recent = [],
      recentBytesMax = RECENT_BYTES_MAX,
      proposalBytesMax = Number.POSITIVE_INFINITY,
    }: HistoryOptions,
  ) {
    this.#recentMax = recentMax;
    this.#recentBytesMax = recentBytesMax;
    this.#proposalBytesMax = proposalBytesMax;
    this.#lastLogged = lastZxid;
    this.#lastDelivered = lastZxid;
    this.#lastSynced = lastZxid;
    this.#setRecent([], recent.length === 0 ? lastZxid : undefined);
    if (recentMax > 0) for (const batch of recent) this.#keep(batch);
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

  get pending(): Iterable<Batch> {
    return this.#pending;
  }

  /** The memory that they take. */
  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /** The logged transactions from `since` (exclusive) to `until` that are still in memory, oldest first. */
  logged(since: Zxid, until: Zxid): Batch[] {
    const batches = this.#recent.slice(this.#recent.findLastIndex(({ last }) => last <= since) + 1);
    // Search from the end: a learner that catches up has a long backlog, and asks only for the newest part.
    let from = this.#pending.length;
    while (from > 0 && this.#pending.at(from - 1).last > since) from--;
    for (let i = from; i < this.#pending.length && this.#pending.at(i).first <= until; i++)
      batches.push(this.#pending.at(i));
    return upTo(after(batches, since), until);
  }

  append(batch: Batch): void {
    assert(batch.first > this.#lastLogged, 'LOG-1: appended zxids rise');
    this.#lastLogged = batch.last;
    this.#pending.push(batch);
    this.#pendingBytes += memoryOf(batch.txnBytes, batch.count);
  }

  onSynced(zxid: Zxid): void {
    if (zxid > this.#lastSynced && zxid <= this.#lastLogged) this.#lastSynced = zxid;
  }

  /**
   * Removes and returns the pending proposals up to `zxid`. The caller must deliver them now, in order.
   * @param bytesMax stops after the batch that reaches this much memory. Default: no limit
   */
  deliverUpTo(zxid: Zxid, bytesMax = Number.POSITIVE_INFINITY): Batch[] {
    const delivered: Batch[] = [];
    for (let bytes = 0; bytes < bytesMax;) {
      const oldest = this.#pending.peek();
      const next = oldest?.upTo(zxid);
      if (next === undefined) return delivered;
      const rest = oldest?.after(zxid);
      if (rest === undefined) this.#pending.shift();
      else this.#pending.replaceOldest(rest);
      this.#lastDelivered = next.last;
      delivered.push(next);
      const memory = memoryOf(next.txnBytes, next.count);
      bytes += memory;
      this.#pendingBytes -= memory;
      if (this.#recentMax > 0) this.#keep(next);
    }
    return delivered;
  }

  #keep(batch: Batch): void {
    this.#recent.push(batch);
    this.#recentCount += batch.count;
    this.#recentBytes += memoryOf(batch.txnBytes, batch.count);
    const { count, bytes } = this.#trimBeyond;
    if (this.#recentCount > count || this.#recentBytes > bytes) this.#trim();
  }

  /** Drops the oldest batches, but only durable ones. */
  #trim(): void {
    let from = this.#recent.length;
    for (let count = 0, bytes = 0; from > 0 && count < this.#recentMax; from--) {
      const batch = this.#recent[from - 1];
      bytes += memoryOf(batch?.txnBytes ?? 0, batch?.count);
      if (count > 0 && bytes > this.#recentBytesMax / 2) break;
      count += batch?.count ?? 0;
    }
    const durable = this.#recent.findLastIndex(({ last }) => last <= this.#lastSynced) + 1;
    const dropped = Math.min(from, durable);
    this.#setRecent(this.#recent.slice(dropped), this.#recent[dropped - 1]?.last ?? this.#beforeRecent);
  }

  #setRecent(recent: Batch[], before: Zxid | undefined): void {
    this.#recent = recent;
    this.#beforeRecent = before;
    this.#recentCount = recent.reduce((sum, { count }) => sum + count, 0);
    this.#recentBytes = bytesOf(recent);
    // Trim rarely, because each trim copies the remaining proposals.
    this.#trimBeyond = {
      count: Math.max(this.#recentMax, this.#recentCount) * 2,
      bytes: Math.max(this.#recentBytesMax, this.#recentBytes * 2),
    };
  }

  /** Records a durable truncation to `zxid`. Recovery has replayed the rest, so it counts as delivered. */
  truncate(zxid: Zxid): void {
    this.deliverUpTo(zxid);
    this.#pending = new Fifo();
    this.#pendingBytes = 0;
    const recent = upTo(this.#recent, zxid);
    this.#setRecent(recent, recent.length === 0 ? zxid : this.#beforeRecent);
    this.#lastLogged = zxid;
    this.#lastSynced = zxid;
    this.#lastDelivered = zxid;
  }

  /** Records that a durable snapshot at `zxid` has replaced the history. */
  replace(zxid: Zxid): void {
    this.#pending = new Fifo();
    this.#pendingBytes = 0;
    this.#setRecent([], zxid);
    this.#lastLogged = zxid;
    this.#lastDelivered = zxid;
    this.#lastSynced = zxid;
  }

  /** The proposals delivered after `zxid`; undefined if `zxid` is unknown or they aren't all in memory. */
  deliveredSince(zxid: Zxid): readonly Batch[] | undefined {
    if (zxid === this.#lastDelivered) return [];
    if (zxid === this.#beforeRecent) return this.#recent.slice();
    const isKnown = this.#recent.some(({ first, last }) => first <= zxid && zxid <= last);
    return isKnown ? after(this.#recent, zxid) : undefined;
  }

  /**
   * Chooses how to synchronize a learner whose log ends at `last` (`LearnerHandler.syncFollower`). A zxid within the
   * range must really be present, because a server may have logged a proposal that no other has (ZOOKEEPER-1154).
   *
   * A stored log, such as a standalone server's, may hold a proposal that is too large for a learner. That forces a
   * snapshot, which has the same data in smaller pieces.
   */
  syncFor(last: Zxid): Sync {
    const sync = this.#syncFor(last);
    if (!('batches' in sync)) return sync;
    const isTooLarge = ({ bytes }: Proposal): boolean => bytes.length > this.#proposalBytesMax;
    return sync.batches.some((batch) => [...batch].some(isTooLarge)) ? { kind: 'snap' } : sync;
  }

  #syncFor(last: Zxid): Sync {
    const max = this.#lastDelivered;
    const missing = this.deliveredSince(last);
    if (missing !== undefined) return { kind: 'diff', zxid: max, batches: missing };
    const startsEpoch = counterOf(last) === 0;
    if (last > max && !startsEpoch) return { kind: 'trunc', zxid: max, batches: [] };
    const [oldest] = this.#recent;
    if (oldest === undefined || last < oldest.first) return { kind: last < max ? 'older' : 'snap' };
    let index = this.#recent.findIndex((batch) => batch.last >= last);
    if (index === -1) index = this.#recent.length;
    const next = this.#recent[index];
    if (startsEpoch) return { kind: 'diff', zxid: max, batches: this.#recent.slice(index) };
    const previous = this.#recent[index - 1];
    if (previous === undefined || next === undefined || epochOf(next.first) !== epochOf(last)) return { kind: 'snap' };
    return { kind: 'trunc', zxid: previous.last, batches: this.#recent.slice(index) };
  }
}

const bytesOf = (batches: readonly Batch[]): number =>
  batches.reduce((sum, { txnBytes, count }) => sum + memoryOf(txnBytes, count), 0);
const upTo = (batches: readonly Batch[], zxid: Zxid): Batch[] => batches.flatMap((batch) => batch.upTo(zxid) ?? []);
const after = (batches: readonly Batch[], zxid: Zxid): Batch[] => batches.flatMap((batch) => batch.after(zxid) ?? []);
