/**
 * The time of a testing clock. It follows the real time, and `advance` steps from timer to timer. Where only pings and polls
 * lie before the next deadline, it skips them: see `timers.ts` for what that does, and `activity.ts` for when it may.
 */
import { type TestTime, type TimedHandler, type TimedSession, testTimeOf } from 'zookeeper-protocol-ts/internal';
import { SystemClock } from '../../node/time/system-clock.ts';
import type { Millis } from '../../ports.ts';
import { Activity, type TimedServers } from './activity.ts';
import { roundUp, type Timer, Timers } from './timers.ts';

/** A skip costs a ping for each session, so a shorter one saves nothing. */
const SKIP_MS_MIN = 200;

/** A `TestingClock` has no other `TestTime`. */
export const timelineOf = (clock: object): Timeline => testTimeOf(clock) as Timeline;

export class Timeline implements TestTime {
  readonly #real = new SystemClock();
  readonly #timers = new Timers();
  readonly #activity = new Activity();
  #aheadMs = 0;
  /** The time during `advance`. Real time doesn't count then, so a busy machine expires no session. */
  #steppedTo: Millis | undefined;
  #advances: Promise<unknown> = Promise.resolve();

  get skippedMs(): Millis {
    return this.#timers.skippedMs;
  }

  now(): Millis {
    return this.#steppedTo ?? roundUp(this.#real.now()) + this.#aheadMs;
  }

  soon(run: () => void): void {
    this.#activity.noteWork();
    this.#real.soon(run);
  }

  /** A timer of the program, or a time limit that it has set. A handler that starts it waits for the time to move. */
  after(ms: Millis, run: () => void): { cancel(): void } {
    const endWait = this.#activity.handlers.beginWait();
    const timer = this.#timers.addDeadline(this.#timeAfter(ms), () => {
      endWait();
      run();
    });
    return this.#onStarted(timer, endWait);
  }

  afterAlive(ms: Millis, run: () => void): { cancel(): void } {
    return this.#onStarted(this.#timers.addKeepAlive(this.#timeAfter(ms), run));
  }

  afterOwn(ms: Millis, run: () => void, dueMs: Millis): { cancel(): void } {
    const [timers, at] = [this.#timers, this.#timeAfter(ms)];
    return this.#onStarted(dueMs > ms ? timers.addPoll(at, run, this.#timeAfter(dueMs)) : timers.addDeadline(at, run));
  }

  addSession(session: TimedSession): () => void {
    this.#activity.sessions.add(session);
    return () => void this.#activity.sessions.delete(session);
  }

  addServers(servers: TimedServers): () => void {
    this.#activity.servers.add(servers);
    return () => void this.#activity.servers.delete(servers);
  }

  runHandler<T>(handler: TimedHandler, call: (end: () => void) => T): T {
    return this.#activity.handlers.run(handler, call);
  }

  addHandler(handler: TimedHandler): void {
    this.#activity.handlers.add(handler);
  }

  beginCall(of: 'client' | 'recipe'): () => void {
    const { handlers } = this.#activity;
    return of === 'client' ? handlers.beginCall() : handlers.beginWait();
  }

  beginStoring(describe: () => string): () => void {
    return this.#activity.handlers.beginStoring(describe);
  }

  /** @param handlerMs the real time that each handler gets. Undefined: handlers are not awaited. */
  advance(ms: Millis, handlerMs: Millis | undefined): Promise<void> {
    const advance = async () => {
      await this.#advance(ms, handlerMs);
      // The clock runs again by now, because a write may need a pause.
      if (handlerMs !== undefined) await this.#activity.untilStored(handlerMs);
    };
    const advanced = this.#advances.then(advance, advance);
    this.#advances = advanced;
    return advanced;
  }

  async #advance(ms: Millis, handlerMs: Millis | undefined): Promise<void> {
    const [timers, activity] = [this.#timers, this.#activity];
    this.#steppedTo = this.now();
    const end = this.#steppedTo + roundUp(ms);
    this.#setRealAlarm();
    // A recipe that waits for something may find what the test has changed by hand, so its next poll is on time.
    timers.keepPolls(({ twin }) => twin !== undefined);
    try {
      for (;;) {
        await activity.settle(handlerMs);
        if (this.#skippableMs(end) > 0) {
          activity.ping();
          await activity.settle(handlerMs);
          const skipMs = this.#skippableMs(end);
          this.#steppedTo += skipMs;
          timers.skippedMs += skipMs;
          if (skipMs > 0) activity.onSkipped(skipMs);
        }
        // The test may read what the other polls keep up to date, such as the depth of a queue.
        if (timers.timeOf(timers.first) > end) timers.keepPolls(({ at, twin }) => twin === undefined && at <= end);
        const nextAt = timers.timeOf(timers.first);
        if (nextAt > end) break;
        this.#steppedTo = Math.max(this.#steppedTo, nextAt);
        this.#runFirstTimer();
      }
      this.#steppedTo = end;
    } finally {
      this.#aheadMs = this.#steppedTo - roundUp(this.#real.now());
      this.#steppedTo = undefined;
      this.#setRealAlarm();
    }
  }

  /** 0 if a timer is due now, or if a skip would leave out none. */
  #skippableMs(end: Millis): Millis {
    const [timers, now] = [this.#timers, this.now()];
    const nextAt = timers.timeOf(timers.first);
    const until = Math.min(end, timers.nextDeadline);
    if (nextAt <= now || nextAt >= until || until - now < SKIP_MS_MIN) return 0;
    const skipMs = Math.min(until - now, roundUp(this.#activity.idleMs()));
    return skipMs < SKIP_MS_MIN ? 0 : skipMs;
  }

  /** As with `setTimeout`, what is no number counts as 0. */
  #timeAfter(ms: Millis): Millis {
    return this.now() + (roundUp(ms) || 0);
  }

  #onStarted(timer: Timer, onCancel?: () => void): { cancel(): void } {
    this.#setRealAlarm();
    return {
      cancel: () => {
        onCancel?.();
        this.#cancel(timer);
      },
    };
  }

  #cancel(timer: Timer): void {
    this.#timers.remove(timer);
    this.#setRealAlarm();
  }

  #runFirstTimer(): void {
    const timer = this.#timers.first;
    if (timer === undefined) return;
    this.#cancel(timer);
    timer.run();
  }

  #setRealAlarm(): void {
    const first = this.#steppedTo === undefined ? this.#timers.first : undefined;
    this.#real.setAlarm(this.#timers.timeOf(first) - this.#aheadMs, () => this.#runFirstTimer());
  }
}
