import type { ServerConfig } from '../config/config.ts';
import type { Millis } from '../ports.ts';

/** Apache ZooKeeper's delay. It lets an ordinary election finish first. */
const DELAY_MS_MIN = 2000;

/** Decides when a server is read-only: from a delay after an election begins, until that election ends. */
export class ReadOnlyTimer {
  readonly #delayMs: Millis;
  /** Undefined outside an election. */
  #dueAt: Millis | undefined;

  constructor({ readOnlyModeEnabled, tickTimeMs }: Pick<ServerConfig, 'readOnlyModeEnabled' | 'tickTimeMs'>) {
    this.#delayMs = readOnlyModeEnabled ? Math.max(DELAY_MS_MIN, tickTimeMs) : Number.POSITIVE_INFINITY;
  }

  /** When read-only mode begins or began; Infinity if it is not ahead. */
  get dueAt(): Millis {
    return this.#dueAt ?? Number.POSITIVE_INFINITY;
  }

  /** @returns whether the server must be read-only now */
  step(isElecting: boolean, now: Millis): boolean {
    this.#dueAt = isElecting ? (this.#dueAt ?? now + this.#delayMs) : undefined;
    return now >= this.dueAt;
  }
}
