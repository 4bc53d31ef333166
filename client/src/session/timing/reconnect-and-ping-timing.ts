/** The timeouts and pauses of a session. Their full lengths are those of Java's `ClientCnxn` and `StaticHostProvider`. */

/** Pause after any failed attempt, ms. */
const CLEAN_UP_MS = 100;
/**
 * Upper bound of a random extra pause, used once a server has been reached. It spreads out the clients of a dead
 * server.
 */
const RECONNECT_SPREAD_MS = 1000;
/** Pause before the host that served last, or that was the first to be tried, is tried again. */
const SAME_HOST_MS = 1000;
/** The longest of these pauses together. */
const PAUSE_MS_MAX = CLEAN_UP_MS + RECONNECT_SPREAD_MS + SAME_HOST_MS;
/** The longest pause for a folder. Its host changes whenever a process ends, and no crowd has to be spread out. */
const FOLDER_PAUSE_MS = 100;
/** A ping is sent after this time without sending, however long the session timeout. */
const PING_INTERVAL_MS_MAX = 10_000;

/** How long a closing session waits for a silent server. */
export const CLOSING_SILENCE_MS_MAX = 2000;

/** The longest pause of a session in a hurry: its grace runs, or it is closing. Half of it is random. */
const HURRIED_PAUSE_MS_MAX = 250;

/** Shortens a pause for such a session. */
export const toHurriedPauseMs = (pauseMs: number, random: () => number): number =>
  Math.min(pauseMs, Math.floor((HURRIED_PAUSE_MS_MAX * (1 + random())) / 2));

/** The pauses double this often until they have their full length. So the first one is at most 66 ms. */
const STEPS_MAX = 6;
/** So many connections may be lost in quick succession before the client stops dialling at once. */
const QUICK_LOSSES_MAX = 20;
/** Each such period with a connection makes up for one loss. */
const RECOVERY_MS = 1000;

/**
 * The pauses between a client's attempts to connect. After the loss of a connection there is none. Each failed attempt
 * then doubles the pause, up to that of Java's client. A client that never had a connection starts there.
 *
 * A server may accept the session and hang up, again and again. So losses are counted, and too many of them count as
 * failed attempts. A session passes this object on to its successor, because such a server may also end each session.
 */
export class ReconnectBackoff {
  #step = STEPS_MAX;
  /** The losses that time with a connection has not made up for yet. */
  #losses = 0;
  /** When the last connection was made. Reset by the next pause. */
  #connectedAt: number | undefined;

  onConnected(now: number): void {
    this.#connectedAt = now;
  }

  /**
   * The pause before the next host is tried. For a short session, all pauses shrink in proportion, to at most a quarter
   * of the session timeout. The session can then survive them, and clients stay spread out. Java's client does not
   * shrink them.
   */
  nextPauseMs({
    now,
    hasReachedServer,
    isRound,
    isFolder = false,
    sessionTimeoutMs,
    random,
  }: {
    readonly now: number;
    readonly hasReachedServer: boolean;
    /** Whether the next host is the last connected one, or the first one again. */
    readonly isRound: boolean;
    readonly isFolder?: boolean;
    readonly sessionTimeoutMs: number;
    readonly random: () => number;
  }): number {
    if (this.#connectedAt === undefined) {
      this.#step++;
    } else {
      const left = Math.max(0, this.#losses - (now - this.#connectedAt) / RECOVERY_MS);
      this.#losses = Math.min(left + 1, QUICK_LOSSES_MAX + STEPS_MAX);
      this.#step = Math.max(0, Math.ceil(this.#losses) - QUICK_LOSSES_MAX);
      this.#connectedAt = undefined;
    }
    if (this.#step === 0) return 0;
    if (isFolder) return FOLDER_PAUSE_MS;
    // Clients that have lost the same server are spread out, also in their next sessions.
    const spreadMs = hasReachedServer || this.#losses > 0 ? Math.floor(random() * RECONNECT_SPREAD_MS) : 0;
    const pauseMs = CLEAN_UP_MS + spreadMs + (isRound ? SAME_HOST_MS : 0);
    return Math.floor(pauseMs * Math.min(1, 2 ** (this.#step - STEPS_MAX), sessionTimeoutMs / 4 / PAUSE_MS_MAX));
  }
}

/** How long a connection may be silent. */
export const readTimeoutMs = (sessionTimeoutMs: number): number => Math.floor((sessionTimeoutMs * 2) / 3);

/** The idle time before a ping: half the read timeout, shortened by up to a second but not below one second. */
export function pingAfterMs(sessionTimeoutMs: number): number {
  const half = readTimeoutMs(sessionTimeoutMs) / 2;
  const early = half > 1000 ? Math.max(1000, half - 1000) : half;
  return Math.min(early, PING_INTERVAL_MS_MAX);
}

/** A timer that is later than this shows that the process has stalled: it was frozen, or its event loop was blocked. */
export const STALL_MS_MIN = 50;

/**
 * How long the server has to answer the ping after a stall. Half of the remaining lease is kept for reaching another
 * server. Not positive when the lease has ended.
 */
export const graceAfterStallMs = (stall: {
  stalledMs: number;
  leaseLeftMs: number;
  sessionTimeoutMs: number;
}): number => Math.min(stall.stalledMs, stall.leaseLeftMs / 2, stall.sessionTimeoutMs / 3);
