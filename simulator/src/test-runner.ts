/** What vitest and jest know of the running test. No runner has an interface for it, so each part may be missing. */

const at = (value: unknown, ...path: PropertyKey[]): unknown =>
  path.reduce((holder, key) => Reflect.get(Object(holder), key), value);

const vitestTask = (): unknown => at(globalThis, '__vitest_worker__', 'current');

const jestState = (): unknown => hiddenGlobal('JEST_STATE_SYMBOL');

function hiddenGlobal(name: string): unknown {
  const key = Object.getOwnPropertySymbols(globalThis).find(({ description }) => description === name);
  return key === undefined ? undefined : at(globalThis, key);
}

/** vitest's own copies of the timers, which fake timers leave alone. Empty elsewhere. */
export const vitestTimers = (): object => Object(hiddenGlobal('vitest:SAFE_TIMERS'));

/** Whether `expect.poll`, `vi.waitFor` or `vi.waitUntil` has made a call, and not vitest's loader. */
export function isByPolling(frames: readonly string[]): boolean {
  const ofVitest = frames.filter((frame) => /[\\/]vitest[\\/]dist[\\/]chunks[\\/]/.test(frame));
  // Up to version 4, the file's name tells. Later, only the function's does: that of `expect.poll` is `promise`.
  const caller = ofVitest.find((frame) => /^\s*at (?!delay )\S+ \(/.test(frame));
  return /chunks[\\/](test|vi)\./.test(ofVitest[0] ?? '') || /\b(waitFor|waitUntil|promise) \(/.test(caller ?? '');
}

/** node:test has no limit by default. */
export function runnersLimitMs(): number {
  const jest = jestState();
  const limit = at(vitestTask(), 'timeout') ?? at(jest, 'currentlyRunningTest', 'timeout') ?? at(jest, 'testTimeout');
  return typeof limit === 'number' && limit > 0 ? limit : Number.POSITIVE_INFINITY;
}

/** The failures that vitest has noted for the running test. `expect.soft` adds one, and does not throw. */
export function notedFailures(): readonly unknown[] {
  // It is asked at each event, and `at` is too slow for that.
  const scope: { __vitest_worker__?: { current?: { result?: { errors?: unknown } } } } = globalThis as object;
  const errors = scope.__vitest_worker__?.current?.result?.errors;
  return Array.isArray(errors) ? errors : [];
}

/**
 * Fails the running test at its end. The other runners, like Node itself, wait for all work, and report its rejection.
 * @param frames the callers
 * @returns what takes that back
 */
export function failAtTestEnd(error: Error, frames: readonly string[]): () => void {
  const errors = at(jestState(), 'currentlyRunningTest', 'errors');
  // jest skips a test that has an error after its `beforeEach`.
  if (Array.isArray(errors) && !frames.some((frame) => frame.includes('_callCircusHook'))) {
    errors.push(error);
    return () => void (errors.includes(error) && errors.splice(errors.indexOf(error), 1));
  }
  let isDue = true;
  const task = vitestTask();
  const onTestFinished = at(task, 'context', 'onTestFinished');
  if (at(task, 'result', 'state') === 'run' && typeof onTestFinished === 'function') {
    onTestFinished(() => {
      if (isDue) throw error;
    });
  }
  return () => {
    isDue = false;
  };
}
