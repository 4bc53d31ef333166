/** A clock that only the test moves, for the unit tests of the client and the recipes. */
import type { Clock, Timer } from '../session/ports.ts';

interface Alarm {
  readonly at: number;
  readonly run: () => void;
}

export class VirtualClock implements Clock {
  #now: number;
  #soon = 0;
  readonly #alarms = new Set<Alarm>();

  constructor(now = 0) {
    this.#now = now;
  }

  now(): number {
    return this.#now;
  }

  wallTime(): number {
    return this.#now;
  }

  after(ms: number, run: () => void): Timer {
    const alarm = { at: this.#now + ms, run };
    this.#alarms.add(alarm);
    return { cancel: () => void this.#alarms.delete(alarm) };
  }

  soon(run: () => void): void {
    this.#soon++;
    setImmediate(() => {
      this.#soon--;
      run();
    });
  }

  /** How many timers are running. */
  get timers(): number {
    return this.#alarms.size;
  }

  /** Lets everything run that needs no time to pass. */
  async settle(): Promise<void> {
    do await new Promise((resolve) => setImmediate(resolve));
    while (this.#soon > 0);
    // What the last turn settled may have asked for another one.
    await new Promise((resolve) => setImmediate(resolve));
    if (this.#soon > 0) await this.settle();
  }

  async advance(ms: number): Promise<void> {
    const end = this.#now + ms;
    await this.settle();
    for (let next = this.#next(end); next !== undefined; next = this.#next(end)) {
      this.#alarms.delete(next);
      this.#now = Math.max(this.#now, next.at);
      next.run();
      await this.settle();
    }
    this.#now = Math.max(this.#now, end);
  }

  /** Time passes, and nothing of this process runs. */
  freeze(ms: number): void {
    this.#now += ms;
  }

  #next(end: number): Alarm | undefined {
    return [...this.#alarms].filter(({ at }) => at <= end).sort((a, b) => a.at - b.at)[0];
  }
}
