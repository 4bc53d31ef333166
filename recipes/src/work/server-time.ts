/** The servers' clock, as the mtime of our last write has shown it. A client's own wall clock is never read. */
import type { Clock } from 'zookeeper-client-ts';

/** Clocks drift and step, so an older reading is taken again before it decides anything. */
export const READING_AGE_MS_MAX = 5_000;

export class ServerTime {
  readonly #clock: Clock;
  #mtime = 0;
  #steady = 0;
  #steadyLatest = 0;
  /** By the monotonic clock. The servers stamped the write between these two. */
  #sentAt = Number.NEGATIVE_INFINITY;
  #answeredAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call it when the reply arrives. */
  note(mtime: number, sentAt: number): void {
    this.#mtime = mtime;
    this.#sentAt = sentAt;
    this.#answeredAt = this.#clock.now();
  }

  get isKnown(): boolean {
    return this.#sentAt > Number.NEGATIVE_INFINITY;
  }

  get isFresh(): boolean {
    return this.ageMs < READING_AGE_MS_MAX;
  }

  /** How long ago the last reading was taken. */
  get ageMs(): number {
    return this.#clock.now() - this.#sentAt;
  }

  /** How long the last write took. */
  get roundTripMs(): number {
    return this.#answeredAt - this.#sentAt;
  }

  /** It is at least so late. This decides whether something is due. */
  get earliest(): number {
    return Math.floor(this.#mtime + this.#clock.now() - this.#answeredAt);
  }

  /** {@link earliest}, but the small errors of readings don't make it go back. So it keeps jobs in their order. */
  get steady(): number {
    this.#steady = follow(this.#steady, this.earliest);
    return this.#steady;
  }

  /** It is at most so late. A delay counts from here, so it is never too short. */
  get latest(): number {
    return Math.ceil(this.#mtime + 1 + this.#clock.now() - this.#sentAt);
  }

  /** {@link latest}, as {@link steady} is for `earliest`. So jobs with the same delay keep their order. */
  get steadyLatest(): number {
    this.#steadyLatest = follow(this.#steadyLatest, this.latest);
    return this.#steadyLatest;
  }
}

/** It goes back only if the servers' clock has stepped. */
const follow = (before: number, time: number): number =>
  time > before || time < before - READING_AGE_MS_MAX ? time : before;
