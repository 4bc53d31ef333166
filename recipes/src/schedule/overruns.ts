/** Decides when a run that holds up later ticks is reported. A schedule whose runs are all slow must not flood the log. */
import type { TickAfter } from '../work/ticks.ts';

/** A run is late when it holds up so many ticks, or one for so long. */
const HELD_UP = { ticks: 3, ms: 60_000 };
/** A shorter run is never reported. */
const RUN_MS_MIN = 1_000;
/** After this time without a report, a new run is judged by its ticks alone. */
const FORGET_MS = 3_600_000;

export class Overruns {
  readonly #tickAfter: TickAfter;
  /** The next report needs a run twice as long as the last one. Its time is the servers'. */
  #last: { readonly afterMs: number; readonly at: number } | undefined;

  constructor(tickAfter: TickAfter) {
    this.#tickAfter = tickAfter;
  }

  /** How long the run that began at `startedAt` may last before the next report. */
  limitMs(startedAt: number): number {
    const first = this.#tickAfter(startedAt);
    let last = first;
    for (let count = 1; count < HELD_UP.ticks && last < first + HELD_UP.ms; count++) last = this.#tickAfter(last);
    const reportedMs = this.#last !== undefined && startedAt - this.#last.at < FORGET_MS ? this.#last.afterMs : 0;
    return Math.max(Math.min(last, first + HELD_UP.ms) - startedAt, RUN_MS_MIN, 2 * reportedMs);
  }

  onReport(startedAt: number, afterMs: number): void {
    this.#last = { afterMs, at: startedAt + afterMs };
  }
}
