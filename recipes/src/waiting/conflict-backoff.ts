/**
 * Random pauses for clients that compete for the same znode, like the backoff of Ethernet. A collision widens the
 * window from which pauses are drawn, and a success narrows it. A client without collisions does not pause.
 */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';

/** The longest pause. */
const BACKOFF_MS_MAX = 1_000;
/** Ten times as many clients cost each of them about one more collision. */
const WIDENING = 10;
const NARROWING = 0.7;

export class ConflictBackoff {
  readonly #client: CuratorFramework;
  readonly #widening: number;
  #windowMs = 0;

  /** @param widening the factor by which a collision widens the window */
  constructor(client: CuratorFramework, widening = WIDENING) {
    this.#client = client;
    this.#widening = widening;
  }

  drawPauseMs(): number {
    return this.#windowMs < 1 ? 0 : Math.ceil(this.#windowMs * (0.25 + 0.75 * internalsOf(this.#client).random()));
  }

  /** The shortest pause outlasts a competitor's attempt, which takes about as long as the lost one. */
  onCollision(attemptMs: number): void {
    this.#windowMs = Math.min(Math.max(this.#windowMs, 2 * attemptMs, 1) * this.#widening, BACKOFF_MS_MAX);
  }

  onSuccess(): void {
    this.#windowMs *= NARROWING;
  }

  narrowTo(windowMs: number): void {
    this.#windowMs = Math.min(this.#windowMs, windowMs);
  }
}
