import type { ServerId } from 'zookeeper-protocol-ts';
import { isRollCall, type Notification, toRollCallAnswer } from '../../election/notification.ts';
import {
  areStrangers,
  type EnsembleId,
  formatId,
  type Introduction,
  newName,
  outranks,
  type Standing,
  seemsShared,
} from '../../identity.ts';
import type { Role } from '../../peer/contract.ts';
import { log, type Millis, type Random } from '../../ports.ts';
import type { QuorumPeer } from '../../quorum-peer.ts';
import type { Identity, IdentityFile } from '../../storage/identity/identity-file.ts';
import type { LinkId } from '../../zab/contract.ts';
import type { CheckMessage, LearnerInfo, QuorumMessage } from '../../zab/messages.ts';
import { Admission, type AdmissionOptions } from './admission.ts';
import { Examination, type ExaminationOptions } from './examination.ts';
import { chooseId } from './id-choice.ts';
import { OwnTree, type OwnTreeOptions } from './own-tree.ts';

type PartOptions = AdmissionOptions & OwnTreeOptions & ExaminationOptions;

export interface HistoryGuardOptions
  extends Omit<PartOptions, 'peer' | 'identity' | 'save' | 'introduce' | 'onMember' | 'run' | 'tree' | 'askFollowers'> {
  readonly peer: QuorumPeer;
  readonly file: IdentityFile;
  readonly random: Random;
}

/** On a leader or an observer's master: a learner that understands checks. */
interface Checked {
  readonly server: ServerId;
  /** The last check that it was sent. */
  last?: { readonly at: Millis; readonly check: CheckMessage };
}

/** So many strangers are remembered, to log each of them once. */
const STRANGERS_MAX = 64;

/**
 * Keeps other histories out of an ensemble. The driver shows it what this server sends and receives.
 *
 * - Members introduce themselves with the id of their ensemble. Votes and learners of another one are dropped.
 * - A leader sends a check before NEWLEADER, and then each tick with writes: its id, and its digest at its last transaction.
 * - A learner stores the id, and compares the digest (`own-tree.ts`). If they differ, a quorum decides (`examination.ts`).
 */
export class HistoryGuard {
  readonly tree: OwnTree;
  readonly #admission: Admission;
  readonly #examination: Examination;
  readonly #options: HistoryGuardOptions;
  readonly #run: string;
  #isClosed = false;
  readonly #learners = new Map<LinkId, Checked>();
  /** On a leader: the id that each follower has stored. */
  readonly #reports = new Map<ServerId, EnsembleId | undefined>();
  /** On a follower: the last id that it has reported. */
  #leader: { reported?: string } = {};
  readonly #strangers = new Set<string>();
  /** Set when this server was empty, and met a member with data and no leader. */
  #whyEmpty: string | undefined;

  constructor(options: HistoryGuardOptions) {
    this.#options = options;
    this.#run = newName(options.random);
    const shared = {
      ...options,
      identity: () => options.file.newest,
      save: (changes: Partial<Identity>) => this.#save(changes),
    };
    this.#admission = new Admission({
      ...shared,
      introduce: () => this.introduction,
      onMember: (member) => this.#onMember(member),
    });
    this.tree = new OwnTree({ ...shared, run: this.#run });
    this.#examination = new Examination({ ...shared, tree: this.tree, askFollowers: () => this.#askFollowers() });
  }

  get introduction(): Introduction {
    const { id: ensemble, differs: needsSnapshot, isShared = seemsShared(ensemble) } = this.#options.file.newest;
    return { server: this.#options.self, run: this.#run, standing: this.#standing, ensemble, isShared, needsSnapshot };
  }

  get #standing(): Standing {
    const { self, peer, file } = this.#options;
    // A single voter elects another server if that one has a change which it lacks. It then needs the new voters.
    const waitsForOther = (peer.leader ?? self) !== self;
    const needsNobody = peer.membership.hasQuorum((voter) => voter === self) && !peer.abstains && !waitsForOther;
    if (peer.role === 'leader' || peer.role === 'follower') return 'serving';
    if (needsNobody && !file.newest.differs && this.#admission.whyOut === undefined) return 'serving';
    return this.#admission.hasServed ? 'served' : 'new';
  }

  /** Why this server must not serve its data, with the remedy. */
  get whyOut(): string | undefined {
    const { abstains, leader } = this.#options.peer;
    return (
      this.#admission.whyOut ?? this.tree.whyOut ?? (abstains && leader === undefined ? this.#whyEmpty : undefined)
    );
  }

  start(): void {
    if (this.tree.whyOut !== undefined) this.#options.runLog.warn(`this server stays out: ${this.whyOut}`);
    this.#admission.begin();
  }

  /** An empty server would vote for any member, also for one that lacks the writes which its lost disk has confirmed. */
  #onMember({ server, isShared, standing }: Introduction): void {
    const { self, peer, step, runLog } = this.#options;
    if (!isShared || peer.epochs.current > 0 || !peer.membership.isVoter(server)) return;
    // A voter that belongs to every quorum has every confirmed write.
    if (!peer.membership.hasQuorum((voter) => voter !== server)) return;
    step({ kind: 'historyShared' });
    const canCopy = standing === 'serving' || peer.leader !== undefined;
    if (canCopy || !peer.membership.isVoter(self) || this.#whyEmpty !== undefined) return;
    this.#whyEmpty =
      `it has no data, but server ${server} has, so it does not vote until it has copied a leader's. Start the other members. ` +
      'If they can form no majority without it, stop all, and run "zkserver recover" on the one with the newest data. ' +
      'If you have emptied all members, restart this one';
    runLog.warn(`this server stays out: ${this.#whyEmpty}`);
  }

  nextDeadline(): Millis {
    return Math.min(this.#admission.nextDeadline(), this.#examination.nextDeadline());
  }

  wake(now: Millis): void {
    this.#admission.wake(now);
    this.#examination.decide();
  }

  close(): void {
    this.#isClosed = true;
    this.#admission.close();
  }

  onRoleChanged(role: Role | undefined): void {
    if (role === undefined) {
      this.#reports.clear();
      this.#leader = {};
      this.tree.onRoleEnded();
      this.#examination.onRoleEnded();
      return;
    }
    this.#admission.onServing();
    this.tree.onServing();
    this.#examination.decide();
    this.#chooseId();
  }

  /** An ensemble of one that grows shares its id from now on. */
  onMembershipChanged(): void {
    this.#save({});
  }

  /** @returns whether the election may see it; or else the answer, if it asks for one */
  onNotification(notification: Notification): boolean | Notification {
    const other = notification.introduction;
    const isStranger = this.#isStranger(other);
    if (!isRollCall(notification)) {
      if (other !== undefined) this.#onMember(other);
      return !isStranger;
    }
    // It has started after this server's own roll call, and will lead without an election.
    if (isStranger && other?.standing === 'serving') this.#admission.begin();
    return this.rollCallAnswer;
  }

  get rollCallAnswer(): Notification {
    const { peer } = this.#options;
    const answer = toRollCallAnswer(peer.epochs.current, peer.membership.committed.text);
    return { ...answer, introduction: this.introduction };
  }

  /** Sees the first message of a link. @returns why the link must be closed */
  onIntroduced(link: LinkId, kind: 'learnerInfo' | 'leaderInfo', other: Introduction | undefined): string | undefined {
    if (other === undefined) return undefined;
    if (this.#isStranger(other)) return 'it belongs to another ensemble';
    if (kind === 'learnerInfo') this.#learners.set(link, { server: other.server });
    else this.tree.onLeader(link, other);
    return undefined;
  }

  onLinkClosed(link: LinkId): void {
    this.#learners.delete(link);
    this.#examination.onLinkClosed(link);
  }

  examine(link: LinkId, info: LearnerInfo): void {
    // The link may have closed since the follower spoke.
    if (this.#learners.has(link)) this.#examination.examine(link, info);
  }

  /** Sends the check that is due before `message`. @returns what to send in its place */
  beforeSending(link: LinkId, message: QuorumMessage): QuorumMessage {
    switch (message.kind) {
      case 'learnerInfo':
      case 'leaderInfo':
        return { ...message, introduction: { ...this.introduction, tree: this.tree.claim } };
      case 'newLeader':
        this.#sendCheck(link);
        return message;
      case 'ping':
        // Before NEWLEADER, the learner's history is not the leader's yet.
        if (this.#learners.get(link)?.last !== undefined) this.#sendCheck(link);
        return message;
      default:
        return message;
    }
  }

  /** A leader's check, or a follower's answer. */
  onCheck(link: LinkId, check: CheckMessage): void {
    const learner = this.#learners.get(link);
    if (learner === undefined) return this.#onLeaderCheck(link, check);
    if (check.verdict === 'agreed') return this.#examination.onAgreed(learner.server, check);
    this.#reports.set(learner.server, check.ensemble);
    this.#chooseId();
  }

  #onLeaderCheck(link: LinkId, check: CheckMessage): void {
    const { file, peer, send } = this.#options;
    const leader = this.#leader;
    this.tree.onCheck(check);
    if (check.verdict !== undefined) return;
    // The leader had no id when this server joined it, and has taken that of another follower.
    const isTaken = outranks(check.ensemble, file.newest.id) || areStrangers(check.ensemble, file.newest.id);
    this.#save(isTaken ? { id: check.ensemble } : {}, () => {
      const { id } = file.durable;
      if (peer.following?.isFollower !== true || leader.reported === formatId(id)) return;
      leader.reported = formatId(id);
      send(link, { ...check, ensemble: id });
    });
  }

  get #check(): CheckMessage {
    const { file, history } = this.#options;
    return {
      kind: 'check',
      ensemble: file.newest.id,
      zxid: history.database.lastZxid,
      digest: history.database.digest,
    };
  }

  /** A new id is sent at once, and a new digest after a pause. So an idle ensemble sends no checks. */
  #sendCheck(link: LinkId, pauseMs = this.#options.timing.tickTimeMs): void {
    const learner = this.#learners.get(link);
    if (learner === undefined) return;
    const { file, now, send } = this.#options;
    const { last } = learner;
    const isKnown = last !== undefined && last.check.ensemble === file.newest.id;
    if (isKnown && now() < last.at + pauseMs) return;
    const check = this.#check;
    if (isKnown && last.check.zxid === check.zxid && last.check.digest === check.digest) return;
    learner.last = { at: now(), check };
    send(link, check);
  }

  #askFollowers(): CheckMessage {
    for (const { link, phase } of this.#options.peer.reign?.learners ?? [])
      if (phase === 'serving') this.#sendCheck(link, 0);
    return this.#check;
  }

  #chooseId(): void {
    const { self, peer, file } = this.#options;
    const { reign, membership, role } = peer;
    if (reign === undefined || role !== 'leader') return;
    const own = file.newest.id;
    const stored = new Map([...this.#reports, [self, file.durable.id]]);
    const id = chooseId({ own, stored, epoch: reign.epoch, membership, newName: () => newName(this.#options.random) });
    if (id === own) return;
    this.#save({ id }, () => this.#chooseId());
    this.#askFollowers();
  }

  #isStranger(other: Introduction | undefined): boolean {
    const { file, runLog } = this.#options;
    const own = file.newest.id;
    if (other === undefined || !areStrangers(own, other.ensemble)) return false;
    if (this.#strangers.has(other.run)) return true;
    if (this.#strangers.size >= STRANGERS_MAX) this.#strangers.clear();
    this.#strangers.add(other.run);
    const what = `a server ${other.server} of ensemble ${other.ensemble?.value} is ignored, because this is ensemble ${own?.value}`;
    const remedy =
      'If it should be no member, correct its list. If no quorum has one id, see "One history" in the manual';
    log(runLog, 'warn', `${what}. ${remedy}`, { server: other.server });
    return true;
  }

  #save(changes: Partial<Identity>, saved?: () => void): void {
    const { self, peer, file, runLog, onFailure } = this.#options;
    if (this.#isClosed) return;
    if (changes.id?.state === 'confirmed') runLog.info(`this is ensemble ${changes.id.value}`);
    const isShared = peer.membership.committed.voters.some((voter) => voter !== self);
    file.change(this.#admission.hasServed ? { ...changes, isShared } : changes, (error) =>
      error === null ? saved?.() : onFailure(error),
    );
  }
}
