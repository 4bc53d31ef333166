import { counterOf, epochOf } from 'zookeeper-protocol-ts';
import { assert } from '../invariant.ts';
import { Batch } from './batch.ts';
import { type LinkId, type LogPlace, type Output, send } from './contract.ts';
import type { History } from './history.ts';
import type { LearnerProgress } from './learner-progress.ts';
import type { QuorumMessage } from './messages.ts';

/** The part of a learner's record that synchronization uses. */
export type SyncProgress = Pick<LearnerProgress, 'link' | 'id' | 'phase' | 'lastZxid' | 'introduction'>;

/**
 * Brings a learner up to date from memory, from the log or with a snapshot (`LearnerHandler.syncFollower`). Snapshots
 * and logs stream at the learner's pace, and the leader buffers nothing for it meanwhile. Newer transactions follow
 * from the log, until the rest is in memory.
 *
 * Invariants: a learner receives each transaction after its last one exactly once, in order (ZOOKEEPER-2418). The step
 * that sends the last of them sets the phase to `syncing`. The learner receives new proposals from then on, so it
 * misses none.
 */
export class LearnerSync {
  readonly #history: History;

  constructor(history: History) {
    this.#history = history;
  }

  /** Starts synchronization, after the learner has reported its last zxid. */
  begin(learner: SyncProgress): Output[] {
    const { link, lastZxid } = learner;
    if (learner.introduction?.needsSnapshot) return this.#sendSnapshot(learner);
    const sync = this.#history.syncFor(lastZxid);
    switch (sync.kind) {
      case 'snap':
        return this.#sendSnapshot(learner);
      case 'trunc':
        if (this.#hasTruncFailed(learner)) return this.#sendSnapshot(learner);
        break;
      case 'older':
        learner.phase = 'searching';
        return [{ kind: 'searchLog', link, zxid: lastZxid, upTo: this.#history.lastReadable }];
    }
    learner.phase = 'syncing';
    return [send(link, { kind: sync.kind, zxid: sync.zxid }), ...committed(link, sync.batches)];
  }

  /**
   * Whether the learner returned with the same zxid after TRUNC. Its snapshot may hold the transactions to drop, so
   * another TRUNC won't help.
   */
  #hasTruncFailed({ id, lastZxid }: SyncProgress): boolean {
    const isAgain = this.#history.zxidsAtTrunc.get(id) === lastZxid;
    this.#history.zxidsAtTrunc.set(id, lastZxid);
    return isAgain;
  }

  onLogSearched(learner: SyncProgress, place: LogPlace | undefined): Output[] {
    if (place === undefined) return this.#sendSnapshot(learner);
    const { link, lastZxid } = learner;
    const isCut = place.last !== lastZxid && counterOf(lastZxid) !== 0;
    // Truncate only within an epoch. At the end of an epoch, it is unknown how much of it was committed.
    if (isCut && (epochOf(place.next) !== epochOf(lastZxid) || this.#hasTruncFailed(learner)))
      return this.#sendSnapshot(learner);
    learner.phase = 'behind';
    learner.lastZxid = place.last;
    const message: QuorumMessage = isCut
      ? { kind: 'trunc', zxid: place.last }
      : { kind: 'diff', zxid: this.#history.lastDelivered };
    return [send(link, message), ...this.#sendMissing(learner)];
  }

  onHistorySent(learner: SyncProgress): Output[] {
    return this.#sendMissing(learner);
  }

  #sendSnapshot(learner: SyncProgress): Output[] {
    const { link } = learner;
    learner.phase = 'behind';
    learner.lastZxid = this.#history.lastDelivered;
    return [send(link, { kind: 'snap', zxid: learner.lastZxid }), { kind: 'sendSnapshot', link }];
  }

  #sendMissing(learner: SyncProgress): Output[] {
    const { link, lastZxid: after } = learner;
    const missing = this.#history.deliveredSince(after);
    if (missing !== undefined) {
      learner.phase = 'syncing';
      return committed(link, missing);
    }
    const upTo = this.#history.lastReadable;
    assert(upTo > after, 'LOG-7: a delivered proposal is in memory or in the log');
    learner.lastZxid = upTo;
    return [{ kind: 'sendLog', link, after, upTo }];
  }
}

/** During synchronization, each proposal is followed by its commit, as from an Apache ZooKeeper leader. */
const committed = (link: LinkId, batches: readonly Batch[]): Output[] =>
  batches
    .flatMap((batch) => [...batch])
    .flatMap((proposal) => [
      send(link, { kind: 'proposal', batch: Batch.of(proposal) }),
      send(link, { kind: 'commit', zxid: proposal.zxid }),
    ]);
