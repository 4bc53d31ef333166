import { shareClasses, TEST_TIME, type TestTime } from 'zookeeper-protocol-ts/internal';
import { ConfigError } from '../config/config.ts';
import { SystemClock } from '../node/time/system-clock.ts';
import { checkOptions } from '../node/unknown-options.ts';
import { Timeline } from './time/timeline.ts';
import { roundUp } from './time/timers.ts';

/** @inline */
interface ClockOptions {
  /** The date at which the clock starts, from 1970 to 4999: a `Date`, or ms since 1970. Default: the present. */
  readonly now?: Date | number | undefined;
}

/** @inline */
interface AdvanceOptions {
  /**
   * Whether the time stands still while a job's handler, a queue's consumer or a tick runs. The call then resolves when they
   * have ended, and their outcomes are stored. Default: false.
   */
  readonly waitForHandlers?: boolean | undefined;
  /** How much real time each of them may take. Default: 4000, which is less than test runners give a test. */
  readonly handlerTimeoutMs?: number | undefined;
}

const CLOCK_OPTIONS = new Set<keyof ClockOptions>(['now']);
const ADVANCE_OPTIONS = new Set<keyof AdvanceOptions>(['waitForHandlers', 'handlerTimeoutMs']);
const HANDLER_TIMEOUT_MS = 4000;
/** The year 5000. The names of jobs have no room for much later times. */
const START_MS_LIMIT = 95_617_584_000_000;

/**
 * A clock for the servers and clients of a test. It runs like a real clock, and {@link advance} moves it ahead.
 *
 * ```ts
 * const clock = new TestingClock({ now: new Date('2030-01-01T00:00Z') });
 * await using server = await TestingServer.start({ clock });
 * await using client = await connect(server.connectString, { clock });
 * schedule(client, '/nightly', { cron: '0 3 * * *' }, sendReports);
 * await clock.advance(14 * 86_400_000, { waitForHandlers: true });
 * ```
 *
 * `advance` skips idle time, so weeks take a moment. While a server is paused or a client has no connection, it runs every
 * ping and timeout instead, and sessions end as they would in real time.
 *
 * Give it to every client of that server. A client with a real clock sends no pings during `advance`, so its session
 * expires. A server with a `dataDir` refuses the clock, because a real disk can't keep up. `Date`, `setTimeout` and the
 * checks of TLS certificates keep to the real time.
 */
export class TestingClock {
  readonly #timeline = new Timeline();
  readonly #wallOriginMs: number;

  /** @throws ConfigError unless `now` is a date from 1970 to 4999 */
  constructor(options: ClockOptions = {}) {
    if (typeof options !== 'object' || isDate(options)) {
      throw new ConfigError('new TestingClock(options) takes an object: pass a start date as { now: date }');
    }
    checkOptions('new TestingClock(options)', options, CLOCK_OPTIONS);
    const now = options?.now;
    const startMs = now === undefined ? new SystemClock().wallTime() : toStartMs(now);
    this.#wallOriginMs = roundUp(startMs) - this.#timeline.now();
  }

  /** @internal */
  get [TEST_TIME](): TestTime {
    return this.#timeline;
  }

  /** Monotonic time, ms, with an arbitrary origin. */
  now(): number {
    return this.#timeline.now();
  }

  /** What `Date.now()` would return on this clock. */
  wallTime(): number {
    return Math.floor(this.#wallOriginMs + this.now());
  }

  /** What `setTimeout` would do on this clock. */
  after(ms: number, run: () => void): { cancel(): void } {
    return this.#timeline.after(ms, run);
  }

  /** What `setImmediate` does. `advance` waits for it before the time moves on. */
  soon(run: () => void): void {
    this.#timeline.soon(run);
  }

  /**
   * Moves the time ahead. Whatever is due on the way happens at its time, and sessions stay alive. Calls that overlap run one
   * after the other.
   *
   * With `waitForHandlers`, a handler may do real I/O or use real timers. If it waits for a timer of this clock or for a call
   * of a recipe, such as a lock or a job's result, the time moves on. It may then still wait when the call resolves.
   * Leaders and shards are not awaited.
   * @throws RangeError unless `ms` is a finite number, 0 or more; ConfigError for a wrong option
   * @throws Error that names a handler which takes longer than `handlerTimeoutMs`. The time stops short of its goal then.
   */
  async advance(ms: number, options: AdvanceOptions = {}): Promise<void> {
    if (!Number.isFinite(ms) || ms < 0) {
      throw new RangeError(`clock.advance(ms): ${String(ms)} is not a finite number of 0 or more`);
    }
    checkOptions('clock.advance(ms, options)', options, ADVANCE_OPTIONS);
    const { waitForHandlers = false, handlerTimeoutMs = HANDLER_TIMEOUT_MS } = options ?? {};
    if (typeof waitForHandlers !== 'boolean') {
      throw new ConfigError(`clock.advance: waitForHandlers takes a boolean, not a ${typeof waitForHandlers}`);
    }
    if (typeof handlerTimeoutMs !== 'number' || !(handlerTimeoutMs > 0)) {
      throw new ConfigError(`clock.advance: handlerTimeoutMs takes a number above 0, not ${String(handlerTimeoutMs)}`);
    }
    await this.#timeline.advance(ms, waitForHandlers ? handlerTimeoutMs : undefined);
  }
}

shareClasses({ TestingClock });

/** Jest runs a test in another realm, where `instanceof` fails. */
const isDate = (value: unknown): boolean => Object.prototype.toString.call(value) === '[object Date]';

function toStartMs(now: unknown): number {
  const ms = isDate(now) ? Number(now) : now;
  if (typeof ms === 'number' && ms >= 0 && ms < START_MS_LIMIT) return ms;
  const given = typeof now === 'string' ? `the text ${JSON.stringify(now)}` : String(now);
  throw new ConfigError(
    `new TestingClock({ now }): ${given} is not a date from 1970 to 4999. Pass a Date, or ms since 1970`,
  );
}
