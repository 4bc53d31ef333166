// A test's fake timers may replace it later.
const { nextTick } = process;

/** Node's streams need a round or two to pass an item on. */
const ROUNDS = 3;

/**
 * Calls `run` when the promises and ticks of the present event have run, and before any other event. A clock's `soon` may
 * come after a timer or a reply, so it can't tell whether code has waited for one.
 */
export function atTurnEnd(run: () => void, rounds = ROUNDS): void {
  // A tick that is asked for in a microtask follows all microtasks.
  void Promise.resolve().then(() => nextTick(rounds > 1 ? () => atTurnEnd(run, rounds - 1) : run));
}
