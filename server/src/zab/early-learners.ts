import type { Millis } from '../ports.ts';
import type { LinkId } from './contract.ts';
import type { QuorumMessage } from './messages.ts';

/** A follower keeps a learner waiting this long, in case its leader is about to hand over to it. */
const PATIENCE_MS = 250;

/**
 * Learners that have connected before this server knows that it leads. Servers learn that at different times. Apache
 * ZooKeeper listens only once it leads, so its learners must redial.
 */
export class EarlyLearners {
  readonly #introductions = new Map<LinkId, QuorumMessage>();
  #dueAt: Millis = Number.POSITIVE_INFINITY;

  /** When they must be sent away. */
  get dueAt(): Millis {
    return this.#dueAt;
  }

  /** @returns false if the learner has spoken before */
  add(link: LinkId, introduction: QuorumMessage): boolean {
    if (this.#introductions.has(link)) return false;
    this.#introductions.set(link, introduction);
    return true;
  }

  delete(link: LinkId): void {
    this.#introductions.delete(link);
  }

  /** Limits their wait, because no election is under way whose end would. */
  limit(now: Millis): void {
    this.#dueAt = Math.min(this.#dueAt, now + PATIENCE_MS);
  }

  take(): [LinkId, QuorumMessage][] {
    const all = [...this.#introductions];
    this.#introductions.clear();
    this.#dueAt = Number.POSITIVE_INFINITY;
    return all;
  }
}
