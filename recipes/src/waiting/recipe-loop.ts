/**
 * The one way in which recipes wait. A recipe writes a step, which looks at its znodes and says what comes next. The
 * loop repeats the step, sleeps in between, sits out outages, and ends with its signal or with the client.
 *
 * What must always hold:
 * - No wake-up is lost (CURATOR-527). Whatever happens after a step has begun ends the sleep that follows it: a call of
 *   `wake`, a change of the client's state or lifecycle, or the signal.
 * - A wake-up decides nothing. It only causes another step.
 * - Only a sleeping loop has a timer and listeners. So a loop that has ended leaves none, and a first step that succeeds
 *   pays for none.
 */

import { ClientClosedError, type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { internalsOf, isOutage, onAbort, startOwnTimer } from 'zookeeper-client-ts/internal';
import { canWrite } from './outage.ts';

/** What follows a step. */
export type Next<T> = { readonly kind: 'done'; readonly value: T } | { readonly kind: 'again' } | Sleep;

/** Until a wake-up, or at most for `timeoutMs`. See {@link pollUntil} for `dueMs`. */
interface Sleep {
  readonly kind: 'sleep';
  readonly timeoutMs?: number;
  readonly dueMs?: number;
}

export const done = <T>(value: T): Next<T> => ({ kind: 'done', value });
export const sleepFor = (timeoutMs: number): Next<never> => ({ kind: 'sleep', timeoutMs });
/**
 * Sleeps until something is due, and looks around after `pollMs` at the latest, as whether a clock has stepped. A
 * `TestingClock` skips such looks. A loop that stays idle with {@link sleepFor} makes tests of long times slow.
 */
export const pollUntil = (dueMs: number, pollMs: number): Next<never> => ({
  kind: 'sleep',
  timeoutMs: Math.min(dueMs, pollMs),
  dueMs,
});
export const AGAIN: Next<never> = { kind: 'again' };
export const SLEEP: Next<never> = { kind: 'sleep' };
/** For a step that must be repeated although no event is certain to arrive. */
export const PAUSE = sleepFor(1_000);
/** For an expensive step that the server has refused. */
export const LONG_PAUSE = /* @__PURE__ */ sleepFor(5_000);

export interface RunOptions {
  /** Ends the loop with its reason. A running step is awaited, so it should pass the signal to its requests. */
  readonly signal?: AbortSignal | undefined;
  /** What a step needs; without it the loop sleeps. Default: a server with a quorum. */
  readonly needs?: 'quorum' | 'server' | 'nothing' | undefined;
  /** Receives a step's errors that are no outage. The loop then pauses and goes on. Default: it rejects with them. */
  readonly onRefusal?: ((error: unknown) => void) | undefined;
  /** What follows `onRefusal`. Default: {@link PAUSE}. */
  readonly afterRefusal?: Next<never> | undefined;
}

export class RecipeLoop {
  readonly #client: CuratorFramework;
  readonly #path: string;
  /** Whether `wake` was called since the present step began. */
  #isDue = false;
  #endSleep: (() => void) | undefined;

  /** @param path the recipe's path, for error messages */
  constructor(client: CuratorFramework, path: string) {
    this.#client = client;
    this.#path = path;
  }

  /** Causes another step. */
  readonly wake = (): void => {
    this.#isDue = true;
    this.#endSleep?.();
  };

  /**
   * Repeats `step` until it is done. A step that fails in an outage is repeated after a pause. One run at a time.
   * @throws `signal.reason`, ClientClosedError, and the other errors of `step`
   */
  async run<T>(step: () => Next<T> | Promise<Next<T>>, options: RunOptions = {}): Promise<T> {
    const { signal, needs, onRefusal, afterRefusal = PAUSE } = options;
    const client = this.#client;
    for (;;) {
      this.#isDue = false;
      const { lifecycle } = client;
      const { stateChanges } = internalsOf(client);
      signal?.throwIfAborted();
      if (lifecycle === 'STOPPED') throw this.#closedError();
      let next: Next<T> = SLEEP;
      try {
        if (needs === 'nothing' || (needs === 'server' ? client.connected : canWrite(client))) next = await step();
      } catch (error) {
        signal?.throwIfAborted();
        if (hasCode(error, 'CLIENT_CLOSED')) throw error;
        // The client of a `withSession` has ended with its session.
        if (client.lifecycle === 'STOPPED' && hasCode(error, 'SESSION_FAILED')) throw this.#closedError(error);
        if (isOutage(error)) next = PAUSE;
        else if (onRefusal === undefined) throw error;
        else {
          onRefusal(error);
          next = afterRefusal;
        }
      }
      if (next.kind === 'done') return next.value;
      const hasChanged = internalsOf(client).stateChanges !== stateChanges || client.lifecycle !== lifecycle;
      if (next.kind === 'sleep' && !hasChanged && !this.#isDue && !signal?.aborted) {
        await this.#sleep(next, signal);
      }
    }
  }

  #sleep({ timeoutMs, dueMs }: Sleep, signal: AbortSignal | undefined): Promise<void> {
    const client = this.#client;
    return new Promise((resolve) => {
      const timer = timeoutMs === undefined ? undefined : startOwnTimer(client.clock, timeoutMs, this.wake, dueMs);
      const stops = [client.on('state', this.wake), client.on('lifecycle', this.wake)];
      if (signal !== undefined) stops.push(onAbort(signal, this.wake));
      this.#endSleep = () => {
        this.#endSleep = undefined;
        timer?.cancel();
        for (const stop of stops) stop();
        resolve();
      };
    });
  }

  #closedError(cause?: unknown): ClientClosedError {
    return new ClientClosedError(`the client was closed while waiting at ${this.#path}`, { path: this.#path, cause });
  }
}
