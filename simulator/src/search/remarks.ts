/** What a simulation that passes says of its runs. */
import { BackgroundErrors } from '../run/background-errors.ts';
import type { Outcome } from '../run/run-seed.ts';
import { toSeconds } from '../run/story.ts';

/** A run that is given up after this many times the length of the others may never have ended. */
const OVERLONG = 10;

export class Remarks {
  readonly #errors = new BackgroundErrors();
  /** Those of every run. In some runs, chance may keep a right test from checking anything. */
  #doubts: readonly string[] | undefined;
  #longestMs = 0;
  #overlong: string | undefined;

  onPassed({ backgroundErrors, doubts, endedAtMs }: Outcome): void {
    this.#errors.addAll(backgroundErrors);
    this.#doubts = (this.#doubts ?? [...doubts]).filter((doubt) => doubts.has(doubt));
    this.#longestMs = Math.max(this.#longestMs, endedAtMs);
  }

  /** The budget has ended a run. */
  onLate({ seed, endedAtMs }: Outcome): void {
    if (endedAtMs <= OVERLONG * this.#longestMs) return;
    const times = `after ${toSeconds(endedAtMs)}, while the others took at most ${toSeconds(this.#longestMs)}`;
    this.#overlong = `seed ${seed} was given up ${times}. It may wait for ever: limitMs makes that a failure.`;
  }

  get all(): string[] {
    return [this.#overlong, ...(this.#doubts ?? []), this.#errors.describe()].filter((text) => text !== undefined);
  }
}
