import {
  counterOf,
  type Epoch,
  epochOf,
  makeZxid,
  type ServerId,
  toEpoch,
  toHex,
  toZxid,
  ZERO_ZXID,
  type Zxid,
} from 'zookeeper-protocol-ts';
import type { Ensemble } from '../ensemble.ts';
import { assert } from '../invariant.ts';
import type { Membership } from '../membership.ts';
import type { Millis } from '../ports.ts';
import type { Batch } from './batch.ts';
import { Broadcast } from './broadcast.ts';
import { type EpochKind, type LinkId, type LogPlace, type Output, send, type ZabState } from './contract.ts';
import type { History } from './history.ts';
import type { LearnerProgress } from './learner-progress.ts';
import { LearnerSync } from './learner-sync.ts';
import { GrantedLease, LeaderLease } from './lease.ts';
import type { AnnouncedVersion, QuorumMessage } from './messages.ts';
import { OwnProgress } from './own-progress.ts';
import { runOf } from './packet-runs.ts';
import { successorAmong } from './successor.ts';

/** The epochs that are on the disk. */
export interface Epochs {
  readonly accepted: Epoch;
  readonly current: Epoch;
}

export interface ZabTiming {
  readonly tickTimeMs: Millis;
  /** Ticks for which discovery and synchronization may make no progress. */
  readonly initLimit: number;
  /** Ticks of silence after which a leader or learner drops its peer. */
  readonly syncLimit: number;
}

export interface LeaderOptions {
  readonly self: ServerId;
  readonly membership: Membership;
  readonly history: History;
  readonly epochs: Epochs;
  readonly timing: ZabTiming;
  readonly now: Millis;
  readonly version?: AnnouncedVersion;
  /** The last counter of an epoch; the next transaction needs a new epoch. Default: 2^32 - 2, to avoid all ones. */
  readonly counterMax?: number | undefined;
}

/**
 * - `discovery`: waits for the accepted epochs of a quorum. The new epoch exceeds all of them.
 * - `savingAccepted`: stores the new epoch as accepted.
 * - `acceptance`: waits until a quorum accepts the epoch. No server in it may be ahead of the leader.
 * - `savingCurrent`: stores the new epoch as current, which makes this history the start of the epoch.
 * - `synchronization`: waits until that history is durable on a quorum.
 * - `broadcast`: proposes and commits.
 * - `ended`: has given up leadership.
 */
type Phase =
  | { readonly kind: 'discovery' }
  | { readonly kind: 'savingAccepted' }
  | { readonly kind: 'acceptance' }
  | { readonly kind: 'savingCurrent' }
  | { readonly kind: 'synchronization' }
  | { readonly kind: 'broadcast'; readonly broadcast: Broadcast }
  | { readonly kind: 'ended' };

/**
 * A server that was elected, until it has lost its quorum (ZAB paper, section 5; `Leader.java`, `LearnerHandler.java`).
 *
 * Invariants: the accepted epoch is durable before LEADERINFO. Before UPTODATE, the current epoch is durable, and so is
 * the history on a quorum that includes this server. A learner starts to receive new proposals in the step that sends
 * it the last delivered one, so it misses none.
 *
 * Timeouts use `now`, and leases use `clockMs`: see `QuorumPeer.step`.
 */
export class Leader {
  readonly #self: ServerId;
  readonly #membership: Membership;
  readonly #history: History;
  readonly #sync: LearnerSync;
  readonly #epochs: Epochs;
  readonly #timing: ZabTiming;
  readonly #counterMax: number;
  readonly #version: AnnouncedVersion;
  readonly #lease: LeaderLease;
  /** Rounds of pings: the last one that was sent for syncs, and the one that the newest sync needs. */
  readonly #syncRounds = { sent: 0, needed: 0 };
  readonly #learners = new Map<LinkId, LearnerProgress>();
  /** The accepted epoch that each voter reported. */
  readonly #acceptedEpochs = new Map<ServerId, Epoch>();
  /** Voters that have accepted the new epoch and whose history was checked. */
  readonly #acceptors = new Set<ServerId>();
  /** Voters that have durably stored the epoch's initial history. */
  readonly #syncedVoters = new Set<ServerId>();
  #epoch: Epoch;
  #phase: Phase = { kind: 'discovery' };
  /** The deadline for reaching broadcast. A slow disk or a long transfer moves it while it makes progress. */
  #establishedBy: Millis;
  /** Whether it has moved since the learners were last told. */
  #hasProgressed = false;
  readonly #ownProgress: OwnProgress;
  /** When the next pings and quorum check are due. */
  #nextPing: Millis;

  constructor({ self, membership, history, epochs, timing, now, version, counterMax = COUNTER_MAX }: LeaderOptions) {
    this.#self = self;
    this.#version = version;
    this.#lease = new LeaderLease(self, membership.committed, timing.tickTimeMs);
    this.#counterMax = counterMax;
    this.#membership = membership;
    this.#history = history;
    this.#sync = new LearnerSync(history);
    this.#epochs = epochs;
    this.#timing = timing;
    this.#epoch = epochs.accepted;
    this.#establishedBy = now + timing.initLimit * timing.tickTimeMs;
    this.#ownProgress = new OwnProgress(now);
    this.#nextPing = now + timing.tickTimeMs / 2;
  }

  /** The new epoch, once discovery is over. */
  get epoch(): Epoch {
    return this.#epoch;
  }

  get isEstablished(): boolean {
    return this.#phase.kind === 'broadcast';
  }

  /** Whether too few voters have connected so far. */
  get awaitsQuorum(): boolean {
    return this.#phase.kind === 'discovery';
  }

  get zabState(): ZabState {
    const { kind } = this.#phase;
    return kind === 'synchronization' || kind === 'broadcast' ? kind : 'discovery';
  }

  /** The zxid that the next proposal must have. */
  get nextZxid(): Zxid {
    return this.#broadcast().nextZxid;
  }

  /** How many more transactions this epoch can have. */
  get zxidsLeft(): number {
    return this.#counterMax - counterOf(this.#broadcast().lastProposed);
  }

  /** The number of incomplete syncs. */
  get pendingSyncs(): number {
    return this.#phase.kind === 'broadcast' ? this.#phase.broadcast.pendingSyncs : 0;
  }

  get learners(): Iterable<Readonly<LearnerProgress>> {
    return this.#learners.values();
  }

  learner(link: LinkId): Readonly<LearnerProgress> | undefined {
    return this.#learners.get(link);
  }

  get leaseEnd(): Millis {
    return this.#lease.end;
  }

  nextDeadline(): Millis {
    if (this.#phase.kind === 'ended') return Number.POSITIVE_INFINITY;
    return this.#phase.kind === 'broadcast' ? this.#nextPing : Math.min(this.#establishedBy, this.#nextPing);
  }

  /** Starts discovery with this server's own epoch. This server alone may already be a quorum. */
  start(): Output[] {
    // Zxids become versions, so they must exceed the list's version, even if the list is newer than the data.
    const { isDynamic, committed } = this.#membership;
    const ofList = isDynamic ? epochOf(toZxid(committed.version)) : 0;
    this.#acceptedEpochs.set(this.#self, toEpoch(Math.max(this.#epochs.accepted, ofList)));
    return this.#discover();
  }

  onTick(now: Millis, clockMs = now): Output[] {
    if (this.#phase.kind === 'ended') return [];
    if (this.#phase.kind !== 'broadcast' && now >= this.#establishedBy) {
      return this.abandon(`no quorum of followers within ${this.#timing.initLimit} ticks`);
    }
    if (now < this.#nextPing) return [];
    this.#nextPing = now + this.#timing.tickTimeMs / 2;
    const { syncLimit, tickTimeMs } = this.#timing;
    if (this.#ownProgress.stuckMs(this.#isBehindQuorum, this.#history.lastSynced, now) >= syncLimit * tickTimeMs)
      return [...this.handOver(), ...this.abandon(`its disk has synced nothing for ${syncLimit} ticks`)];
    const outputs = [...this.#keepWaiting(now), ...this.#dropSilent(now)];
    if (this.#phase.kind === 'broadcast') {
      if (!this.#hasFollowers()) return [...outputs, ...this.abandon('a quorum of followers is gone')];
      return outputs.concat(this.#ping(() => true, clockMs));
    }
    return outputs;
  }

  onMessage(link: LinkId, message: QuorumMessage, now: Millis, clockMs = now): Output[] {
    if (this.#phase.kind === 'ended') return [];
    const learner = this.#learners.get(link);
    if (message.kind === 'learnerInfo')
      return learner === undefined
        ? this.#onLearnerInfo(link, message, now)
        : this.#refuse(link, 'it has introduced itself before');
    if (learner === undefined) return this.#refuse(link, 'a learner must introduce itself first');
    learner.heardAt = now;
    switch (message.kind) {
      case 'ackEpoch':
        return this.#onAckEpoch(learner, message);
      case 'ack':
        // A learner acknowledges UPTODATE like NEWLEADER. Its first lease should not wait for the regular ping.
        if (learner.phase === 'serving' && counterOf(message.zxid) === 0)
          return this.#ping((each) => each === learner, clockMs);
        return this.#onAck(learner, message.zxid, now);
      case 'pong':
        // See `Learner.onDiskProgress`.
        if (message.zxid === ZERO_ZXID && message.touched.length === 0 && learner.version !== undefined)
          this.#onWorking(learner, now);
        return [{ kind: 'touch', sessions: message.touched }, ...this.#onPong(learner, message.zxid, clockMs)];
      case 'secret':
        return learner.phase === 'serving' && learner.version !== undefined ? [{ kind: 'secret', link, message }] : [];
      case 'wish':
        return learner.phase === 'serving' ? [{ kind: 'offers', link, message }] : [];
      case 'check':
        return isForwarded(learner.phase) ? [{ kind: 'check', link, message }] : [];
      case 'request':
        return learner.phase === 'serving' ? [{ kind: 'ask', link, requests: message.requests }] : [];
      case 'revalidate':
        if (learner.phase !== 'serving') return [];
        return [{ kind: 'revalidate', link, sessionId: message.sessionId, timeoutMs: message.timeoutMs }];
      default:
        return this.#refuse(link, `a learner doesn't send ${message.kind}`);
    }
  }

  /** The learner is reading its history, so it is alive. */
  onHeard(link: LinkId, now: Millis): void {
    const learner = this.#learners.get(link);
    if (learner !== undefined) this.#onWorking(learner, now);
  }

  onDiskProgress(now: Millis): Output[] {
    this.#ownProgress.onProgress(now);
    if (this.#isSavingEpoch) this.#onProgress(now);
    return [];
  }

  onLogSearched(link: LinkId, place: LogPlace | undefined, now: Millis): Output[] {
    const learner = this.#learners.get(link);
    if (learner?.phase !== 'searching') return [];
    learner.heardAt = now;
    return this.#finishSync(learner, this.#sync.onLogSearched(learner, place));
  }

  onHistorySent(link: LinkId, now: Millis): Output[] {
    const learner = this.#learners.get(link);
    if (learner?.phase !== 'behind') return [];
    learner.heardAt = now;
    return this.#finishSync(learner, this.#sync.onHistorySent(learner));
  }

  onLinkClosed(link: LinkId): Output[] {
    const learner = this.#learners.get(link);
    if (learner === undefined || this.#phase.kind === 'ended') return [];
    this.#remove(learner);
    if (this.#phase.kind !== 'broadcast') return [];
    if (this.#isConnected(learner.id)) return [];
    this.#phase.broadcast.forget(learner.id);
    return this.#hasFollowers() ? [] : this.abandon('a quorum of followers is gone');
  }

  onEpochSaved(which: EpochKind): Output[] {
    switch (this.#phase.kind) {
      case 'savingAccepted': {
        if (which !== 'accepted') return [];
        this.#phase = { kind: 'acceptance' };
        this.#acceptors.add(this.#self);
        const outputs = [...this.#learners.values()].flatMap((learner) => this.#sendEpoch(learner));
        return [...outputs, ...this.#accept()];
      }
      case 'savingCurrent':
        return which === 'current' ? this.#synchronize() : [];
      default:
        return [];
    }
  }

  onSynced(zxid: Zxid): Output[] {
    if (this.#phase.kind === 'synchronization') return this.#countSelf();
    if (this.#phase.kind !== 'broadcast') return [];
    return this.#commit(this.#phase.broadcast.onAck(this.#self, zxid));
  }

  propose(batch: Batch): Output[] {
    this.#broadcast().propose(batch);
    const outputs: Output[] = [{ kind: 'append', batch }];
    const message: QuorumMessage = { kind: 'proposal', batch };
    for (const { link, isVoter, phase } of this.#learners.values()) {
      if (isVoter && isForwarded(phase)) outputs.push(send(link, message));
    }
    // The next proposal would need a new epoch, which only an election can begin (ZOOKEEPER-1277).
    if (counterOf(batch.last) >= this.#counterMax)
      return outputs.concat(this.abandon('the zxids of this epoch are used up'));
    return outputs;
  }

  /**
   * Completes after a quorum has answered a later ping. That proves that no other leader had committed anything before
   * the sync.
   */
  sync(id: number, clockMs: Millis): Output[] {
    this.#syncRounds.needed = this.#lease.lastRound + 1;
    return [...this.#broadcast().sync(id, this.#syncRounds.needed), ...this.#advanceSyncs(clockMs)];
  }

  #remove({ link, lease }: LearnerProgress): void {
    this.#learners.delete(link);
    lease.isFinal = true;
  }

  /** Gives up: all learners are dropped. */
  abandon(reason: string, successor?: ServerId): Output[] {
    this.#phase = { kind: 'ended' };
    const closes = [...this.#learners.keys()].map((link): Output => ({ kind: 'close', link, reason }));
    this.#learners.clear();
    return [...closes, { kind: 'abandoned', reason, successor }];
  }

  /**
   * Names the next leader, because this server stops or its disk hangs. It must propose nothing afterwards. Apache's followers know no
   * such message, so with them the others hold an election.
   */
  handOver(): Output[] {
    const serving = [...this.#learners.values()].filter(({ phase, isRelayed }) => phase === 'serving' && !isRelayed);
    const told = serving.filter(({ version }) => version !== undefined);
    const successor = successorAmong(told, this.#membership.committed);
    if (successor === undefined || this.#membership.proposed !== undefined) return [];
    if (serving.some(({ version, isVoter }) => isVoter && version === undefined)) return [];
    return told.map(({ link }) => send(link, { kind: 'handOver', successor }));
  }

  #refuse(link: LinkId, reason: string): Output[] {
    return [...this.onLinkClosed(link), { kind: 'close', link, reason }];
  }

  // --- slow disks ---------------------------------------------------------------------------------------------------

  get #isSavingEpoch(): boolean {
    return this.#phase.kind === 'savingAccepted' || this.#phase.kind === 'savingCurrent';
  }

  /** Whether the others would get on without this server's disk. What they commit before it, they commit by themselves. */
  get #isBehindQuorum(): boolean {
    if (!this.#isSavingEpoch) return this.#history.lastSynced < this.#history.lastDelivered;
    const learners = [...this.#learners.values()];
    return this.#membership.hasQuorum((voter) => learners.some(({ id, isVoter }) => isVoter && id === voter));
  }

  #onWorking(learner: LearnerProgress, now: Millis): void {
    learner.heardAt = now;
    learner.ackedAt = now;
    if (!waitsForOthers(learner.phase) && this.#membership.isVoter(learner.id)) this.#onProgress(now);
  }

  #onProgress(now: Millis): void {
    this.#establishedBy = now + this.#timing.initLimit * this.#timing.tickTimeMs;
    this.#hasProgressed = true;
  }

  /** Learners that have done their part hear nothing of the others' progress. Apache's would fail on a ping now. */
  #keepWaiting(now: Millis): Output[] {
    if (!this.#hasProgressed) return [];
    this.#hasProgressed = false;
    const waiting = [...this.#learners.values()].filter(({ phase }) => waitsForOthers(phase));
    for (const learner of waiting) learner.heardAt = now;
    return waiting
      .filter(({ version }) => version !== undefined)
      .map(({ link }) => send(link, { kind: 'ping', zxid: ZERO_ZXID }));
  }

  // --- pings --------------------------------------------------------------------------------------------------------

  #ping(isDue: (learner: LearnerProgress) => boolean, clockMs: Millis): Output[] {
    const due = [...this.#learners.values()].filter((learner) => learner.phase === 'serving' && isDue(learner));
    if (due.length === 0) return [];
    const ping = this.#lease.startRound(clockMs);
    return due.map(({ link, lease }) => send(link, lease.ping(ping, this.#lease.end)));
  }

  #onPong(learner: LearnerProgress, zxid: Zxid, clockMs: Millis): Output[] {
    const ping = learner.lease.onPong(zxid, clockMs);
    if (ping === undefined) return [];
    if (learner.isVoter && this.#membership.isVoter(learner.id)) this.#lease.onAnswered(learner.id, ping);
    return [
      ...this.#advanceSyncs(clockMs),
      ...this.#ping(({ lease }) => lease.needsRenewal(this.#lease.end, clockMs), clockMs),
    ];
  }

  /** One round for syncs is under way at a time. All syncs that arrive meanwhile share the next one. */
  #advanceSyncs(clockMs: Millis): Output[] {
    const { confirmedRound, lastRound } = this.#lease;
    const completed = this.#broadcast().onConfirmed(confirmedRound);
    const { sent, needed } = this.#syncRounds;
    if (needed <= confirmedRound || sent > confirmedRound) return completed;
    this.#syncRounds.sent = lastRound + 1;
    return [...completed, ...this.#ping(({ isVoter }) => isVoter, clockMs)];
  }

  // --- discovery ----------------------------------------------------------------------------------------------------

  #onLearnerInfo(
    link: LinkId,
    {
      learner: id,
      isVoter,
      acceptedEpoch,
      version,
      introduction,
      isRelayed = false,
    }: Extract<QuorumMessage, { kind: 'learnerInfo' }>,
    now: Millis,
  ): Output[] {
    if (isVoter && this.#isTaken(id, introduction?.run, now))
      return this.#refuse(link, `another server ${id} is following: two servers must not have one number`);
    const outputs: Output[] = [];
    for (const other of this.#learners.values()) {
      if (other.id === id && isVoter)
        for (const output of this.#refuse(other.link, `server ${id} has reconnected`)) outputs.push(output);
    }
    if (this.#phase.kind === 'ended') return outputs;
    const learner: LearnerProgress = {
      link,
      id,
      isVoter,
      isRelayed,
      version,
      introduction,
      lease: new GrantedLease({ ...this.#timing, obeysLease: version !== undefined }),
      phase: isRelayed ? 'serving' : 'info',
      lastZxid: 0n as Zxid,
      heardAt: now,
      acked: 0n as Zxid,
      ackedAt: now,
      heldCommits: [],
    };
    this.#learners.set(link, learner);
    if (isRelayed) return outputs;
    if (this.#phase.kind === 'discovery') {
      if (isVoter && this.#membership.isVoter(id)) this.#acceptedEpochs.set(id, acceptedEpoch);
      return [...outputs, ...this.#discover()];
    }
    if (this.#phase.kind !== 'savingAccepted') return outputs.concat(this.#sendEpoch(learner));
    return outputs;
  }

  /** Whether another run of this server follows, and still answers pings. One that has ended is silent for longer. */
  #isTaken(id: ServerId, run: string | undefined, now: Millis): boolean {
    return [...this.#learners.values()].some(
      (other) =>
        other.id === id &&
        other.phase === 'serving' &&
        other.introduction !== undefined &&
        other.introduction.run !== run &&
        now - other.heardAt < this.#timing.tickTimeMs,
    );
  }

  #discover(): Output[] {
    if (!this.#membership.hasQuorum((voter) => this.#acceptedEpochs.has(voter))) return [];
    this.#epoch = toEpoch([...this.#acceptedEpochs.values()].reduce<number>((a, b) => Math.max(a, b), 0) + 1);
    this.#phase = { kind: 'savingAccepted' };
    return [{ kind: 'saveEpoch', which: 'accepted', epoch: this.#epoch }];
  }

  #sendEpoch(learner: LearnerProgress): Output[] {
    learner.phase = 'epoch';
    return [send(learner.link, { kind: 'leaderInfo', epoch: this.#epoch, version: this.#version })];
  }

  #onAckEpoch(
    learner: LearnerProgress,
    { lastZxid, currentEpoch }: Extract<QuorumMessage, { kind: 'ackEpoch' }>,
  ): Output[] {
    if (learner.phase !== 'epoch') return this.#refuse(learner.link, 'it was not asked to accept an epoch');
    if (currentEpoch !== undefined && this.#isAhead(learner.id, currentEpoch, lastZxid)) {
      return this.#refuse(learner.link, `it is ahead of its leader: epoch ${currentEpoch}, zxid ${toHex(lastZxid)}`);
    }
    learner.phase = 'accepted';
    learner.lastZxid = lastZxid;
    if (this.#phase.kind === 'synchronization' || this.#phase.kind === 'broadcast') return this.#startSync(learner);
    if (this.#phase.kind !== 'acceptance' || !learner.isVoter || currentEpoch === undefined) return [];
    this.#acceptors.add(learner.id);
    return this.#accept();
  }

  #isAhead(id: ServerId, epoch: Epoch, zxid: Zxid): boolean {
    // A proposed voter that lacks the change has never counted in a quorum of that list, whatever its epoch. It is no
    // candidate either, so refusing it could leave nobody to lead. The committed voters vouch for this history.
    const { committed, proposed } = this.#membership;
    if (proposed?.isVoter(id) && !committed.isVoter(id) && zxid < proposed.version) return false;
    if (this.#phase.kind === 'broadcast') return false;
    return epoch > this.#epochs.current || (epoch === this.#epochs.current && zxid > this.#history.lastLogged);
  }

  #accept(): Output[] {
    if (!this.#membership.hasQuorum((voter) => this.#acceptors.has(voter))) return [];
    this.#phase = { kind: 'savingCurrent' };
    return [{ kind: 'saveEpoch', which: 'current', epoch: this.#epoch }];
  }

  // --- synchronization ----------------------------------------------------------------------------------------------

  /** Delivers this server's whole history, which becomes the start of the epoch, and sends it to the learners. */
  #synchronize(): Output[] {
    this.#phase = { kind: 'synchronization' };
    const outputs: Output[] = this.#history
      .deliverUpTo(this.#history.lastLogged)
      .map((batch) => ({ kind: 'deliver', batch }));
    for (const learner of this.#learners.values())
      if (learner.phase === 'accepted') for (const output of this.#startSync(learner)) outputs.push(output);
    return [...outputs, ...this.#countSelf()];
  }

  #startSync(learner: LearnerProgress): Output[] {
    return this.#finishSync(learner, this.#sync.begin(learner));
  }

  /** Once `sent` completes the learner's history, adds the uncommitted proposals and NEWLEADER. */
  #finishSync(learner: LearnerProgress, sent: Output[]): Output[] {
    const { link, isVoter, phase } = learner;
    if (phase !== 'syncing') return sent;
    const outputs = [...sent];
    // Only voters get uncommitted proposals. Observers are informed on commit.
    if (isVoter) for (const batch of this.#history.pending) outputs.push(send(link, { kind: 'proposal', batch }));
    // The learner has to acknowledge only the proposals after this zxid.
    learner.acked = this.#phase.kind === 'broadcast' ? this.#phase.broadcast.lastCommitted : makeZxid(this.#epoch, 0);
    outputs.push(send(link, { kind: 'newLeader', epoch: this.#epoch, configuration: this.#listAtUpToDate.text }));
    return outputs;
  }

  /** Learners activate the list of NEWLEADER at UPTODATE, so it must be committed by then. */
  get #listAtUpToDate(): Ensemble {
    return this.isEstablished ? this.#membership.committed : this.#membership.listFor(this.#epoch);
  }

  #countSelf(): Output[] {
    if (this.#history.lastSynced < this.#history.lastDelivered) return [];
    this.#syncedVoters.add(this.#self);
    return this.#establish();
  }

  #onAck(learner: LearnerProgress, zxid: Zxid, now: Millis): Output[] {
    if (learner.phase === 'syncing') {
      // A server of 3.8 may acknowledge a proposal before NEWLEADER (ZOOKEEPER-4685).
      if (zxid !== makeZxid(this.#epoch, 0)) return [];
      learner.phase = 'synced';
      if (this.#phase.kind === 'broadcast') return this.#serve(learner);
      if (learner.isVoter) this.#syncedVoters.add(learner.id);
      return this.#establish();
    }
    // Ignore acks before synchronization, because the rest of the learner's log is unknown.
    if (learner.phase !== 'synced' && learner.phase !== 'serving') return [];
    if (this.#phase.kind !== 'broadcast' || !learner.isVoter || epochOf(zxid) !== this.#epoch) return [];
    if (zxid > learner.acked) {
      learner.acked = zxid;
      learner.ackedAt = now;
    }
    return this.#commit(this.#phase.broadcast.onAck(learner.id, zxid));
  }

  #establish(): Output[] {
    if (this.#phase.kind !== 'synchronization') return [];
    if (!this.#membership.hasQuorum((voter) => this.#syncedVoters.has(voter))) return [];
    const { proposed } = this.#membership;
    this.#membership.onEstablished(this.#listAtUpToDate.text, this.#history.lastLogged);
    if (proposed !== undefined && !this.#mayLead) return this.abandon(NO_VOTE);
    this.#lease.onActivated(this.#membership.committed);
    const broadcast = new Broadcast({
      membership: this.#membership,
      history: this.#history,
      lastZxid: makeZxid(this.#epoch, 0),
    });
    this.#phase = { kind: 'broadcast', broadcast };
    const outputs: Output[] = [{ kind: 'established', epoch: this.#epoch }];
    for (const learner of this.#learners.values())
      if (learner.phase === 'synced') for (const output of this.#serve(learner)) outputs.push(output);
    return outputs;
  }

  #serve(learner: LearnerProgress): Output[] {
    learner.phase = 'serving';
    const outputs: Output[] = [send(learner.link, { kind: 'upToDate' })];
    for (const commit of learner.heldCommits) outputs.push(send(learner.link, commit));
    learner.heldCommits.length = 0;
    return outputs;
  }

  // --- broadcast ----------------------------------------------------------------------------------------------------

  /** Sends each commit to the learners before delivering it to this server's clients. */
  #commit(committed: ReturnType<Broadcast['onAck']>): Output[] {
    const outputs: Output[] = [];
    for (const output of committed) {
      if (output.kind === 'deliver') this.#sendCommit(output.batch, outputs);
      outputs.push(output);
    }
    return this.#membership.onCommitted(this.#history.lastDelivered) ? [...outputs, ...this.#onActivated()] : outputs;
  }

  #onActivated(): Output[] {
    if (!this.#mayLead) return this.abandon(NO_VOTE, this.#successorIn(this.#membership.committed));
    const broadcast = this.#broadcast();
    this.#lease.onActivated(this.#membership.committed);
    return [...broadcast.onConfirmed(this.#lease.confirmedRound), ...this.#commit(broadcast.commit())];
  }

  get #mayLead(): boolean {
    return this.#membership.weightOf(this.#self) > 0;
  }

  /** Who takes over when `list` becomes active; undefined if this server goes on, or an election must decide. */
  #successorIn(list: Ensemble): ServerId | undefined {
    if (list.isVoter(this.#self) && list.weightOf(this.#self) > 0) return undefined;
    return successorAmong([...this.#learners.values()], list);
  }

  #sendCommit(batch: Batch, outputs: Output[]): void {
    const { proposed } = this.#membership;
    const designated = batch.last === proposed?.version ? (this.#successorIn(proposed) ?? this.#self) : undefined;
    const commit: QuorumMessage = { kind: 'commit', ...runOf(batch), designated };
    for (const { link, phase, isVoter, isRelayed, heldCommits } of this.#learners.values()) {
      if (isRelayed || !isForwarded(phase)) continue;
      if (!isVoter) outputs.push(send(link, { kind: 'inform', batch, designated }));
      else if (phase === 'serving') outputs.push(send(link, commit));
      else heldCommits.push(commit);
    }
  }

  #broadcast(): Broadcast {
    assert(this.#phase.kind === 'broadcast', 'ZAB-1: only an established leader proposes');
    return this.#phase.broadcast;
  }

  /** Whether this server and those that follow it are still a quorum. */
  #hasFollowers(): boolean {
    return this.#membership.hasQuorum((voter) => voter === this.#self || this.#isConnected(voter));
  }

  #isConnected(id: ServerId): boolean {
    for (const learner of this.#learners.values()) {
      if (learner.id === id && learner.isVoter && (learner.phase === 'synced' || learner.phase === 'serving'))
        return true;
    }
    return false;
  }

  #dropSilent(now: Millis): Output[] {
    const { tickTimeMs, initLimit, syncLimit } = this.#timing;
    const outputs: Output[] = [];
    for (const learner of [...this.#learners.values()]) {
      const { id, link, phase } = learner;
      // The learner is waiting for the leader's disk, so it can't time out.
      if (phase === 'searching') continue;
      const limit = phase === 'synced' || phase === 'serving' ? syncLimit : initLimit;
      const last = Math.min(learner.heardAt, this.#lastProgress(learner, now));
      if (now - last < limit * tickTimeMs) continue;
      this.#remove(learner);
      if (this.#phase.kind === 'broadcast' && !this.#isConnected(id)) this.#phase.broadcast.forget(id);
      outputs.push({ kind: 'close', link, reason: `it was silent, or acknowledged nothing, for ${limit} ticks` });
    }
    return outputs;
  }

  /** When a serving voter last made progress with its acks. Returns `now` if it owes none. */
  #lastProgress(learner: LearnerProgress, now: Millis): Millis {
    const hasAll = this.#phase.kind !== 'broadcast' || learner.acked >= this.#phase.broadcast.lastProposed;
    if (hasAll || !learner.isVoter || learner.phase !== 'serving') learner.ackedAt = now;
    return learner.ackedAt;
  }
}

const COUNTER_MAX = 0xffff_fffe;
const NO_VOTE = 'it has no vote in the new member list';

/** Whether a learner in this phase receives new proposals. */
const isForwarded = (phase: LearnerProgress['phase']): boolean =>
  phase === 'syncing' || phase === 'synced' || phase === 'serving';

const waitsForOthers = (phase: LearnerProgress['phase']): boolean =>
  phase === 'info' || phase === 'accepted' || phase === 'synced';
