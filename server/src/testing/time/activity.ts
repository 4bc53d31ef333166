/**
 * What the servers, sessions and handlers of a testing clock are doing. It tells the clock when they have reacted to the last
 * step, and for how long nothing but pings would happen.
 *
 * What must always hold: time is skipped only if every session would survive it. Each has a client with this clock, which has
 * just had an answer to a ping, and no server is paused or cut off. In any other state the clock runs every timer.
 */
import type { SessionId } from 'zookeeper-protocol-ts';
import type { TimedSession } from 'zookeeper-protocol-ts/internal';
import { monotonicMs, setImmediate, setTimeout } from '../../node/time/real-timers.ts';
import type { Millis } from '../../ports.ts';
import type { Server } from '../../server.ts';
import { Handlers, type Running } from './handlers.ts';

/** A testing server, or a testing cluster. */
export interface TimedServers {
  /** The servers that run. */
  running(): readonly Server[];
  /** Whether they would serve for ever: none is paused or cut off, and all have a leader. */
  areSteady(): boolean;
  /** Whether a fault may hold back an answer. */
  holdsAnswers(): boolean;
}

/** After this many turns of the event loop without new work, servers and clients have answered each other. */
const IDLE_TURNS = 6;
/** A program that sends requests without a pause is never idle. Time moves on after this many turns. */
const BUSY_TURNS_MAX = 500;
/** How long an answer is awaited in real time. TLS, name look-ups and compression take more than a few turns. */
const ANSWER_MS_MAX = 250;
/** Without `waitForHandlers`, a handler prevents skips for this much real time. Days would pass during its first I/O. */
const UNSKIPPED_WORK_MS = 1000;

const nextTurn = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve));
const aMoment = (): Promise<void> => new Promise((resolve) => void setTimeout(resolve, 1));

export class Activity {
  readonly servers = new Set<TimedServers>();
  readonly sessions = new Set<TimedSession>();
  readonly handlers = new Handlers(() => {
    this.noteWork();
    this.#awaitedSince = undefined;
  });
  #idleTurns = 0;
  /** Since when answers have been missing, in real time. It outlasts a step, so a silent server costs one wait. */
  #awaitedSince: Millis | undefined;

  noteWork(): void {
    this.#idleTurns = 0;
  }

  /**
   * Resolves when servers and clients have reacted.
   * @param handlerMs for how long to wait for each handler that works, in real time. Undefined: not at all.
   * @throws Error if a handler works for longer
   */
  async settle(handlerMs: Millis | undefined): Promise<void> {
    let workingSince = new Map<Running, Millis>();
    for (;;) {
      this.#idleTurns = 0;
      for (let turns = 0; this.#idleTurns++ < IDLE_TURNS && turns < BUSY_TURNS_MAX; turns++) await nextTurn();
      const now = monotonicMs();
      if (handlerMs !== undefined) {
        workingSince = new Map(this.#working().map((each) => [each, workingSince.get(each) ?? now]));
        const late = [...workingSince].filter(([, since]) => now - since > handlerMs);
        if (late.length > 0)
          throw toHangError(
            late.map(([{ handler }]) => handler.describe()),
            handlerMs,
          );
      }
      if (!this.#awaitsAnswers(now) && workingSince.size === 0) return;
      await aMoment();
    }
  }

  /** Resolves when the outcomes that are being stored now are stored. @throws Error after `handlerMs` */
  async untilStored(handlerMs: Millis): Promise<void> {
    const { storing } = this.handlers;
    const endAt = monotonicMs() + handlerMs;
    for (let left = [...storing]; left.length > 0; left = left.filter((each) => storing.has(each))) {
      if (monotonicMs() > endAt) {
        const names = toList(left.map((each) => each.describe()));
        throw new Error(
          `clock.advance: the outcome of ${names} was not stored within ${handlerMs} ms of real time. ` +
            'Is the server stopped or paused, or does it refuse the write? Then leave out waitForHandlers',
        );
      }
      await aMoment();
    }
  }

  /** For how long nothing but pings would happen, apart from timers. 0 if that is not certain. */
  idleMs(): Millis {
    const now = monotonicMs();
    if (!this.#areSessionsIdle || this.handlers.calls > 0) return 0;
    if (this.#working().some(({ begunAt }) => now - begunAt < UNSKIPPED_WORK_MS)) return 0;
    const kept = new Set<SessionId>([...this.sessions].map((session) => session.id()));
    let idleMs = Number.POSITIVE_INFINITY;
    for (const servers of this.servers) {
      if (!servers.areSteady()) return 0;
      for (const server of servers.running()) idleMs = Math.min(idleMs, server.idleMs(kept));
    }
    return idleMs;
  }

  /** A test may have cut a connection in a way that only silence shows, as with a proxy. */
  ping(): void {
    for (const session of this.sessions) session.ping();
  }

  onSkipped(ms: Millis): void {
    for (const servers of this.servers) for (const server of servers.running()) server.onSkipped(ms);
  }

  get #areSessionsIdle(): boolean {
    return [...this.sessions].every((session) => session.activity() === 'idle');
  }

  /** Whether an answer may need the time to move. */
  get #areAnswersHeld(): boolean {
    return (
      [...this.sessions].some((session) => session.activity() === 'away') ||
      [...this.servers].some((servers) => servers.holdsAnswers() || !servers.areSteady())
    );
  }

  #awaitsAnswers(now: Millis): boolean {
    if (this.#areSessionsIdle && this.handlers.calls === 0) {
      this.#awaitedSince = undefined;
      return false;
    }
    if (this.#areAnswersHeld) return false;
    this.#awaitedSince ??= now;
    return now - this.#awaitedSince < ANSWER_MS_MAX;
  }

  #working(): Running[] {
    const now = monotonicMs();
    return this.handlers.running.filter(({ waits, calls, calledAt }) => {
      if (calls === 0) return waits === 0;
      // A call without a request compresses data, or runs the program's code.
      if (this.#areSessionsIdle && waits === 0) return true;
      return now - calledAt < ANSWER_MS_MAX && !this.#areAnswersHeld;
    });
  }
}

const NAMES_MAX = 5;

function toList(names: readonly string[]): string {
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : '';
  return names.slice(0, NAMES_MAX).join(', ') + more;
}

const toHangError = (names: readonly string[], handlerMs: Millis): Error =>
  new Error(
    `clock.advance: ${toList(names)} did not end within ${handlerMs} ms of real time. If it is only slow, raise ` +
      'handlerTimeoutMs. If it waits for fake timers, for its signal or for the test, leave out waitForHandlers',
  );
