import type { Millis } from '../ports.ts';
import { clearTimeout, setTimeout } from './time/real-timers.ts';

/** Reads of a volume that may hang. Only one waits for it, however many callers ask. */
export class PatientRead {
  readonly #patienceMs: Millis;
  #reading: Promise<void> | undefined;

  constructor(patienceMs: Millis) {
    this.#patienceMs = patienceMs;
  }

  /** Begins `read`, which never rejects, unless one is running. Resolves when that has ended, or has taken too long. */
  run(read: () => Promise<void>): Promise<void> {
    this.#reading ??= new Promise((resolve) => {
      const timer = setTimeout(resolve, this.#patienceMs).unref();
      void read().then(() => {
        this.#reading = undefined;
        clearTimeout(timer);
        resolve();
      });
    });
    return this.#reading;
  }
}
