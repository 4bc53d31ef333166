import { holdProcess, letGo } from 'zookeeper-protocol-ts/internal';
import type { Clock, Millis } from '../../ports.ts';
import * as realTimers from './real-timers.ts';

/** The longest delay that a timer of Node takes; beyond it, it would fire at once. */
const TIMER_MS_MAX = 0x7fff_ffff;

type Timers = Omit<typeof realTimers, 'nextTick'>;

/** The {@link Clock} of a real machine. */
export class SystemClock implements Clock {
  #alarm: { readonly at: Millis; readonly wake: () => void } | undefined;
  #timer: NodeJS.Timeout | undefined;
  readonly #timers: Timers;

  /** @param timers for tests of this clock. Default: Node's */
  constructor(timers: Timers = realTimers) {
    this.#timers = timers;
  }

  now(): Millis {
    return this.#timers.monotonicMs();
  }

  wallTime(): Millis {
    return Date.now();
  }

  /** An alarm at infinity never rings, and does not keep the process alive. */
  setAlarm(at: Millis, wake: () => void): void {
    this.#timers.clearTimeout(this.#timer);
    letGo(this.#timer);
    this.#alarm = { at, wake };
    if (at === Number.POSITIVE_INFINITY) return;
    const delay = Math.min(Math.max(0, Math.ceil(at - this.now())), TIMER_MS_MAX);
    this.#timer = holdProcess(this.#timers.setTimeout(() => this.#onTimer(), delay));
  }

  soon(run: () => void): void {
    this.#timers.setImmediate(run);
  }

  /** Rearms the timer if it fired slightly early, or if the alarm was too far away for one timer. */
  #onTimer(): void {
    letGo(this.#timer);
    const alarm = this.#alarm;
    if (alarm === undefined) return;
    if (this.now() < alarm.at) return this.setAlarm(alarm.at, alarm.wake);
    this.#alarm = undefined;
    alarm.wake();
  }
}
