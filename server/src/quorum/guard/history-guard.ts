import { type ServerId, toHex } from 'zookeeper-protocol-ts';
import type { Database } from '../../database.ts';
import { isRollCall, type Notification, toRollCallAnswer } from '../../election/notification.ts';
import {
  areStrangers,
  type EnsembleId,
  formatId,
  type Introduction,
  newName,
  outranks,
  replaces,
  type Standing,
} from '../../identity.ts';
import type { Role } from '../../peer/contract.ts';
import { log, type Millis, type Random } from '../../ports.ts';
import type { QuorumPeer } from '../../quorum-peer.ts';
import type { Identity, IdentityFile } from '../../storage/identity/identity-file.ts';
import type { LinkId } from '../../zab/contract.ts';
import type { CheckMessage, QuorumMessage } from '../../zab/messages.ts';
import { Admission, type AdmissionOptions } from './admission.ts';
import { chooseId } from './id-choice.ts';

export interface HistoryGuardOptions extends Omit<AdmissionOptions, 'peer' | 'identity' | 'save' | 'introduce'> {
  readonly peer: QuorumPeer;
  readonly file: IdentityFile;
  readonly history: { readonly database: Database };
  readonly random: Random;
  /** False with `digest.enabled=false`. */
  readonly comparesTrees: boolean;
  readonly send: (link: LinkId, message: QuorumMessage) => void;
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
 * - A learner stores the id. If its own digest differs at that transaction, it leaves and returns for a snapshot.
 */
export class HistoryGuard {
  readonly admission: Admission;
  differingTrees = 0;
  readonly #options: HistoryGuardOptions;
  readonly #run: string;
  #isClosed = false;
  readonly #learners = new Map<LinkId, Checked>();
  /** On a leader: the id that each follower has stored. */
  readonly #reports = new Map<ServerId, EnsembleId | undefined>();
  /** On a learner: the check that waits for its transaction, and the last id that was reported. */
  #leader: { expected?: CheckMessage | undefined; reported?: string; replacesOwn?: boolean } = {};
  /** The whole history came from a leader, and no check has passed since. Such files are not worth keeping. */
  #isUncheckedCopy = false;
  #hasWarnedOfApache = false;
  readonly #strangers = new Set<string>();

  constructor(options: HistoryGuardOptions) {
    this.#options = options;
    this.#run = newName(options.random);
    this.admission = new Admission({
      ...options,
      identity: () => options.file.newest,
      save: (changes) => this.#save(changes),
      introduce: () => this.introduction,
    });
  }

  get introduction(): Introduction {
    const { id: ensemble, differs: needsSnapshot } = this.#options.file.newest;
    return { server: this.#options.self, run: this.#run, standing: this.#standing, ensemble, needsSnapshot };
  }

  get #standing(): Standing {
    const { self, peer, file } = this.#options;
    const needsNobody = peer.membership.hasQuorum((voter) => voter === self) && !peer.abstains;
    if (peer.role === 'leader' || peer.role === 'follower') return 'serving';
    if (needsNobody && !file.newest.differs && this.admission.whyOut === undefined) return 'serving';
    return this.admission.hasServed ? 'served' : 'new';
  }

  /** Why this server must not serve its data, with the remedy. */
  get whyOut(): string | undefined {
    const differs = `its tree differs from that of its last leader, and it waits for the snapshot of one. If none can be elected, see "zkserver recover"`;
    return this.admission.whyOut ?? (this.needsSnapshot ? differs : undefined);
  }

  get needsSnapshot(): boolean {
    return this.#options.file.newest.differs;
  }

  /** Whether a snapshot from the leader replaces files that may hold writes which nobody else has. */
  get keepsFiles(): boolean {
    return (this.needsSnapshot && !this.#isUncheckedCopy) || this.#leader.replacesOwn === true;
  }

  start(): void {
    if (this.needsSnapshot) this.#options.runLog.warn(`this server stays out: ${this.whyOut}`);
    this.admission.begin();
  }

  close(): void {
    this.#isClosed = true;
    this.admission.close();
  }

  onRoleChanged(role: Role | undefined): void {
    if (role === undefined) {
      this.#reports.clear();
      this.#leader = {};
      return;
    }
    this.admission.onServing();
    this.#chooseId();
  }

  /** @returns whether the election may see it; or else the answer, if it asks for one */
  onNotification(notification: Notification): boolean | Notification {
    const { peer } = this.#options;
    const other = notification.introduction;
    const isStranger = this.#isStranger(other);
    if (!isRollCall(notification)) return !isStranger;
    // It has started after this server's own roll call, and will lead without an election.
    if (isStranger && other?.standing === 'serving') this.admission.begin();
    const answer = toRollCallAnswer(peer.epochs.current, peer.membership.committed.text);
    return { ...answer, introduction: this.introduction };
  }

  /** Sees the first message of a link. @returns why the link must be closed */
  onIntroduced(link: LinkId, kind: 'learnerInfo' | 'leaderInfo', other: Introduction | undefined): string | undefined {
    if (other === undefined) return undefined;
    if (this.#isStranger(other)) return 'it belongs to another ensemble';
    if (kind === 'learnerInfo') this.#learners.set(link, { server: other.server });
    else this.#leader = { replacesOwn: replaces(other.ensemble, this.#options.file.newest.id) };
    return undefined;
  }

  onLinkClosed(link: LinkId): void {
    this.#learners.delete(link);
  }

  /** Sends the check that is due before `message`. @returns what to send in its place */
  beforeSending(link: LinkId, message: QuorumMessage): QuorumMessage {
    switch (message.kind) {
      case 'learnerInfo':
      case 'leaderInfo':
        return { ...message, introduction: this.introduction };
      case 'newLeader':
      case 'ping':
        this.#sendCheck(link);
        return message;
      default:
        return message;
    }
  }

  /** A leader's check, or a follower's answer. */
  onCheck(link: LinkId, check: CheckMessage): void {
    const learner = this.#learners.get(link);
    if (learner === undefined) return this.#onLeaderCheck(link, check);
    this.#reports.set(learner.server, check.ensemble);
    this.#chooseId();
  }

  /** Compares the trees, if the database has just reached the transaction of a check. */
  onDelivered(): void {
    this.#warnOfApacheDigests();
    const { expected } = this.#leader;
    if (expected === undefined) return;
    const { history, runLog, step } = this.#options;
    const { lastZxid, digest } = history.database;
    if (lastZxid >= expected.zxid) this.#leader.expected = undefined;
    if (lastZxid !== expected.zxid) return;
    if (digest === expected.digest) {
      this.#isUncheckedCopy = false;
      return;
    }
    const digests = `its digest at zxid ${toHex(lastZxid)} is ${toHex(digest)}, and the leader's is ${toHex(expected.digest)}`;
    runLog.error(`this server has another history than its leader, and asks for a snapshot: ${digests}`);
    this.differingTrees++;
    this.#save({ differs: true });
    step({ kind: 'treeDiffers' });
  }

  /** Apache's leader has a digest in each transaction, but can't be asked for a snapshot. */
  #warnOfApacheDigests(): void {
    const { history, runLog } = this.#options;
    if (this.#hasWarnedOfApache || history.database.digestMismatches === 0) return;
    this.#hasWarnedOfApache = true;
    const remedy = 'If the other members agree with it, stop this server, empty its data folders, and start it';
    runLog.error(`this server's tree differs from that of Apache ZooKeeper's leader. ${remedy}`);
  }

  onSnapshotInstalled(): void {
    this.#isUncheckedCopy = true;
    this.#save({ differs: false });
  }

  #onLeaderCheck(link: LinkId, check: CheckMessage): void {
    const { file, comparesTrees, peer, send } = this.#options;
    const leader = this.#leader;
    if (comparesTrees) leader.expected ??= check;
    this.onDelivered();
    // The leader had no id when this server joined it, and has taken that of another follower.
    const isTaken = outranks(check.ensemble, file.newest.id) || areStrangers(check.ensemble, file.newest.id);
    this.#save(isTaken ? { id: check.ensemble } : {}, () => {
      const { id } = file.durable;
      if (peer.following?.isFollower !== true || leader.reported === formatId(id)) return;
      leader.reported = formatId(id);
      send(link, { ...check, ensemble: id });
    });
  }

  /** A new id is sent at once, and a new digest after a tick. So an idle ensemble sends no checks. */
  #sendCheck(link: LinkId): void {
    const learner = this.#learners.get(link);
    if (learner === undefined) return;
    const { file, history, timing, now, send } = this.#options;
    const [{ last }, { database }, ensemble] = [learner, history, file.newest.id];
    const isKnown = last !== undefined && last.check.ensemble === ensemble;
    if (isKnown && (now() < last.at + timing.tickTimeMs || last.check.zxid === database.lastZxid)) return;
    const check: CheckMessage = { kind: 'check', ensemble, zxid: database.lastZxid, digest: database.digest };
    learner.last = { at: now(), check };
    send(link, check);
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
    for (const { link, phase } of reign.learners) if (phase === 'serving') this.#sendCheck(link);
  }

  #isStranger(other: Introduction | undefined): boolean {
    const { file, runLog } = this.#options;
    const own = file.newest.id;
    if (other === undefined || !areStrangers(own, other.ensemble)) return false;
    if (this.#strangers.has(other.run)) return true;
    if (this.#strangers.size >= STRANGERS_MAX) this.#strangers.clear();
    this.#strangers.add(other.run);
    const what = `a server ${other.server} of ensemble ${other.ensemble?.value} is ignored, because this is ensemble ${own?.value}`;
    const remedy = 'Correct its list of members, or empty the data folders of the members that have the wrong data';
    log(runLog, 'warn', `${what}. ${remedy}`, { server: other.server });
    return true;
  }

  #save(changes: Partial<Identity>, saved?: () => void): void {
    const { file, runLog, onFailure } = this.#options;
    if (this.#isClosed) return;
    if (changes.id?.state === 'confirmed') runLog.info(`this is ensemble ${changes.id.value}`);
    file.change(changes, (error) => (error === null ? saved?.() : onFailure(error)));
  }
}
