/** How a testing server or cluster follows its option `clock`. */
import { ConfigError } from '../config/config.ts';
import { SystemClock } from '../node/time/system-clock.ts';
import type { Clock, Millis } from '../ports.ts';
import { TestingClock } from './testing-clock.ts';
import type { TimedServers } from './time/activity.ts';
import { type Timeline, timelineOf } from './time/timeline.ts';

/** Each clock that it makes has an alarm of its own. */
export interface ServerClocks {
  /** For a server. All its waits keep sessions and quorums alive, so it runs on the keep-alive time. */
  readonly forServer: () => Clock;
  /** For what a test has asked for, such as a late answer. */
  readonly forTest: () => Clock;
  /** Lets the servers have a say in what is skipped. Returns a function that ends that. */
  readonly add: (servers: TimedServers) => () => void;
}

const REAL: ServerClocks = {
  forServer: () => new SystemClock(),
  forTest: () => new SystemClock(),
  add: () => () => undefined,
};

/** @throws ConfigError */
export function clocksFor({ clock, dataDir }: { clock?: TestingClock | undefined; dataDir?: unknown }): ServerClocks {
  if (clock === undefined) return REAL;
  if (!(clock instanceof TestingClock)) throw new ConfigError('clock: not a TestingClock');
  if (dataDir !== undefined) throw new ConfigError('clock: a real disk cannot follow it; leave out dataDir');
  const timeline = timelineOf(clock);
  return {
    forServer: () =>
      withAlarm(
        clock,
        () => clock.now() - timeline.skippedMs,
        (ms, wake) => timeline.afterAlive(ms, wake),
      ),
    forTest: () =>
      withAlarm(
        clock,
        () => clock.now(),
        (ms, wake) => timeline.afterOwn(ms, wake, ms),
      ),
    add: (servers) => timeline.addServers(servers),
  };
}

function withAlarm(clock: TestingClock, now: () => Millis, after: Timeline['afterAlive']): Clock {
  let alarm: { cancel(): void } | undefined;
  return {
    now,
    wallTime: () => clock.wallTime(),
    soon: (run) => clock.soon(run),
    setAlarm(at, wake) {
      alarm?.cancel();
      // Rounded up: a sum of fractions must not ring the alarm before its time.
      alarm = at === Number.POSITIVE_INFINITY ? undefined : after(Math.ceil(at - now()), wake);
    },
  };
}
