/**
 * Lets the event loop turn between the starts of a program's work. Jobs, messages, ticks and locks often arrive together. If
 * each blocked for a moment, no heartbeat would leave until the last had ended, and the session would expire.
 *
 * What must always hold:
 * - Starts happen in the order of their calls, and none later than {@link BUDGET_MS} after the event loop has turned.
 * - All clients of a process share the budget, because they share the event loop.
 *
 * Work that blocks after a timer or after I/O is beyond reach: the others have started by then.
 */
import type { Clock } from 'zookeeper-client-ts';
import { getOrCreate, inBackground } from 'zookeeper-client-ts/internal';

/** Long enough that instant jobs still share their transactions. */
const BUDGET_MS = 20;
/** The first ends the present turn. The second fires a heartbeat's timer, and the third follows its write. */
const TURNS = 3;
/** The work that has just started gets so many `await`s ahead of the next, so that it counts if it blocks after them. */
const HEAD_START_AWAITS = 16;

/** A process has one clock, also if it is simulated. */
const startsOf = new WeakMap<Clock, Starts>();

/**
 * Calls `start` now or later. It must not throw, and must check that its work is still wanted.
 * @param start begins the work, or resolves the promise that the work waits for
 */
export function scheduleStart(clock: Clock, start: () => void): void {
  getOrCreate(startsOf, clock, () => new Starts(clock)).add(start);
}

/** Resolves when the caller's work may start. */
export const waitToStart = (clock: Clock): Promise<void> => new Promise((resolve) => scheduleStart(clock, resolve));

class Starts {
  readonly #clock: Clock;
  readonly #waiting: (() => void)[] = [];
  #isRunning = false;
  /** When the event loop was last seen to turn. */
  #turnedAt = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(start: () => void): void {
    this.#waiting.push(start);
    if (!this.#isRunning) void inBackground(() => this.#run());
  }

  async #run(): Promise<void> {
    const clock = this.#clock;
    this.#isRunning = true;
    while (this.#waiting.length > 0) {
      if (clock.now() - this.#turnedAt >= BUDGET_MS) {
        for (let turn = 0; turn < TURNS; turn++) await new Promise<void>((resolve) => clock.soon(resolve));
        this.#turnedAt = clock.now();
      }
      this.#waiting.shift()?.();
      for (let step = 0; step < HEAD_START_AWAITS; step++) await undefined;
    }
    this.#isRunning = false;
  }
}
