import { counterOf, type Epoch, epochOf, makeZxid, ZERO_ZXID } from 'zookeeper-protocol-ts';
import type { Millis } from '../ports.ts';
import { type Input, type LinkId, type Output, send } from '../zab/contract.ts';
import type { History } from '../zab/history.ts';
import type { ZabTiming } from '../zab/leader.ts';
import { LearnerSync, type SyncProgress } from '../zab/learner-sync.ts';
import type { AnnouncedVersion, QuorumMessage } from '../zab/messages.ts';
import { RelayUplink, SharedUplink, type Uplink } from './uplink.ts';

export interface ObserverMasterOptions {
  /** The follower's link to its leader. */
  readonly link: LinkId;
  readonly epoch: Epoch;
  readonly leaderVersion: AnnouncedVersion;
  readonly history: History;
  readonly timing: ZabTiming;
  /** The text of the current member list. */
  readonly configuration: () => string;
}

interface Observer extends SyncProgress {
  /** Its first message. */
  readonly info: QuorumMessage;
  heardAt: Millis;
}

/**
 * A follower that serves observers in place of the leader (`ObserverMaster.java`). It synchronizes them from its own
 * history and informs them of each commit. The {@link Uplink} carries everything else. It ends with the follower's role.
 *
 * Invariants:
 * - An observer gets only committed transactions, in the leader's order relative to the leader's answers.
 * - An observer never truncates because this follower lags. It waits until the follower has caught up.
 */
export class ObserverMaster {
  readonly leaderLink: LinkId;
  readonly uplink: Uplink;
  readonly #options: ObserverMasterOptions;
  readonly #sync: LearnerSync;
  readonly #observers = new Map<LinkId, Observer>();

  constructor(options: ObserverMasterOptions) {
    const { link, leaderVersion, history } = options;
    this.#options = options;
    this.#sync = new LearnerSync(history);
    this.leaderLink = link;
    this.uplink = leaderVersion === undefined ? new SharedUplink(link) : new RelayUplink(link);
  }

  get observers(): Iterable<Readonly<SyncProgress>> {
    return this.#observers.values();
  }

  /** Handles an event of an observer's link. */
  step(input: Extract<Input, { link: LinkId }>, now: Millis): Output[] {
    const observer = this.#observers.get(input.link);
    if (observer === undefined) return input.kind === 'message' ? this.#onInfo(input.link, input.message, now) : [];
    observer.heardAt = now;
    switch (input.kind) {
      case 'message':
        return this.#onMessage(observer, input.message);
      case 'logSearched':
        return this.#finishSync(observer, this.#sync.onLogSearched(observer, input.place));
      case 'historySent':
        return this.#finishSync(observer, this.#sync.onHistorySent(observer));
      case 'linkClosed':
        return this.#remove(input.link);
      default:
        return [];
    }
  }

  /** Sends a committed transaction to the observers that have all earlier ones. */
  inform(message: QuorumMessage): Output[] {
    const outputs: Output[] = [];
    for (const { link, phase } of this.#observers.values()) {
      if (phase === 'syncing' || phase === 'serving') outputs.push(send(link, message));
    }
    return outputs;
  }

  /** Synchronizes the waiting observers that are not ahead of this follower. */
  startSyncs(): Output[] {
    const { epoch, history } = this.#options;
    const outputs: Output[] = [];
    for (const observer of this.#observers.values()) {
      const { phase, lastZxid } = observer;
      if (phase !== 'accepted') continue;
      // An established follower has delivered all that was committed in earlier epochs.
      const isAhead = lastZxid > history.lastDelivered && epochOf(lastZxid) === epoch && counterOf(lastZxid) > 0;
      if (isAhead) continue;
      for (const output of this.#finishSync(observer, this.#sync.begin(observer))) outputs.push(output);
    }
    return outputs;
  }

  /** The leader's pings also pace the check for silent observers. */
  onPing(ping: QuorumMessage, now: Millis): Output[] {
    const { tickTimeMs, initLimit, syncLimit } = this.#options.timing;
    const drops = [...this.#observers.values()].flatMap(({ link, phase, heardAt }) => {
      const limit = phase === 'serving' ? syncLimit : initLimit;
      const isSilent = phase !== 'searching' && now - heardAt >= limit * tickTimeMs;
      return isSilent ? this.#refuse(link, `it was silent for ${limit} ticks`) : [];
    });
    return [...drops, ...this.uplink.onPing(ping)];
  }

  #onInfo(link: LinkId, info: QuorumMessage, now: Millis): Output[] {
    const { epoch, leaderVersion } = this.#options;
    if (info.kind !== 'learnerInfo' || info.isVoter) return this.#refuse(link, 'only observers may use this port');
    if (info.acceptedEpoch > epoch) return this.#refuse(link, `it has accepted the newer epoch ${info.acceptedEpoch}`);
    const { learner: id, introduction } = info;
    this.#observers.set(link, { link, id, info, introduction, phase: 'epoch', lastZxid: ZERO_ZXID, heardAt: now });
    // The leader's version decides whether the observer gets leases and the secret.
    return [send(link, { kind: 'leaderInfo', epoch, version: leaderVersion })];
  }

  #onMessage(observer: Observer, message: QuorumMessage): Output[] {
    const { link, phase, info } = observer;
    if (phase === 'serving' && FOR_LEADER.has(message.kind)) return this.uplink.fromObserver(link, message);
    if (phase === 'epoch' && message.kind === 'ackEpoch') {
      observer.phase = 'accepted';
      observer.lastZxid = message.lastZxid;
      return this.startSyncs();
    }
    if (phase === 'syncing' && message.kind === 'ack' && message.zxid === makeZxid(this.#options.epoch, 0)) {
      observer.phase = 'serving';
      return [...this.uplink.attach(link, info), send(link, { kind: 'upToDate' })];
    }
    return this.#refuse(link, `it has sent an unexpected ${message.kind}`);
  }

  /** Adds NEWLEADER once `sent` completes the observer's history. */
  #finishSync({ link, phase }: Observer, sent: Output[]): Output[] {
    if (phase !== 'syncing') return sent;
    const { epoch, configuration } = this.#options;
    return [...sent, send(link, { kind: 'newLeader', epoch, configuration: configuration() })];
  }

  #refuse(link: LinkId, reason: string): Output[] {
    return [...this.#remove(link), { kind: 'close', link, reason }];
  }

  #remove(link: LinkId): Output[] {
    this.#observers.delete(link);
    return this.uplink.detach(link);
  }
}

const FOR_LEADER: ReadonlySet<QuorumMessage['kind']> = new Set([
  'ack',
  'pong',
  'request',
  'revalidate',
  'secret',
  'wish',
]);
