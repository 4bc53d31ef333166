/**
 * The backoff among competing consumers: when a client tries the first free item of a queue that other clients consume
 * too. All want the same item, so they back off like the stations of a wireless network:
 *
 * - After a collision, a client pauses for a random time.
 * - The pause stands still while others take items without a break. An attempt would only collide then.
 * - The pause ends when the others have taken a number of items. That number grows with each collision.
 *   So collisions become rare however many clients there are, and the client with the fewest collisions comes next.
 * - Without batches, that number grows only after the client's first job. Of many that start together, some would else
 *   wait for seconds.
 * - A collision wastes a whole batch. So in a long backlog, a client with batches leaves more items to the others
 *   once it has had a job.
 * - Pauses cost nothing while the queue is the bottleneck. They do when the jobs are: see `onWorked`.
 *
 * All times are by the monotonic clock.
 */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { ConflictBackoff } from '../../waiting/conflict-backoff.ts';

const WIDENING = 4;
const ATTEMPT_DECAY = 0.9;
/** The most that a collision counts for, in durations of the latest successful attempt. */
const SLOWEST_ATTEMPT = 2;
/** The widest window of a client that is idle or has long jobs, in durations of an attempt. */
const SHORT_WINDOW_ATTEMPTS = 16;
/** A client that takes items without a break needs at most this long for each, in durations of an attempt. */
const BUSY_ATTEMPTS = 2;
/** The most attempts that a worker makes without a pause after a job. */
const EAGER_ATTEMPTS_MAX = 16;
/** The attempts after the others have taken their number of items. The client competes with one that is still busy. */
const TAKEOVER_ATTEMPTS = 2;
/** The attempts after a pause in which the others had breaks, so that the queue can use another worker. */
const BREAK_ATTEMPTS = 4;
/** After its k-th collision, a client leaves about k² times this many items to the others. */
const PAUSE_ITEMS = 32;
/** Batches add the backlog to that number, up to this many items. Longer pauses would share the jobs unevenly. */
const EXTRA_ITEMS_MAX = 1_024;
/** In a shorter backlog, an even share matters more than the cost of collisions. */
const LONG_BACKLOG_ITEMS = 64;
/** The longest pause, however busy the others are. */
const PAUSE_MS_MAX = 10_000;

interface Pause {
  readonly startedAt: number;
  endsAt: number;
  /** When another client last took an item. */
  takenAt: number;
  itemsLeft: number;
}

export class ConsumerBackoff {
  readonly #client: CuratorFramework;
  /** The range from which pauses are drawn. */
  readonly #window: ConflictBackoff;
  readonly #countFree: () => number;
  /** The longest of the recent collisions. Some end at a read, long before the competitor's write would. */
  #attemptMs = 1;
  /** How many more collisions cause no pause. */
  #eagerAttempts = 0;
  #hasLongJobs = false;
  #hasWorked = false;
  #takesBatches = false;
  /** The collisions that caused a pause, since the client was last idle or had a long job. */
  #collisions = 0;
  /** Successes one after the other since the last pause. */
  #successes = 0;
  /** A pause that is `due` starts when there is an item to try. So does that of an `idle` client. */
  #pause: Pause | 'due' | 'idle' | 'over' = 'over';
  /** Attempts that run at the same time count as one: only those that started after these times change the window. */
  #widenedAt = Number.NEGATIVE_INFINITY;
  #changedAt = Number.NEGATIVE_INFINITY;

  /** @param countFree returns the number of free items in the queue */
  constructor(client: CuratorFramework, countFree: () => number) {
    this.#countFree = countFree;
    this.#client = client;
    this.#window = new ConflictBackoff(client, WIDENING);
  }

  /** How long the next attempt has to wait. Ask again after that time, and after {@link onTakenByOther}. */
  remainingMs(): number {
    // In a burst, workers that hurry collide over each item.
    const isForLoneItem = this.#pause === 'idle' && this.#countFree() === 1;
    if (this.#pause === 'idle') {
      this.#pause = 'due';
      if (!isForLoneItem) this.#eagerAttempts = 0;
    }
    if (this.#pause === 'over' || this.#eagerAttempts > 0) return 0;
    const { clock } = this.#client;
    const { random } = internalsOf(this.#client);
    const now = clock.now();
    if (this.#pause === 'due') {
      const extraItems = this.#takesBatches && this.#isCautious ? Math.min(this.#countFree(), EXTRA_ITEMS_MAX) : 0;
      const itemsLeft = (PAUSE_ITEMS * Math.max(this.#collisions, 1) ** 2 + extraItems) * (0.5 + random());
      // An idle worker has lost nothing, so its pause need not outlast a competitor's attempt.
      const share = this.#hasLongJobs && isForLoneItem ? random() : 1;
      const endsAt = now + Math.floor(share * this.#window.drawPauseMs());
      this.#pause = { startedAt: now, takenAt: now, endsAt, itemsLeft };
    }
    if (now < this.#pause.endsAt) return Math.ceil(this.#pause.endsAt - now);
    this.#pause = 'over';
    if (this.#collisions > 0) this.#eagerAttempts = BREAK_ATTEMPTS;
    return 0;
  }

  /** There is nothing to compete for. All will see the next item together, so all pause but those that have just worked. */
  onIdle(): void {
    this.#pause = 'idle';
    this.#eagerAttempts = this.#hasLongJobs ? Math.min(this.#eagerAttempts, 1) : 0;
    this.#collisions = 0;
    this.#shorten();
  }

  onTakenByOther(): void {
    const pause = this.#pause;
    if (typeof pause === 'string' || this.#hasLongJobs) return;
    const now = this.#client.clock.now();
    const busyMs = Math.min(now - pause.takenAt, BUSY_ATTEMPTS * this.#attemptMs);
    pause.endsAt = Math.min(pause.endsAt + busyMs, pause.startedAt + PAUSE_MS_MAX);
    pause.takenAt = now;
    if (--pause.itemsLeft > 0) return;
    this.#pause = 'over';
    this.#eagerAttempts = TAKEOVER_ATTEMPTS;
  }

  /**
   * The client has finished a job. A pause would waste a worker whose jobs take longer than attempts, so it may
   * compete without pauses for about as long as it has worked.
   */
  onWorked(jobMs: number, { takesBatches }: { readonly takesBatches: boolean }): void {
    this.#takesBatches = takesBatches;
    this.#hasWorked = true;
    this.#eagerAttempts = Math.min(Math.floor(jobMs / this.#attemptMs), EAGER_ATTEMPTS_MAX);
    this.#hasLongJobs = this.#eagerAttempts > 1;
    if (!this.#hasLongJobs) return;
    this.#collisions = 0;
    this.#window.narrowTo(jobMs);
  }

  onCollision(startedAt: number, { takesBatches = false } = {}): void {
    if (startedAt < this.#widenedAt) return;
    const now = this.#client.clock.now();
    this.#attemptMs = Math.max(now - startedAt, this.#attemptMs * ATTEMPT_DECAY, 1);
    if (this.#eagerAttempts > 0) this.#eagerAttempts--;
    if (this.#eagerAttempts > 0) return;
    // The client that has just lost an item to us still takes the rest of its batch. Then it pauses, so we need not.
    if (this.#successes === 1 && this.#collisions > 0) {
      this.#successes++;
      this.#widenedAt = now;
      return;
    }
    this.#successes = 0;
    this.#window.onCollision(now - startedAt);
    if (this.#hasLongJobs) this.#shorten();
    this.#collisions = this.#hasWorked || takesBatches ? this.#collisions + 1 : 1;
    this.#pause = 'due';
    this.#widenedAt = now;
    this.#changedAt = now;
  }

  onSuccess(startedAt: number): void {
    // A collision during a stall would otherwise make all jobs look short, long after the stall.
    this.#attemptMs = Math.min(this.#attemptMs, Math.max(SLOWEST_ATTEMPT * (this.#client.clock.now() - startedAt), 1));
    if (startedAt < this.#changedAt) return;
    this.#successes++;
    this.#window.onSuccess();
    this.#changedAt = this.#client.clock.now();
  }

  /** Workers with long jobs collide often, and caution would leave them idle. */
  get #isCautious(): boolean {
    return !this.#hasLongJobs && this.#countFree() >= LONG_BACKLOG_ITEMS;
  }

  #shorten(): void {
    this.#window.narrowTo(SHORT_WINDOW_ATTEMPTS * this.#attemptMs);
  }
}
