/** The real time that a simulation may take. It ends before the test runner's limit, so that it can still report. */
import { runnersLimitMs } from '../test-runner.ts';

/** Of the runner's limit. */
const DEFAULT_SHARE = 0.8;
/** Of the budget. The rest is for the story of a failure. */
const SEARCH_SHARE = 0.8;

export class Budget {
  readonly ms: number;
  readonly #startedAtMs = performance.now();

  constructor(ms = DEFAULT_SHARE * runnersLimitMs()) {
    this.ms = ms;
  }

  get usedMs(): number {
    return performance.now() - this.#startedAtMs;
  }

  readonly isSearchOver = (): boolean => this.usedMs > SEARCH_SHARE * this.ms;
  readonly isOver = (): boolean => this.usedMs > this.ms;
}
