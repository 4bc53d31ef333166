import { toHex, toZxid, type Zxid } from 'zookeeper-protocol-ts';
import type { Database } from '../../database.ts';
import { Fifo } from '../../fifo.ts';
import { HOW_TO_REJOIN, type Introduction, replaces, type TreeClaim } from '../../identity.ts';
import type { Input } from '../../peer/contract.ts';
import type { RunLog } from '../../ports.ts';
import type { QuorumPeer } from '../../quorum-peer.ts';
import type { Identity } from '../../storage/identity/identity-file.ts';
import { fingerprintOfRecord } from '../../storage/txn-log-format.ts';
import type { LinkId } from '../../zab/contract.ts';
import type { CheckMessage, QuorumMessage } from '../../zab/messages.ts';

export interface OwnTreeOptions {
  readonly run: string;
  readonly peer: Pick<QuorumPeer, 'following' | 'leader' | 'history'>;
  readonly history: { readonly database: Database };
  /** False with `digest.enabled=false`. */
  readonly comparesTrees: boolean;
  readonly identity: () => Identity;
  readonly save: (changes: Partial<Identity>) => void;
  readonly runLog: RunLog;
  readonly step: (input: Input) => void;
  readonly send: (link: LinkId, message: QuorumMessage) => void;
}

interface LeaderLink {
  readonly link: LinkId;
  /** The name of its tree. Undefined if it will ask no quorum: it has named none, or this server observes. */
  readonly tree: string | undefined;
  readonly replacesOwn: boolean;
  /** The checks that wait for their transactions. */
  readonly expected: Fifo<CheckMessage>;
}

/**
 * Compares this server's tree with its leader's, and knows whether the tree is disputed or given up.
 *
 * Invariant: a follower whose digest differs only leaves. It returns with its objection, and `examination.ts` asks a quorum.
 */
export class OwnTree {
  /** How often the tree came into dispute. */
  differences = 0;
  /** The present role ends with the next step. */
  mustLeave = false;
  readonly #options: OwnTreeOptions;
  /** Counts the times that the tree was read from files again. */
  #loads = 0;
  /** See {@link TreeClaim.disputes}. */
  #disputes: string | undefined;
  #whyDisputed: string | undefined;
  #leader: LeaderLink | undefined;
  /** The whole history came from a leader, and no check has passed since. Such files are not worth keeping. */
  #isUncheckedCopy = false;
  #hasWarnedOfApache = false;

  constructor(options: OwnTreeOptions) {
    this.#options = options;
  }

  get name(): string {
    return `${this.#options.run}.${this.#loads}`;
  }

  get claim(): TreeClaim {
    const zxid = this.#options.peer.history.lastLogged;
    const fingerprint = this.#options.comparesTrees ? this.fingerprintInMemory(zxid) : undefined;
    return {
      name: this.name,
      disputes: this.#disputes,
      last: fingerprint === undefined ? undefined : { zxid, fingerprint },
    };
  }

  /** Why this server must not serve its data, with the remedy. */
  get whyOut(): string | undefined {
    if (!this.#options.identity().differs) return this.#whyDisputed;
    return `its tree differs from that of the others, and it waits for a leader's snapshot. Start them. If they are gone for good, see "zkserver recover"`;
  }

  /** Whether a snapshot from the leader replaces files that may hold writes which nobody else has. */
  get keepsFiles(): boolean {
    return (this.whyOut !== undefined && !this.#isUncheckedCopy) || this.#leader?.replacesOwn === true;
  }

  /** The fingerprint of a transaction, if it can be told without reading the log. */
  fingerprintInMemory(zxid: Zxid): number | undefined {
    const { peer, history } = this.#options;
    const [proposal] = peer.history.logged(toZxid(zxid - 1n), zxid)[0] ?? [];
    if (proposal !== undefined) return fingerprintOfRecord(proposal.bytes);
    const { lastZxid, lastFingerprint } = history.database;
    return lastZxid === zxid && lastFingerprint !== 0 ? lastFingerprint : undefined;
  }

  onLeader(link: LinkId, leader: Introduction): void {
    const { peer, identity } = this.#options;
    const tree = peer.following?.isFollower ? leader.tree?.name : undefined;
    this.#leader = { link, tree, replacesOwn: replaces(leader.ensemble, identity().id), expected: new Fifo() };
  }

  onServing(): void {
    this.#whyDisputed = undefined;
  }

  onRoleEnded(): void {
    this.#leader = undefined;
    this.mustLeave = false;
  }

  onCheck(check: CheckMessage): void {
    if (check.verdict === 'disputed') return this.onDisputed(`server ${this.#options.peer.leader}`);
    if (check.verdict === 'outvoted') return this.giveUp('its leader', "a quorum has the leader's");
    if (this.#options.comparesTrees) this.#leader?.expected.push(check);
    this.onDelivered();
  }

  /** Compares the trees, if the database has just reached the transaction of a check. */
  onDelivered(): void {
    this.#warnOfApacheDigests();
    const [leader, { database }] = [this.#leader, this.#options.history];
    if (leader === undefined) return;
    for (let check = leader.expected.peek(); check !== undefined; check = leader.expected.peek()) {
      if (this.mustLeave || check.zxid > database.lastZxid) return;
      leader.expected.shift();
      if (check.zxid === database.lastZxid) this.#compare(leader, check);
    }
  }

  /** Says that no quorum has decided between this tree and another. */
  onDisputed(other: string): void {
    const why =
      `its tree differs from that of ${other}, and both keep their data until a quorum agrees with one. ` +
      'Start the other voters. If they run, or are gone for good, see "One history" in the manual';
    if (this.whyOut === undefined) this.differences++;
    if (why !== this.#whyDisputed) this.#options.runLog.warn(`this server stays out: ${why}`);
    this.#whyDisputed = why;
  }

  /** Ends the role, and asks the next leader for a snapshot. */
  giveUp(other: string, reason: string): void {
    const { runLog, save } = this.#options;
    runLog.error(`this server has another history than ${other}, and asks for a snapshot: ${reason}`);
    if (this.whyOut === undefined) this.differences++;
    save({ differs: true });
    this.#leave({ needsSnapshot: true });
  }

  /** The tree was read from the files again, so nothing that was said about it still holds. */
  onLoaded(): void {
    this.#loads++;
    this.#disputes = undefined;
    this.#whyDisputed = undefined;
  }

  onSnapshotInstalled(): void {
    this.#isUncheckedCopy = true;
    this.#options.save({ differs: false });
  }

  #compare(leader: LeaderLink, check: CheckMessage): void {
    const { history, peer, runLog, send } = this.#options;
    const { digest } = history.database;
    if (digest === check.digest) {
      this.#isUncheckedCopy = false;
      this.#disputes = undefined;
      if (leader.tree !== undefined) send(leader.link, { ...check, verdict: 'agreed' });
      return;
    }
    const digests = `its digest at zxid ${toHex(check.zxid)} is ${toHex(digest)}, and the leader's is ${toHex(check.digest)}`;
    if (leader.tree === undefined) return this.giveUp('its leader', digests);
    runLog.error(`this server has another tree than its leader: ${digests}`);
    this.#disputes = leader.tree;
    this.onDisputed(`server ${peer.leader}`);
    this.#leave({ needsSnapshot: false });
  }

  #leave({ needsSnapshot }: { needsSnapshot: boolean }): void {
    this.mustLeave = true;
    this.#options.step({ kind: 'treeDiffers', needsSnapshot });
  }

  /** Apache's leader has a digest in each transaction, but can't be asked for a snapshot. */
  #warnOfApacheDigests(): void {
    const { history, runLog } = this.#options;
    if (this.#hasWarnedOfApache || history.database.digestMismatches === 0) return;
    this.#hasWarnedOfApache = true;
    const remedy = `If no other member counts digest mismatches, ${HOW_TO_REJOIN}`;
    runLog.error(`this server's tree differs from that of Apache ZooKeeper's leader. ${remedy}`);
  }
}
