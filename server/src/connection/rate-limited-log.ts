import { log, type Millis, type RunLog, type RunLogFields } from '../ports.ts';

/** The minimum time between two lines of the same kind. */
const INTERVAL_MS = 1000;

/**
 * Logs at most one refusal of each kind per second, so that a rejected client can't fill the disk. The next line
 * reports how many were suppressed (Apache ZooKeeper's `RateLogger`).
 */
export class RateLimitedLog {
  readonly #runLog: RunLog;
  readonly #kinds = new Map<string, { since: Millis; untold: number }>();

  constructor(runLog: RunLog) {
    this.#runLog = runLog;
  }

  /** @param kind the limit that was reached; must come from a small fixed set */
  refused(kind: string, line: string, now: Millis, fields: RunLogFields = {}): void {
    const told = this.#kinds.get(kind);
    if (told !== undefined && now - told.since < INTERVAL_MS) {
      told.untold++;
      return;
    }
    const others = told === undefined || told.untold === 0 ? '' : `; ${told.untold} others before it`;
    log(this.#runLog, 'warn', line + others, { ...fields, limit: kind });
    this.#kinds.set(kind, { since: now, untold: 0 });
  }

  /** A testing clock has left out this time. It counts all the same. */
  onSkipped(ms: Millis): void {
    for (const told of this.#kinds.values()) told.since -= ms;
  }
}
