/**
 * The time by which a session's lease runs: the monotonic clock, plus the time that the machine has slept. During a
 * suspend the monotonic clock stands still, but the wall clock and the servers go on.
 *
 * A sleep can't be told from a forward step of the wall clock, so both count. A step shortens the lease by its own
 * length, and only until the next request is answered. A backward step counts for nothing.
 */
import type { Clock } from './ports.ts';

/** A smaller difference between the clocks comes from rounding, or from the moment between reading them. */
const STEP_MS_MIN = 50;

export class LeaseClock {
  readonly #clock: Clock;
  /** How far the wall clock was ahead of the monotonic one at the last look. */
  #leadMs: number;
  #sleptMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#leadMs = this.#readLeadMs();
  }

  now(): number {
    return this.#clock.now() + this.sleptMs();
  }

  /** How far this clock is ahead of the monotonic one. It never falls. */
  sleptMs(): number {
    let leadMs = this.#readLeadMs();
    // The process may have been stopped between reading the two clocks.
    if (Math.abs(leadMs - this.#leadMs) >= STEP_MS_MIN) leadMs = this.#readLeadMs();
    if (leadMs - this.#leadMs >= STEP_MS_MIN) this.#sleptMs += leadMs - this.#leadMs;
    this.#leadMs = leadMs;
    return this.#sleptMs;
  }

  #readLeadMs(): number {
    const clock = this.#clock;
    return (clock.machineTime?.() ?? clock.wallTime()) - clock.now();
  }
}
