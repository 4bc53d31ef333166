/**
 * What a `TestingClock` offers to client and recipes, beyond an ordinary clock. With it the clock can skip idle time, and
 * wait for handlers. No other clock has it. Copies of this package share these shapes.
 */
import type { SessionId } from './ids.ts';

interface Timer {
  cancel(): void;
}

/** A session whose pings the clock may leave out. */
export interface TimedSession {
  id(): SessionId;
  /** `busy`: it expects bytes from a server. `away`: it waits for its next attempt, or for a server with a quorum. */
  activity(): 'idle' | 'busy' | 'away';
  /** Sends a ping now. The answer proves that the connection still works. */
  ping(): void;
}

/** A program's code for one job, message or tick. */
export interface TimedHandler {
  /** Such as `the job a of /jobs/mail`. */
  describe(): string;
  /** Whether nobody waits for the code any more, although it may go on. */
  isOver(): boolean;
}

export interface TestTime {
  /** How far `now()` is ahead of the keep-alive time, which stands still while the clock skips. */
  readonly skippedMs: number;
  /** Like `after`, by the keep-alive time. */
  afterAlive(ms: number, run: () => void): Timer;
  /** Like `after`, and no handler counts as waiting for it. A skip may delay it until `dueMs` has passed. */
  afterOwn(ms: number, run: () => void, dueMs: number): Timer;
  /** Returns a function that removes it. */
  addSession(session: TimedSession): () => void;
  /** Runs `call`, and the async work that it starts, as the handler's code. That must call `end` once. */
  runHandler<T>(handler: TimedHandler, call: (end: () => void) => T): T;
  /** For code that the program calls itself, such as the body of a loop. It runs until `isOver`. */
  addHandler(handler: TimedHandler): void;
  /**
   * The caller waits for a call of the client, which a server answers, or for one of a recipe, which may take any time.
   * Returns a function that ends the wait.
   */
  beginCall(of: 'client' | 'recipe'): () => void;
  /** The outcome of a handler is being stored, until the returned function is called. */
  beginStoring(describe: () => string): () => void;
}

/** The member of a clock that holds its {@link TestTime}. */
export const TEST_TIME: unique symbol = Symbol.for('curator-ts.test-time');

export const testTimeOf = (clock: object): TestTime | undefined => (clock as { [TEST_TIME]?: TestTime })[TEST_TIME];
