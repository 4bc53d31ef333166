/** Finishes what failed calls have left to do, such as deleting a znode. Each failed call adds at most one task. */
import { outsideLocks } from '../events/async-scopes.ts';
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
  /** Present while tasks run. */
  #busy: { readonly done: Promise<void>; readonly end: () => void } | undefined;

  constructor(calls: RetriedCalls, report: (error: unknown) => void) {
    this.#calls = calls;
    this.#report = report;
  }

  /** Retries until the attempt succeeds, the server refuses it (which is reported), or the client closes. */
  add(attempt: CallAttempt<void>): void {
    if (!this.#isOpen()) return;
    this.#waiting.push(attempt);
    if (this.#runningCount < RUNNING_MAX) void outsideLocks(() => this.#work());
  }

  /** Resolves when no task is left. Undefined if there is none. */
  get done(): Promise<void> | undefined {
    return this.#busy?.done;
  }

  async #work(): Promise<void> {
    if (this.#runningCount++ === 0) {
      let end = (): void => undefined;
      const done = new Promise<void>((resolve) => {
        end = resolve;
      });
      this.#busy = { done, end };
    }
    for (let task = this.#waiting.shift(); task !== undefined && this.#isOpen(); task = this.#waiting.shift()) {
      try {
        await this.#calls.run(task, {}, UNTIL_CLOSED);
      } catch (error) {
        if (this.#isOpen()) this.#report(error);
      }
    }
    if (--this.#runningCount > 0) return;
    this.#busy?.end();
    this.#busy = undefined;
  }

  #isOpen(): boolean {
    return this.#calls.host.lifecycle === 'STARTED';
  }
}
