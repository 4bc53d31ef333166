/** The timeouts and pauses of a session, calculated as in Java's `ClientCnxn` and `StaticHostProvider`. */

/** Pause after any attempt or connection that ended by itself, ms. */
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
/** A ping is sent after this time without sending, however long the session timeout. */
const PING_INTERVAL_MS_MAX = 10_000;

/** How long a closing session waits for a silent server. */
export const CLOSING_SILENCE_MS_MAX = 2000;

/**
 * The pause before the next host is tried. For a short session, all pauses shrink in proportion, to at most a quarter
 * of the session timeout. The session can then survive them, and clients stay spread out. Java's client does not shrink
 * them.
 */
export function pauseBeforeMs({
  hasReachedServer,
  isRound,
  sessionTimeoutMs,
  random,
}: {
  readonly hasReachedServer: boolean;
  /** Whether the next host is the last connected one, or the first one again. */
  readonly isRound: boolean;
  readonly sessionTimeoutMs: number;
  readonly random: () => number;
}): number {
  const spreadMs = hasReachedServer ? Math.floor(random() * RECONNECT_SPREAD_MS) : 0;
  const pauseMs = CLEAN_UP_MS + spreadMs + (isRound ? SAME_HOST_MS : 0);
  return Math.floor(pauseMs * Math.min(1, sessionTimeoutMs / 4 / PAUSE_MS_MAX));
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
