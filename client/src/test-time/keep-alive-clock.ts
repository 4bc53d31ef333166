/** How the client's timers let a `TestingClock` skip idle time. With any other clock, nothing here has an effect. */
import { TEST_TIME, type TestTime, testTimeOf } from 'zookeeper-protocol-ts/internal';
import { type Clock, startLimit, type Timer } from '../session/ports.ts';

/** How far `clock` is ahead of its {@link keepAliveClock}. */
export const skippedMsOf = (clock: Clock): number => testTimeOf(clock)?.skippedMs ?? 0;

/** The clock of a session. It stands still during a skip, as that of the servers does, so no ping is due and no lease ends. */
export function keepAliveClock(clock: Clock): Clock {
  const time = testTimeOf(clock);
  if (time === undefined) return clock;
  const keepAlive: Clock & { readonly [TEST_TIME]: TestTime } = {
    [TEST_TIME]: time,
    now: () => clock.now() - time.skippedMs,
    wallTime: () => (clock.machineTime?.() ?? clock.wallTime()) - time.skippedMs,
    after: (ms, run) => time.afterAlive(ms, run),
    soon: (run) => clock.soon(run),
  };
  return keepAlive;
}

/**
 * Starts a timer that client or recipes need for themselves, and that no program waits for.
 * @param dueMs for a timer that only looks around: when something will be due. It may be infinite. A skip leaves out the
 * looks until then.
 */
export const startOwnTimer = (clock: Clock, ms: number, run: () => void, dueMs = ms): Timer =>
  testTimeOf(clock)?.afterOwn(ms, run, dueMs) ?? clock.after(ms, run);

/** Like `startLimit`, for the time limit of a handler. It may be started from another handler's code, which does not wait for it. */
export const startHandlerLimit = (clock: Clock, ms: number, run: () => void): Timer =>
  testTimeOf(clock)?.afterOwn(ms, run, ms) ?? startLimit(clock, ms, run);
