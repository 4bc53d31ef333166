/**
 * The one way to stop work: wait, fire its signal, wait, give up. The drain of a client, and the `close` of a queue or a
 * latch, differ only in their times.
 *
 * What must always hold: a stop ends at most {@link GIVE_UP_MS} after it has given up, and then leaves no timer.
 */
import type { Clock, Timer } from '../session/ports.ts';
import { startOwnTimer } from '../test-time/keep-alive-clock.ts';
import type { Work } from './work.ts';

/** How long the servers have to confirm what was given up. */
const GIVE_UP_MS = 750;

export interface StopStep {
  readonly kind: 'review' | 'interrupt' | 'giveUp';
  /** By the client's clock. It may be infinite. */
  readonly at: number;
}

interface Stoppable extends Pick<Work, 'interrupt' | 'giveUp'> {
  /** Undefined if the work has ended. It is asked after each step, and after {@link Stop.review}. */
  nextStep(): StopStep | undefined;
  onEnd(): void;
}

type StartTimer = (clock: Clock, ms: number, run: () => void) => Timer;

export class Stop {
  readonly #clock: Clock;
  readonly #work: Stoppable;
  readonly #startTimer: StartTimer;
  #phase: 'waiting' | 'reviewing' | 'givingUp' | 'over' = 'waiting';
  #timer: Timer | undefined;

  /**
   * It does nothing before the first {@link review}.
   * @param startTimer decides whether the steps follow a test's fake timers
   */
  constructor(clock: Clock, work: Stoppable, startTimer: StartTimer = startOwnTimer) {
    this.#clock = clock;
    this.#work = work;
    this.#startTimer = startTimer;
  }

  /** The next step may have changed. It is not asked for at once, because one work often follows another. */
  review(): void {
    if (this.#phase !== 'waiting') return;
    this.#phase = 'reviewing';
    this.#clock.soon(() => {
      if (this.#phase === 'reviewing') this.#plan();
    });
  }

  /** Waits no longer. Calling it twice is harmless. */
  readonly end = (): void => {
    if (this.#phase === 'over') return;
    this.#phase = 'over';
    this.#timer?.cancel();
    this.#work.onEnd();
  };

  #plan(): void {
    this.#phase = 'waiting';
    this.#timer?.cancel();
    const step = this.#work.nextStep();
    if (step === undefined) return this.end();
    const leftMs = step.at - this.#clock.now();
    if (leftMs <= 0) this.#take(step);
    else if (Number.isFinite(leftMs)) this.#timer = this.#startTimer(this.#clock, leftMs, () => this.#take(step));
  }

  #take({ kind }: StopStep): void {
    if (kind === 'interrupt') this.#work.interrupt?.();
    if (kind !== 'giveUp') return this.review();
    this.#phase = 'givingUp';
    this.#timer = this.#clock.after(GIVE_UP_MS, this.end);
    Promise.resolve(this.#work.giveUp?.()).then(this.end, this.end);
  }
}

export interface StopTimes {
  /** The time until the signal fires. It may be infinite. */
  readonly runMs: number;
  /** The time from then until the work is given up. Without any, giving up must fire the signal. */
  readonly cleanUpMs: number;
}

/** A {@link Stop} with fixed times. Settles as `ended` does, or resolves when the stop waits no longer. */
export function stopWithin(
  clock: Clock,
  { runMs, cleanUpMs }: StopTimes,
  work: { readonly ended: Promise<void>; interrupt?(): void; giveUp(): void },
): Promise<void> {
  const signalAt = clock.now() + runMs;
  const last: StopStep = { kind: 'giveUp', at: signalAt + cleanUpMs };
  let next: StopStep = cleanUpMs > 0 ? { kind: 'interrupt', at: signalAt } : last;
  return new Promise((resolve, reject) => {
    const stop = new Stop(clock, {
      nextStep: () => next,
      interrupt() {
        next = last;
        work.interrupt?.();
      },
      giveUp() {
        work.giveUp();
        return work.ended;
      },
      onEnd: resolve,
    });
    void work.ended.catch(reject).then(stop.end);
    stop.review();
  });
}
