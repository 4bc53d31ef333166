/**
 * How soon a session with a grace looks for another server, when its own is silent.
 *
 * What must always hold: a server that is only slow drives no client to and fro. Each long wait makes the client more
 * patient, and only a time of prompt answers undoes that.
 */

/** The longest time without a ping or an answered request. */
const PING_MS = 1000;
const SILENCE_MS_MIN = 3000;
/** The longest recent wait counts half after this time. */
const HALF_LIFE_MS = 5000;
/** The limit for each step of an attempt to connect. It doubles whenever so many attempts as addresses have exceeded it. */
const ATTEMPT_MS_MIN = 1000;

export class Patience {
  #longestWaitMs = 0;
  #measuredAt = 0;
  /** Since the last connection. */
  #overdueAttempts = 0;

  pingAfterMs(sessionTimeoutMs: number): number {
    return Math.min(PING_MS, sessionTimeoutMs / 6);
  }

  /** At most two fifths of the timeout: the grace must leave time for several probes, and for the move. */
  silenceMs(sessionTimeoutMs: number, { hasHeartbeats = false, behindMs = 0 } = {}): number {
    // A short session needs the time for a second move.
    const leastMs = Math.min(SILENCE_MS_MIN, sessionTimeoutMs / 4);
    const wantedMs = Math.max(leastMs, 2 * this.#longestWaitMs) + behindMs;
    if (!hasHeartbeats) return Math.min(wantedMs, 0.4 * sessionTimeoutMs);
    // A heartbeat also waits for a slow leader, which no move helps. And its grace is shorter from the start.
    return Math.min(Math.max(wantedMs, sessionTimeoutMs / 8), sessionTimeoutMs / 4);
  }

  /**
   * Under overload, the last answered request may be old, and leave no time for a move. A late answer is then the better
   * hope, unless the session would soon stop waiting for it anyway.
   */
  mayMove(left: { readonly graceMs: number; readonly silenceMs: number }, sessionTimeoutMs: number): boolean {
    return left.graceMs >= Math.min(sessionTimeoutMs / 8, left.silenceMs / 2);
  }

  attemptMs(sessionTimeoutMs: number, addressCount: number): number {
    return Math.min(ATTEMPT_MS_MIN, sessionTimeoutMs / 8) * 2 ** Math.floor(this.#overdueAttempts / addressCount);
  }

  /** A silence has ended: by an answer, or because the client has left. */
  onWaited(waitMs: number, now: number): void {
    // The wait itself was no time of prompt answers.
    const promptMs = Math.max(0, now - this.#measuredAt - Math.max(0, waitMs - PING_MS));
    this.#longestWaitMs = Math.max(waitMs, this.#longestWaitMs / 2 ** (promptMs / HALF_LIFE_MS));
    this.#measuredAt = now;
  }

  onAttemptOverdue(): void {
    this.#overdueAttempts++;
  }

  onConnected(now: number): void {
    this.#overdueAttempts = 0;
    this.#measuredAt = now;
  }
}
