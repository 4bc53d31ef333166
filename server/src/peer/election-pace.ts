import type { Millis } from '../ports.ts';
import type { ZabTiming } from '../zab/leader.ts';

/** This many failed attempts are retried immediately. After that, a server backs off to spare its peers. */
const IMMEDIATE_RETRIES = 3;
/** The first back-off. It doubles each time, up to one tick. */
const BACKOFF_MS_MIN = 50;

/** What this server's last elections say about the next one. */
export class ElectionPace {
  readonly #timing: ZabTiming;
  /** Consecutive attempts to lead or follow that were abandoned. */
  #failures = 0;

  constructor(timing: ZabTiming) {
    this.#timing = timing;
  }

  /** How long the next election waits. */
  get backoffMs(): Millis {
    if (this.#failures <= IMMEDIATE_RETRIES) return 0;
    return Math.min(BACKOFF_MS_MIN * 2 ** (this.#failures - IMMEDIATE_RETRIES - 1), this.#timing.tickTimeMs);
  }

  onEstablished(): void {
    this.#failures = 0;
  }

  onAbandoned(): void {
    this.#failures++;
  }
}
