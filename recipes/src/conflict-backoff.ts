/**
 * Random pauses for clients that compete for the same znode, like the backoff of Ethernet. A collision widens the
 * window from which pauses are drawn, and a success narrows it. The two factors balance at about one collision for
 * four successes, whatever the number of clients. A client without collisions does not pause.
 *
 * Pauses cost nothing while the znode is the bottleneck. They do when a queue's jobs are: see `onWorked`.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';

/** The longest pause. */
const BACKOFF_MS_MAX = 1_000;
const WIDENING = 4;
const NARROWING = 0.7;
const ATTEMPT_DECAY = 0.9;
/** The widest window of a client that is idle or has long jobs, in durations of an attempt. */
const SHORT_WINDOW_ATTEMPTS = 16;
/** The most attempts that a worker makes without a pause after a job. */
const EAGER_ATTEMPTS_MAX = 16;

export class Backoff {
  readonly #client: Pick<CuratorFramework, 'clock' | 'random'>;
  #windowMs = 0;
  /** The longest of the recent collisions. Some end at a read, long before the competitor's write would. */
  #attemptMs = 1;
  /** How many more attempts need no pause. */
  #eagerAttempts = 0;
  #hasLongJobs = false;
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
    if (this.#windowMs < 1 || this.#eagerAttempts > 0) return 0;
    const { clock, random } = this.#client;
    const now = clock.now();
    this.#until ??= now + this.#windowMs * (0.25 + 0.75 * random());
    return Math.max(Math.ceil(this.#until - now), 0);
  }

  /** There is nothing to compete for. All clients will see the next chance together, so it begins with a pause. */
  onIdle(): void {
    this.#until = undefined;
    this.#eagerAttempts = 0;
    this.shorten();
  }

  /** Lets the next attempts run without pauses. */
  hurry(): void {
    this.#eagerAttempts = EAGER_ATTEMPTS_MAX;
  }

  /** Limits the next pause to the duration of a few attempts. */
  shorten(): void {
    this.#windowMs = Math.min(this.#windowMs, SHORT_WINDOW_ATTEMPTS * this.#attemptMs);
  }

  /**
   * The client has finished a job. A pause would waste a worker whose jobs take longer than attempts, so it may
   * compete without pauses for about as long as it has worked.
   */
  onWorked(jobMs: number): void {
    this.#eagerAttempts = Math.min(Math.floor(jobMs / this.#attemptMs), EAGER_ATTEMPTS_MAX);
    this.#hasLongJobs = this.#eagerAttempts > 1;
    if (this.#hasLongJobs) this.#windowMs = Math.min(this.#windowMs, jobMs);
  }

  onCollision(startedAt: number): void {
    if (startedAt < this.#widenedAt) return;
    const now = this.#client.clock.now();
    this.#attemptMs = Math.max(now - startedAt, this.#attemptMs * ATTEMPT_DECAY, 1);
    if (this.#eagerAttempts > 0) this.#eagerAttempts--;
    if (this.#eagerAttempts > 0) return;
    // The shortest pause outlasts a competitor's attempt, which takes about as long as this one did.
    this.#windowMs = Math.min(Math.max(this.#windowMs, 2 * (now - startedAt), 1) * WIDENING, BACKOFF_MS_MAX);
    if (this.#hasLongJobs) this.shorten();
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
