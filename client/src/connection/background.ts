/** Finishes what failed calls have left to do, such as deleting a znode. Each failed call adds at most one task. */
import type { CallAttempt } from '../operations/operation-options.ts';
import type { CallTerms, RetriedCalls } from './retried-call.ts';

/** Limit on concurrent tasks, so that an outage does not end in a burst of requests. */
const RUNNING_MAX = 32;

const UNTIL_CLOSED: CallTerms = { session: undefined, lasting: 'client' };

export class Background {
  readonly #calls: RetriedCalls;
  readonly #report: (error: unknown) => void;
  /** Tasks that have not started, oldest first. */
  readonly #waiting: CallAttempt<void>[] = [];
  #runningCount = 0;

  constructor(calls: RetriedCalls, report: (error: unknown) => void) {
    this.#calls = calls;
    this.#report = report;
  }

  /** Retries until the attempt succeeds, the server refuses it (which is reported), or the client closes. */
  add(attempt: CallAttempt<void>): void {
    if (!this.#isOpen()) return;
    this.#waiting.push(attempt);
    if (this.#runningCount < RUNNING_MAX) void this.#work();
  }

  async #work(): Promise<void> {
    this.#runningCount++;
    for (let task = this.#waiting.shift(); task !== undefined && this.#isOpen(); task = this.#waiting.shift()) {
      try {
        await this.#calls.run(task, {}, UNTIL_CLOSED);
      } catch (error) {
        if (this.#isOpen()) this.#report(error);
      }
    }
    this.#runningCount--;
  }

  #isOpen(): boolean {
    return this.#calls.host.lifecycle === 'STARTED';
  }
}
