/** The real time that a simulation may take. It ends before the test runner's limit, so that it can still report. */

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

const at = (value: unknown, ...path: PropertyKey[]): unknown =>
  path.reduce((holder, key) => Reflect.get(Object(holder), key), value);

/** No runner has an interface for it. node:test has no limit by default. */
function runnersLimitMs(): number {
  const jestKey = Object.getOwnPropertySymbols(globalThis).find((key) => key.description === 'JEST_STATE_SYMBOL');
  const jest = jestKey === undefined ? undefined : at(globalThis, jestKey);
  const limit =
    at(globalThis, '__vitest_worker__', 'current', 'timeout') ??
    at(jest, 'currentlyRunningTest', 'timeout') ??
    at(jest, 'testTimeout');
  return typeof limit === 'number' && limit > 0 ? limit : Number.POSITIVE_INFINITY;
}
