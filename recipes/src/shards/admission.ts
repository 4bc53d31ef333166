/**
 * Lets an instance ask for only so many locks in a round trip, and for none in an outage. Thousands at once, at the start
 * or after a reconnect, would block the event loop with their replies, and hold up the program's own requests.
 *
 * While the session is full, the keys that have no room wait here, and only a few of them try now and then.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { isOutage } from 'zookeeper-client-ts/internal';
import { AGAIN, done, type Next, PAUSE, RecipeLoop } from '../waiting/recipe-loop.ts';

const LOCKS_MAX = 100;
/** How often a full session is reported. */
const FULL_REPORT_MS = 60_000;

export class Admission {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #signal: AbortSignal;
  /** Oldest first. The loop runs while there are any. */
  readonly #waiting: (() => void)[] = [];
  /** How many may ask before the server has to answer. */
  #room = LOCKS_MAX;
  readonly #report: (error: unknown) => void;
  #isFull = false;
  #reportedAt = Number.NEGATIVE_INFINITY;

  /** @param signal admits all, because the instance leaves */
  constructor(client: CuratorFramework, path: string, signal: AbortSignal, report: (error: unknown) => void) {
    this.#report = report;
    this.#client = client;
    this.#path = path;
    this.#signal = signal;
  }

  /** Resolves when the caller is admitted, at the signal, or when the client is closed. */
  wait(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#waiting.push(resolve) > 1) return;
      new RecipeLoop(this.#client, this.#path)
        .run(() => this.#step(), { signal: this.#signal })
        .catch(() => this.#admit(this.#waiting.length));
    });
  }

  /** The session has refused a key's lock. */
  onFull(error: unknown): void {
    const now = this.#client.clock.now();
    this.#isFull = true;
    if (now < this.#reportedAt + FULL_REPORT_MS) return;
    this.#reportedAt = now;
    this.#report(error);
  }

  async #step(): Promise<Next<undefined>> {
    if (this.#isFull) {
      this.#isFull = false;
      return PAUSE;
    }
    if (this.#room === 0) {
      // The server answers in order, so it has caught up by then. A refusal is as good as any answer.
      await this.#client.checkExists(this.#path, { signal: this.#signal }).catch((error: unknown) => {
        if (isOutage(error)) throw error;
      });
      this.#room = LOCKS_MAX;
    }
    this.#room -= this.#admit(this.#room);
    return this.#waiting.length > 0 ? AGAIN : done(undefined);
  }

  /** Returns how many there were. */
  #admit(max: number): number {
    const admitted = this.#waiting.splice(0, max);
    for (const resolve of admitted) resolve();
    return admitted.length;
  }
}
