import type { ServerId, Zxid } from 'zookeeper-protocol-ts';
import { replaces } from '../../identity.ts';
import { log, type Millis } from '../../ports.ts';
import type { QuorumPeer } from '../../quorum-peer.ts';
import type { TxnLookup } from '../../storage/log-cursor.ts';
import type { LinkId } from '../../zab/contract.ts';
import type { ZabTiming } from '../../zab/leader.ts';
import type { CheckMessage, LearnerInfo } from '../../zab/messages.ts';
import type { OwnTree, OwnTreeOptions } from './own-tree.ts';

export interface ExaminationOptions extends Pick<OwnTreeOptions, 'identity' | 'runLog' | 'step' | 'send'> {
  readonly self: ServerId;
  readonly peer: Pick<QuorumPeer, 'membership' | 'role' | 'reign' | 'epochs' | 'history'>;
  readonly tree: OwnTree;
  readonly timing: ZabTiming;
  readonly now: () => Millis;
  /** Sends the followers a check of the tree as it is now. @returns that check */
  readonly askFollowers: () => CheckMessage;
  /** Searches the log. It doesn't call back once the link is closed. */
  readonly lookUp: (link: LinkId, zxid: Zxid, found: (fingerprint: TxnLookup) => void) => void;
  readonly close: (link: LinkId, reason: string) => void;
  /** {@link Examination.nextDeadline} may have changed. */
  readonly onDeadline: () => void;
}

/**
 * - `searching`: the leader looks for the follower's last transaction in its log.
 * - `fits`: nothing shows another history.
 * - `blank`: it has no tree, and would only copy the leader's. So it can't settle a dispute.
 * - `cut`: it has missed the leader's epoch, and has a transaction that the leader lacks. One such follower has merely
 *   logged more than was committed. A quorum of them shows that no quorum began that epoch, so it waits a tick for the others.
 * - `differs`: it has another transaction under the same zxid, or had another digest. `check` asks the other followers.
 * - `outvoted`: it was told to return for a snapshot.
 */
type Finding =
  | { readonly kind: 'searching' | 'fits' | 'blank' | 'outvoted' }
  | { readonly kind: 'cut'; readonly until: Millis }
  | { readonly kind: 'differs'; readonly check: CheckMessage };

interface Waiting {
  readonly info: LearnerInfo;
  finding: Finding;
}

/**
 * On a leader: holds back the followers whose histories contradict its own, until a quorum has decided.
 *
 * Invariants: a follower that waits here counts toward no quorum, and is sent neither epoch nor history. It gives up its
 * tree when a quorum has the leader's. The leader gives up its own when a quorum waits here.
 */
export class Examination {
  readonly #options: ExaminationOptions;
  readonly #waiting = new Map<LinkId, Waiting>();
  /** The last check that each follower has agreed with. */
  readonly #agreed = new Map<ServerId, CheckMessage>();

  constructor(options: ExaminationOptions) {
    this.#options = options;
  }

  examine(link: LinkId, info: LearnerInfo): void {
    const { peer, tree, identity, lookUp, close, timing, now } = this.#options;
    if (peer.reign === undefined) return close(link, 'this server does not lead');
    if (this.#waiting.has(link)) return close(link, 'it has introduced itself before');
    this.#waiting.set(link, { info, finding: { kind: 'searching' } });
    const { tree: claim, needsSnapshot, ensemble } = info.introduction ?? {};
    if (needsSnapshot || replaces(identity().id, ensemble)) return this.#onFound(link, { kind: 'blank' });
    if (claim?.disputes === tree.name) return this.#onDiffers(link, info.learner);
    const last = claim?.last;
    if (last === undefined) return this.#onFound(link, { kind: info.acceptedEpoch === 0 ? 'blank' : 'fits' });
    const compare = (fingerprint: TxnLookup): void => {
      if (typeof fingerprint === 'number' && fingerprint !== last.fingerprint)
        return this.#onDiffers(link, info.learner);
      const hasMissedEpoch = info.acceptedEpoch < peer.epochs.current || last.zxid < peer.history.lastLogged;
      const isCut = fingerprint === 'absent' && hasMissedEpoch;
      this.#onFound(link, isCut ? { kind: 'cut', until: now() + timing.tickTimeMs } : { kind: 'fits' });
    };
    const fingerprint = last.zxid > peer.history.lastLogged ? 'absent' : tree.fingerprintInMemory(last.zxid);
    if (fingerprint === undefined) lookUp(link, last.zxid, compare);
    else compare(fingerprint);
  }

  onAgreed(follower: ServerId, check: CheckMessage): void {
    this.#agreed.set(follower, check);
    this.decide();
  }

  onLinkClosed(link: LinkId): void {
    if (this.#waiting.delete(link)) this.decide();
  }

  onRoleEnded(): void {
    const links = [...this.#waiting.keys()];
    this.#waiting.clear();
    this.#agreed.clear();
    for (const link of links) this.#options.close(link, 'this server does not lead');
  }

  nextDeadline(): Millis {
    let deadline = Number.POSITIVE_INFINITY;
    for (const { finding } of this.#waiting.values())
      if (finding.kind === 'cut') deadline = Math.min(deadline, finding.until);
    return deadline;
  }

  decide(): void {
    const { peer, tree, step, send } = this.#options;
    if (this.#waiting.size === 0 || tree.mustLeave) return;
    for (const servers of [this.#serversThat('differs'), this.#serversThat('cut')]) {
      if (peer.membership.hasQuorum((voter) => servers.includes(voter)))
        return tree.giveUp('a quorum', `servers ${servers.join(', ')} contradict it`);
    }
    for (const [link, waiting] of this.#waiting) {
      const { info, finding } = waiting;
      if (finding.kind === 'differs' && this.#hasQuorum(finding.check)) {
        waiting.finding = { kind: 'outvoted' };
        send(link, { ...finding.check, verdict: 'outvoted' });
      } else if (this.#mayFollow(finding)) {
        this.#waiting.delete(link);
        step({ kind: 'examined', link, info });
      }
    }
  }

  #onDiffers(link: LinkId, server: ServerId): void {
    const { peer, tree, runLog, askFollowers, send } = this.#options;
    if (peer.role === undefined) tree.onDisputed(`server ${server}`);
    else log(runLog, 'warn', `server ${server} has another tree, and waits until a quorum has decided`, { server });
    this.#agreed.delete(server);
    const check = askFollowers();
    send(link, { ...check, verdict: 'disputed' });
    this.#onFound(link, { kind: 'differs', check });
  }

  #onFound(link: LinkId, finding: Finding): void {
    const waiting = this.#waiting.get(link);
    if (waiting !== undefined) waiting.finding = finding;
    this.decide();
    this.#options.onDeadline();
  }

  #mayFollow(finding: Finding): boolean {
    const { peer, now } = this.#options;
    const isEstablished = peer.role !== undefined;
    if (finding.kind === 'blank') return isEstablished || this.#serversThat('differs').length === 0;
    return finding.kind === 'cut' ? isEstablished || now() >= finding.until : finding.kind === 'fits';
  }

  /** Whether a quorum has the leader's tree. What a follower said before the dispute doesn't count. */
  #hasQuorum({ zxid, digest }: CheckMessage): boolean {
    const { self, peer } = this.#options;
    return peer.membership.hasQuorum((voter) => {
      const agreed = this.#agreed.get(voter);
      if (agreed === undefined) return voter === self;
      return agreed.zxid > zxid || (agreed.zxid === zxid && agreed.digest === digest);
    });
  }

  #serversThat(kind: Finding['kind']): ServerId[] {
    return [...this.#waiting.values()].filter(({ finding }) => finding.kind === kind).map(({ info }) => info.learner);
  }
}
