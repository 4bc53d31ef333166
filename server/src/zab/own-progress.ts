import type { Zxid } from 'zookeeper-protocol-ts';
import type { Millis } from '../ports.ts';

/** Measures how long a leader's own disk has kept a quorum of the others waiting. */
export class OwnProgress {
  #at: Millis;
  #synced: Zxid | undefined;

  constructor(now: Millis) {
    this.#at = now;
  }

  onProgress(now: Millis): void {
    this.#at = now;
  }

  /** Call it regularly. @param isBehind whether the others are a quorum, and further than this server */
  stuckMs(isBehind: boolean, synced: Zxid, now: Millis): Millis {
    if (!isBehind || synced !== this.#synced) this.#at = now;
    this.#synced = synced;
    return now - this.#at;
  }
}
