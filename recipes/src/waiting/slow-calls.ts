/**
 * Logs the calls of a program's code that hold up work and don't end. Nothing else would show a handler that hangs.
 * A call is logged when it has lasted for the given time, and then each time that this has doubled.
 */

import type { CuratorFramework, LogEntry } from 'zookeeper-client-ts';
import { ChurnMap, internalsOf, outsideLocks } from 'zookeeper-client-ts/internal';
import { pauseBetweenPolls } from './pause.ts';

/** When a call counts as slow: a job or a message, and a call that is expected to end at once. */
export const SLOW_MS = { work: 300_000, ending: 30_000 };

/** How often the calls are checked within that time. */
const CHECKS = 10;
/** Thousands of calls may hang for one reason. The last line of a check counts the others. */
const LINES_MAX = 5;

interface Call {
  readonly startedAt: number;
  /** @param duration as in `has been running for 300 s` */
  readonly toEntry: (duration: string) => LogEntry;
  slowMs: number;
}

/** All calls share one timer, which a call that ends does not touch. So following a call is cheap. */
export class SlowCalls {
  readonly #client: CuratorFramework;
  readonly #slowMs: number;
  readonly #calls = new ChurnMap<Call, Call>();
  readonly #closing = new AbortController();
  #isChecking = false;

  constructor(client: CuratorFramework, slowMs: number) {
    this.#client = client;
    this.#slowMs = slowMs;
  }

  /** Follows a single call that is expected to end at once, until `ended` settles. */
  static ending(client: CuratorFramework, ended: Promise<unknown>, toEntry: Call['toEntry']): void {
    const calls = new SlowCalls(client, SLOW_MS.ending);
    calls.follow(ended, toEntry).then(calls.close, calls.close);
  }

  /** Follows a call until `ended` settles. Returns `ended`. */
  follow<T>(ended: Promise<T>, toEntry: Call['toEntry']): Promise<T> {
    const call = { startedAt: this.#client.clock.now(), toEntry, slowMs: this.#slowMs };
    const forget = () => this.#calls.delete(call);
    this.#calls.set(call, call);
    ended.then(forget, forget);
    if (!this.#isChecking) void outsideLocks(() => this.#checkWhileNeeded());
    return ended;
  }

  readonly close = (): void => this.#closing.abort();

  async #checkWhileNeeded(): Promise<void> {
    const { signal } = this.#closing;
    this.#isChecking = true;
    while (this.#calls.size > 0) {
      await pauseBetweenPolls(this.#client, { pollMs: this.#slowMs / CHECKS, dueMs: this.#nextSlowMs }, signal);
      if (signal.aborted || this.#client.lifecycle === 'STOPPED') return;
      this.#check();
    }
    this.#isChecking = false;
  }

  /** The time until one of the present calls must be logged. */
  get #nextSlowMs(): number {
    let first = Infinity;
    for (const { startedAt, slowMs } of this.#calls.values()) first = Math.min(first, startedAt + slowMs);
    return first - this.#client.clock.now();
  }

  #check(): void {
    const now = this.#client.clock.now();
    const slow = [...this.#calls.values()].filter(({ startedAt, slowMs }) => now - startedAt >= slowMs);
    for (const [index, call] of slow.entries()) {
      const durationMs = Math.round(now - call.startedAt);
      while (call.slowMs <= durationMs) call.slowMs *= 2;
      if (index >= LINES_MAX) continue;
      const others =
        index === LINES_MAX - 1 && slow.length > LINES_MAX ? `; ${slow.length - LINES_MAX} more are slow` : '';
      const duration = `${Math.round(durationMs / 1000)} s${others}`;
      internalsOf(this.#client).log('notice', () => ({ ...call.toEntry(duration), durationMs }));
    }
  }
}
