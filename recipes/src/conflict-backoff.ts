/**
 * Random pauses for clients that compete for the same znode, like the backoff of Ethernet. A collision widens the
 * window from which pauses are drawn, and a success narrows it. The two factors balance at about one collision for
 * four successes, whatever the number of clients. A client without collisions does not pause.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';

/** The longest pause. */
const BACKOFF_MS_MAX = 1_000;
const WIDENING = 4;
const NARROWING = 0.7;

export class Backoff {
  readonly #client: Pick<CuratorFramework, 'clock' | 'random'>;
  #windowMs = 0;
  /** The end of the pause, by the monotonic clock. Undefined until the pause is drawn. */
  #until: number | undefined;
  /** Attempts that run at the same time count as one: only those that started after these times change the window. */
  #widenedAt = Number.NEGATIVE_INFINITY;
  #changedAt = Number.NEGATIVE_INFINITY;

  constructor(client: Pick<CuratorFramework, 'clock' | 'random'>) {
    this.#client = client;
  }

  /** How long the next attempt has to wait. */
  remainingMs(): number {
    if (this.#windowMs < 1) return 0;
    const { clock, random } = this.#client;
    const now = clock.now();
    this.#until ??= now + this.#windowMs * (0.25 + 0.75 * random());
    return Math.max(Math.ceil(this.#until - now), 0);
  }

  /** There is nothing to compete for. All clients will see the next chance together, so it begins with a pause. */
  onIdle(): void {
    this.#until = undefined;
  }

  onCollision(startedAt: number): void {
    if (startedAt < this.#widenedAt) return;
    const now = this.#client.clock.now();
    // The shortest pause outlasts a competitor's attempt, which takes about as long as this one did.
    this.#windowMs = Math.min(Math.max(this.#windowMs, 2 * (now - startedAt), 1) * WIDENING, BACKOFF_MS_MAX);
    this.#until = undefined;
    this.#widenedAt = now;
    this.#changedAt = now;
  }

  onSuccess(startedAt: number): void {
    if (startedAt < this.#changedAt) return;
    this.#windowMs *= NARROWING;
    this.#changedAt = this.#client.clock.now();
  }
}
