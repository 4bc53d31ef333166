import { counterOf, FRAME_BYTES_MAX_DEFAULT, type ServerId, type Zxid } from 'zookeeper-protocol-ts';
import { type ElectionOutput, FastLeaderElection } from './election/fast-leader-election.ts';
import { ARRIVAL_MS, Mandate } from './election/mandate.ts';
import type { Notification } from './election/notification.ts';
import { NO_HISTORY, type Vote } from './election/vote.ts';
import { assert, assertNever } from './invariant.ts';
import type { Membership } from './membership.ts';
import type { Input, Output, Role } from './peer/contract.ts';
import { DurableState } from './peer/durable-state.ts';
import { ElectionPace } from './peer/election-pace.ts';
import type { QuorumPeerOptions } from './peer/options.ts';
import { establishedRoleOf, type HandOver, leaseEndOf, type Status, zabStateOf } from './peer/status.ts';
import { type Leading, notificationOf, presentAt, roleOf, type WithLeader, whyLost } from './peer/with-leader.ts';
import type { Millis } from './ports.ts';
import { Batch } from './zab/batch.ts';
import { Broadcast } from './zab/broadcast.ts';
import type { EpochKind, LinkId, Output as ZabOutput, ZabState } from './zab/contract.ts';
import { EarlyLearners } from './zab/early-learners.ts';
import { History } from './zab/history.ts';
import { type Epochs, Leader, type ZabTiming } from './zab/leader.ts';
import { Learner } from './zab/learner.ts';
import type { AnnouncedVersion, LearnerInfo, QuorumMessage } from './zab/messages.ts';
import { proposalBytesMax } from './zab/proposal.ts';

/** Outputs that `QuorumPeer` must see before they are passed on. */
const INTERCEPTED: ReadonlySet<ZabOutput['kind']> = new Set([
  ...(['saveEpoch', 'truncate', 'receiveSnapshot', 'established', 'abandoned'] as const),
]);

const NOT_LEADING = 'this server does not lead';

/**
 * Election and ZAB as one pure state machine, without clock, socket, file or randomness. A server looks for a leader,
 * leads or follows, and looks again when that ends (`QuorumPeer.run`). A standalone server needs no votes. It leads
 * from the start, with its recovered history and the epoch of its log.
 */
export class QuorumPeer {
  readonly #self: ServerId;
  readonly membership: Membership;
  readonly #timing: ZabTiming;
  readonly #counterMax: number | undefined;
  readonly #version: AnnouncedVersion;
  readonly #backlogBytesMax: number | undefined;
  readonly #abstainsWhileEmpty: boolean;
  readonly #history: History;
  readonly #election: FastLeaderElection;
  readonly #durable: DurableState;
  readonly #pace: ElectionPace;
  #status: Status = { kind: 'new' };
  readonly #earlyLearners = new EarlyLearners();
  /** The last notification that each member sent while this server was settling. The next election reads them. */
  readonly #unread = new Map<ServerId, Notification>();
  #nextLink = 1;
  /** The last revision of the membership that was output. A dynamic one is output at the start too. */
  #revision: number | undefined;
  #handOver: HandOver | undefined;
  /** When a leader next notifies its absent members. */
  #inviteAt: Millis = 0;
  #isAdmitted: boolean;
  #isHistoryShared = false;
  #needsSnapshot: boolean;

  constructor({
    self,
    membership,
    lastZxid,
    recent = [],
    commitLogCount,
    frameBytesMax = FRAME_BYTES_MAX_DEFAULT,
    sizes,
    epochs,
    timing,
    disk,
    counterMax,
    version,
    abstainsWhileEmpty = false,
    awaitsAdmission = false,
    needsSnapshot = false,
  }: QuorumPeerOptions) {
    this.#isAdmitted = !awaitsAdmission;
    this.#needsSnapshot = needsSnapshot;
    this.#self = self;
    this.#version = version;
    this.#backlogBytesMax = sizes?.backlogBytesMax;
    this.#abstainsWhileEmpty = abstainsWhileEmpty;
    this.#counterMax = counterMax;
    this.membership = membership;
    this.#revision = membership.isDynamic ? undefined : membership.revision;
    this.#timing = timing;
    this.#pace = new ElectionPace(timing, disk);
    const recentMax = membership.committed.isAlone ? 0 : commitLogCount;
    this.#history = new History(lastZxid, {
      recentMax,
      recentBytesMax: sizes?.recentBytesMax,
      recent: recentMax > 0 ? recent.map(Batch.of) : [],
      proposalBytesMax: proposalBytesMax(frameBytesMax),
    });
    this.#durable = new DurableState(membership, this.#history, epochs);
    this.#election = new FastLeaderElection({ self, membership });
  }

  get role(): Role | undefined {
    return establishedRoleOf(this.#status);
  }

  /** Whether this server may have lost its data, and has not copied all of a leader's yet. */
  get abstains(): boolean {
    if (this.epochs.current > 0) return false;
    return this.#isHistoryShared || (this.#abstainsWhileEmpty && this.#history.lastLogged === 0n);
  }

  /** Whether this server is between two leaders, and expects to serve again in a moment. */
  get isHandingOver(): boolean {
    return Number.isFinite(this.#handOver?.dueAt);
  }

  get epochs(): Epochs {
    return this.#durable.epochs;
  }

  get zabState(): ZabState {
    return zabStateOf(this.#status);
  }

  /** The zxid that the next proposal must have. Only valid on a leader. */
  get nextZxid(): Zxid {
    const status = this.#status;
    if (status.kind === 'alone') return status.broadcast.nextZxid;
    assert(status.kind === 'leading', 'ZAB-1: only a leader proposes');
    return status.leader.nextZxid;
  }

  /** The most transactions that the next batch may have: it must stay within one epoch. Only valid on a leader. */
  get zxidsLeft(): number {
    return this.#status.kind === 'leading' ? this.#status.leader.zxidsLeft : 2 ** 32 - counterOf(this.nextZxid);
  }

  /** The elected leader; undefined during an election and on a standalone server. */
  get leader(): ServerId | undefined {
    if (this.#status.kind === 'leading') return this.#self;
    return this.#status.kind === 'learning' ? this.#status.learner.leader : undefined;
  }

  /** The version that this learner's leader has announced. */
  get leaderVersion(): AnnouncedVersion {
    return this.#status.kind === 'learning' ? this.#status.learner.leaderVersion : undefined;
  }

  /** This server may answer requests that arrive before this time of the machine's clock. See `zab/lease.ts`. */
  get leaseEnd(): Millis {
    return leaseEndOf(this.#status);
  }

  /** The leader's epoch, learners and pending syncs; undefined unless this server leads. */
  get reign(): Pick<Leader, 'epoch' | 'learner' | 'learners' | 'pendingSyncs'> | undefined {
    return this.#status.kind === 'leading' ? this.#status.leader : undefined;
  }

  /** What a follower needs to serve observers; undefined unless this server is a learner. */
  get following():
    | (Pick<Learner, 'link' | 'epoch' | 'leaderVersion' | 'isFollower'> & { readonly history: History })
    | undefined {
    if (this.#status.kind !== 'learning') return undefined;
    const { link, epoch, leaderVersion, isFollower } = this.#status.learner;
    return { link, epoch, leaderVersion, isFollower, history: this.#history };
  }

  /** The transactions in memory, which may be ahead of both the database and the log. */
  get history(): Pick<History, 'lastLogged' | 'logged'> {
    return this.#history;
  }

  /** Allocates the id for a new incoming or outgoing stream. */
  nextLink(): LinkId {
    return this.#nextLink++ as LinkId;
  }

  nextDeadline(): Millis {
    return Math.min(this.#statusDeadline, this.#earlyLearners.dueAt, this.#handOver?.dueAt ?? Number.POSITIVE_INFINITY);
  }

  get #statusDeadline(): Millis {
    switch (this.#status.kind) {
      case 'settling':
        return this.#mustWait ? Number.POSITIVE_INFINITY : this.#status.until;
      case 'looking':
        return this.#election.nextDeadline();
      case 'leading':
        return this.#status.leader.nextDeadline();
      case 'learning':
        return this.#status.learner.nextDeadline();
      default:
        return Number.POSITIVE_INFINITY;
    }
  }

  /** A server that is an ensemble by itself leads at once; others look for a leader. */
  start(now: Millis): Output[] {
    assert(this.#status.kind === 'new', 'ZAB-1: agreement is started once');
    if (this.membership.committed.isAlone) {
      const broadcast = new Broadcast({
        membership: this.membership,
        history: this.#history,
        lastZxid: this.#history.lastLogged,
      });
      this.#status = { kind: 'alone', broadcast };
      return [{ kind: 'roleChanged', role: 'standalone', reason: 'it is alone' }];
    }
    return this.#withMembership(this.#look(now));
  }

  /**
   * @param now time for timeouts. It excludes this server's own freezes, so they don't count as silence of its peers
   * @param clockMs time for leases: the machine's monotonic clock, including freezes
   */
  step(input: Input, now: Millis, clockMs = now): Output[] {
    this.#pace.onTime(now, clockMs);
    return this.#withMembership(this.#step(input, now, clockMs));
  }

  #withMembership(outputs: Output[]): Output[] {
    if (this.#revision === this.membership.revision) return outputs;
    this.#revision = this.membership.revision;
    return [{ kind: 'membershipChanged' }, ...outputs];
  }

  #step(input: Input, now: Millis, clockMs: Millis): Output[] {
    switch (input.kind) {
      case 'propose':
        return this.#propose(input.batch, now);
      case 'sync':
        return this.#sync(input.id, clockMs);
      case 'synced':
        return this.#onSynced(input.zxid, now);
      case 'membershipSaved': {
        const heldSync = this.#durable.onListSaved(input.committed);
        return heldSync === undefined ? this.#settle(now) : this.#onSynced(heldSync, now);
      }
      case 'notification':
        this.#election.onHeard(input.from);
        return this.#onNotification(input.from, input.notification, now);
      case 'unreachable':
        return this.#elect(this.#election.onUnreachable(input.server, now), now);
      case 'admission':
        this.#isAdmitted = input.isAdmitted;
        return input.isAdmitted
          ? this.#settle(now)
          : this.#withdraw('it must first find out who is at the listed addresses', now);
      case 'historyShared': {
        const hasAbstained = this.abstains;
        this.#isHistoryShared = true;
        return hasAbstained === this.abstains ? [] : this.#withdraw('it may have lost its data', now);
      }
      case 'listSeen': {
        const isNewer =
          !('vote' in this.#status) && this.membership.onNotified(input.from, input.configuration) === 'newer';
        return isNewer ? this.#withdraw('the members have changed', now) : [];
      }
      case 'treeDiffers':
        this.#needsSnapshot ||= input.needsSnapshot;
        if (!('vote' in this.#status)) return this.#withdraw('its tree differs', now);
        return this.#giveUp(
          this.#status,
          `its tree is not ${input.needsSnapshot ? "the quorum's" : "the leader's"}`,
          now,
        );
      case 'examined':
        if (this.#status.kind !== 'leading') return [{ kind: 'close', link: input.link, reason: NOT_LEADING }];
        return this.#intercept(this.#status.leader.onMessage(input.link, input.info, now, clockMs), now);
      case 'diskProgress':
        return 'vote' in this.#status ? this.#intercept(roleOf(this.#status).onDiskProgress(now), now) : [];
      case 'epochSaved':
        this.#durable.onEpochSaved(input.which, input.epoch);
        return this.#onEpochSaved(input.which, now);
      case 'truncated':
        this.#history.truncate(input.zxid);
        return this.#onHistoryChanged(now);
      case 'snapshotInstalled':
        this.#history.replace(input.zxid);
        this.#needsSnapshot = false;
        return this.#onHistoryChanged(now);
      case 'snapshotLost':
        this.#durable.onWriteEnded();
        return this.#settle(now);
      case 'tick':
        return [...this.#dismissEarly(now), ...this.#checkHandOver(now), ...this.#onTick(now, clockMs)];
      case 'message':
        return this.#onMessage(input.link, input.message, now, clockMs);
      case 'heard':
        if (this.#status.kind === 'learning') this.#status.learner.onHeard(input.link, now);
        if (this.#status.kind === 'leading') this.#status.leader.onHeard(input.link, now);
        return [];
      case 'snapshotReceived':
        if (this.#status.kind === 'learning') this.#status.learner.onSnapshotReceived(input.link);
        return [];
      case 'logSearched':
        if (this.#status.kind !== 'leading') return [];
        return this.#intercept(this.#status.leader.onLogSearched(input.link, input.place, now), now);
      case 'historySent':
        if (this.#status.kind !== 'leading') return [];
        return this.#intercept(this.#status.leader.onHistorySent(input.link, now), now);
      case 'linkOpened':
        if (this.#status.kind === 'learning')
          return this.#intercept(this.#status.learner.onLinkOpened(input.link, now), now);
        return [{ kind: 'close', link: input.link, reason: 'not needed any more' }];
      case 'linkClosed':
        if (this.#status.kind === 'learning')
          return this.#intercept(this.#status.learner.onLinkClosed(input.link, now), now);
        this.#earlyLearners.delete(input.link);
        if (this.#status.kind === 'leading') return this.#intercept(this.#status.leader.onLinkClosed(input.link), now);
        return [];
      default:
        return assertNever(input);
    }
  }

  /** Sends a message to the leader on behalf of clients. Does nothing without a leader. */
  toLeader(message: QuorumMessage): Output[] {
    if (this.#status.kind !== 'learning') return [];
    return this.#status.learner.send(message) as Output[]; // sends only
  }

  /** The last outputs of a server that stops: a leader names its successor. */
  handOver(): Output[] {
    return this.#status.kind === 'leading' ? (this.#status.leader.handOver() as Output[]) : []; // sends only
  }

  #propose(batch: Batch, now: Millis): Output[] {
    const status = this.#status;
    if (status.kind === 'alone') {
      status.broadcast.propose(batch);
      return [{ kind: 'append', batch }];
    }
    assert(status.kind === 'leading', 'ZAB-1: only a leader proposes');
    return this.#intercept(status.leader.propose(batch), now);
  }

  #sync(id: number, clockMs: Millis): Output[] {
    const status = this.#status;
    if (status.kind === 'leading') return status.leader.sync(id, clockMs) as Output[]; // completions and pings only
    assert(status.kind === 'alone', 'ZAB-1: only a leader syncs');
    return status.broadcast.sync(id);
  }

  #onSynced(zxid: Zxid, now: Millis): Output[] {
    if (!this.#durable.onSynced(zxid)) return [];
    const status = this.#status;
    switch (status.kind) {
      case 'alone':
        return status.broadcast.onAck(this.#self, zxid);
      case 'leading':
        return this.#intercept(status.leader.onSynced(zxid), now);
      case 'learning':
        return this.#intercept(status.learner.onSynced(), now);
      default:
        return this.#settle(now);
    }
  }

  #onEpochSaved(which: EpochKind, now: Millis): Output[] {
    const status = this.#status;
    if (status.kind === 'leading') return this.#intercept(status.leader.onEpochSaved(which), now);
    if (status.kind === 'learning') return this.#intercept(status.learner.onEpochSaved(which), now);
    return this.#settle(now);
  }

  #onHistoryChanged(now: Millis): Output[] {
    this.#durable.onWriteEnded();
    const status = this.#status;
    if (status.kind !== 'learning') return this.#settle(now);
    status.learner.onHistoryChanged(now);
    return [];
  }

  #onTick(now: Millis, clockMs: Millis): Output[] {
    const status = this.#status;
    switch (status.kind) {
      case 'settling':
        return this.#settle(now);
      case 'looking':
        return this.#elect(this.#election.onDeadline(now), now);
      case 'leading': {
        const reason = whyLost(status, this.membership, now);
        if (reason !== undefined) return this.#giveUp(status, reason, now);
        return [...this.#invite(status, now), ...this.#intercept(status.leader.onTick(now, clockMs), now)];
      }
      case 'learning':
        return this.#intercept(
          status.learner.onTick(now, () => this.nextLink()),
          now,
        );
      default:
        return [];
    }
  }

  #onMessage(link: LinkId, message: QuorumMessage, now: Millis, clockMs: Millis): Output[] {
    const status = this.#status;
    if (status.kind === 'leading') {
      if (message.kind === 'learnerInfo') status.mandate.onArrived(message.learner);
      if (needsExamination(message)) return [{ kind: 'examine', link, info: message }];
      return this.#intercept(status.leader.onMessage(link, message, now, clockMs), now);
    }
    if (status.kind === 'learning' && link === status.learner.link) {
      return this.#intercept(status.learner.onMessage(link, message, now, clockMs), now);
    }
    if (this.#mayLeadSoon && message.kind === 'learnerInfo' && this.#earlyLearners.add(link, message)) {
      if (status.kind === 'learning') this.#earlyLearners.limit(now);
      return status.kind === 'looking' ? this.#elect(this.#election.onArrived(message.learner, now), now) : [];
    }
    this.#earlyLearners.delete(link);
    return [{ kind: 'close', link, reason: NOT_LEADING }];
  }

  /** In a hand-over, other servers may learn before this one that it is the successor. */
  get #mayLeadSoon(): boolean {
    const status = this.#status;
    if (status.kind === 'settling') return this.#handOver?.successor === this.#self;
    if (status.kind !== 'learning') return status.kind === 'looking';
    const { leader, leaderVersion, isEstablished } = status.learner;
    return isEstablished && (leaderVersion !== undefined || this.membership.proposed?.isVoter(leader) === false);
  }

  #dismissEarly(now: Millis): Output[] {
    if (now < this.#earlyLearners.dueAt) return [];
    return this.#earlyLearners.take().map(([link]) => ({ kind: 'close', link, reason: NOT_LEADING }));
  }

  /** The successor or its followers may have died together with the leader. An election finds those that are left. */
  #checkHandOver(now: Millis): Output[] {
    const [handOver, status] = [this.#handOver, this.#status];
    if (handOver === undefined || now < handOver.dueAt) return [];
    handOver.dueAt = Number.POSITIVE_INFINITY;
    if (!handOver.isPrompt || !('vote' in status) || !roleOf(status).awaitsQuorum) return [];
    return this.#giveUp(status, `server ${handOver.successor} has not taken over in time`, now);
  }

  // --- election ------------------------------------------------------------------------------------------------------

  #onNotification(from: ServerId, notification: Notification, now: Millis): Output[] {
    const status = this.#status;
    const { membership } = this;
    if (status.kind === 'looking') return this.#onVote(from, notification, now);
    if (status.kind === 'settling' && membership.member(from) !== undefined) this.#unread.set(from, notification);
    if (!('vote' in status)) return [];
    const isLooking = notification.state === 'LOOKING';
    if (membership.isVoter(from) && !roleOf(status).isEstablished) {
      status.mandate.onNotification(from, notification);
      // That voter has missed the hand-over, or has a longer history (ZOOKEEPER-2746).
      const isMissed = isLooking && status.kind === 'leading' && this.#handOver !== undefined;
      const reason = isMissed ? `server ${from} asks for an election` : whyLost(status, this.membership, now);
      if (reason !== undefined) {
        // The next election must begin with it: a server that has decided doesn't repeat itself.
        this.#unread.set(from, notification);
        return this.#giveUp(status, reason, now);
      }
    }
    return isLooking ? [{ kind: 'notify', to: from, notification: this.#currentVote(status) }] : [];
  }

  #giveUp(status: WithLeader, reason: string, now: Millis): Output[] {
    return this.#intercept(roleOf(status).abandon(reason), now);
  }

  /** Leaves an election, or a role that is not established yet. */
  #withdraw(reason: string, now: Millis): Output[] {
    const status = this.#status;
    if ('vote' in status) return roleOf(status).isEstablished ? [] : this.#giveUp(status, reason, now);
    if (status.kind !== 'looking') return [];
    this.#election.stop();
    return this.#look(now);
  }

  #onVote(from: ServerId, notification: Notification, now: Millis): Output[] {
    const { membership } = this;
    const theirList = membership.onNotified(from, notification.configuration, notification.proposed);
    if (theirList === 'newer') {
      this.#election.stop();
      this.#unread.set(from, notification);
      return this.#look(now);
    }
    // A notification from a non-voter is only a query.
    const isQuery = !membership.isVoter(from) && membership.committed.isVoter(this.#self);
    const needsAnswer = notification.state === 'LOOKING' && (isQuery || theirList === 'older');
    const answer = needsAnswer ? [this.#election.notify(from)] : [];
    return this.#elect([...answer, ...this.#election.onNotification(from, notification, now)], now);
  }

  /** Sends the list to absent members. One that has missed several changes may know none of the present voters. */
  #invite(status: Leading, now: Millis): Output[] {
    if (!this.membership.isDynamic || now < this.#inviteAt) return [];
    this.#inviteAt = now + this.#timing.syncLimit * this.#timing.tickTimeMs;
    const present = presentAt(status);
    return [...this.membership.committed.members]
      .filter(({ id }) => !present.has(id))
      .map(({ id }) => ({ kind: 'notify', to: id, notification: this.#currentVote(status) }));
  }

  #currentVote(status: WithLeader): Notification {
    return notificationOf(status, this.membership, this.#election.round);
  }

  /** Starts an election once disk writes have finished and the back-off has passed. */
  #look(now: Millis): Output[] {
    this.#status = { kind: 'settling', until: now + this.#pace.backoffMs };
    return this.#settle(now);
  }

  get #mustWait(): boolean {
    return !this.#isAdmitted || this.#durable.isBehind;
  }

  #settle(now: Millis): Output[] {
    if (this.#status.kind !== 'settling' || now < this.#status.until || this.#mustWait) return [];
    const successor = this.#handOver?.successor;
    this.#status = { kind: 'looking' };
    const zxid = this.abstains ? NO_HISTORY : this.#history.lastLogged;
    const history = { zxid, peerEpoch: this.epochs.current };
    const isCandidate = this.membership.isCandidate && !this.#needsSnapshot;
    const outputs =
      successor === undefined
        ? this.#elect(this.#election.start(isCandidate ? history : undefined, now), now)
        : this.#onElected({ ...history, leader: successor }, now);
    const unread = [...this.#unread];
    this.#unread.clear();
    return [...outputs, ...unread.flatMap(([from, notification]) => this.#onNotification(from, notification, now))];
  }

  #elect(outputs: readonly ElectionOutput[], now: Millis): Output[] {
    return outputs.flatMap((output) => (output.kind === 'notify' ? [output] : this.#onElected(output.vote, now)));
  }

  #onElected(vote: Vote, now: Millis): Output[] {
    const options = {
      self: this.#self,
      membership: this.membership,
      history: this.#history,
      epochs: this.epochs,
      timing: this.#timing,
      version: this.#version,
      now,
    };
    const early = this.#earlyLearners.take();
    const isDesignated = this.#handOver !== undefined;
    const mandate = new Mandate({ leader: vote.leader, round: this.#election.round, now, isDesignated });
    if (vote.leader === this.#self) {
      const leader = new Leader({ ...options, counterMax: this.#counterMax });
      this.#status = { kind: 'leading', leader, vote, mandate };
      const outputs = this.#intercept(leader.start(), now);
      return [...outputs, ...early.flatMap(([from, message]) => this.#onMessage(from, message, now, now))];
    }
    const link = this.nextLink();
    const learner = new Learner({
      ...options,
      leader: vote.leader,
      link,
      backlogBytesMax: this.#backlogBytesMax,
      needsSnapshot: this.#needsSnapshot,
      pace: this.#pace,
    });
    this.#status = { kind: 'learning', learner, vote, mandate };
    const closes = early.map(([from]): Output => ({ kind: 'close', link: from, reason: NOT_LEADING }));
    return [...closes, ...this.#intercept(learner.start(), now)];
  }

  // --- outputs of Leader and Learner ---------------------------------------------------------------------------------

  #intercept(outputs: ZabOutput[], now: Millis): Output[] {
    // Fast path: most outputs don't affect this state machine.
    if (!outputs.some(({ kind }) => INTERCEPTED.has(kind))) return outputs as Output[];
    return outputs.flatMap((output): Output[] => {
      switch (output.kind) {
        case 'saveEpoch':
        case 'truncate':
        case 'receiveSnapshot':
          this.#durable.onWriteBegun();
          return [output];
        case 'established':
          this.#pace.onEstablished();
          this.#handOver = undefined;
          return [{ kind: 'roleChanged', role: this.role, reason: `epoch ${output.epoch} has begun` }];
        case 'abandoned':
          this.#pace.onAbandoned();
          this.#handOver = this.#handOverTo(output.successor, now);
          return [{ kind: 'roleChanged', role: undefined, reason: output.reason }, ...this.#look(now)];
        default:
          return [output];
      }
    });
  }

  #handOverTo(successor: ServerId | undefined, now: Millis): HandOver | undefined {
    if (successor === undefined) return undefined;
    const isPrompt = this.#status.kind === 'leading' || this.leaderVersion !== undefined;
    return { successor, isPrompt, dueAt: now + Math.max(ARRIVAL_MS, this.#pace.electionMs) };
  }
}

/** An observer's tree is never one of a quorum's copies. */
const needsExamination = (message: QuorumMessage): message is LearnerInfo =>
  message.kind === 'learnerInfo' && message.isVoter && message.introduction?.tree !== undefined;
