/**
 * Shields listeners from a flapping connection (Curator's `CircuitBreakingConnectionStateListener`). After a
 * disconnect, a connected state is delivered only if it lasts until the end of a pause.
 *
 * Invariant: SUSPENDED and LOST are never delayed. They are delivered again after every connection, even an unreported
 * one, because the program may have acquired a lock during it. (Curator delivers only the first LOST.) All listeners of
 * a client share one breaker (CURATOR-533).
 */

import { ConnectionLossError } from '../errors/errors.ts';
import { type ConnectionState, isConnectedState } from '../session/connection-state.ts';
import type { Clock, Timer } from '../session/ports.ts';
import type { RetryPolicy } from './retry-policy.ts';

export interface CircuitBreakerOptions {
  /** Sets the length and number of the pauses. After the last pause, every state is delivered again. */
  readonly policy: RetryPolicy;
  readonly clock: Clock;
  /** 0 ≤ x < 1. */
  readonly random: () => number;
  /** Receives what the policy throws. There is no pause then. */
  readonly report?: ((error: unknown) => void) | undefined;
  /** Notifies the listeners. */
  readonly deliver: (state: ConnectionState) => void;
}

/** The state of an open breaker, which delays connected states. */
interface Open {
  readonly since: number;
  pauses: number;
  timer: Timer;
  /** The latest connected state that has not been delivered. */
  held: ConnectionState | undefined;
}

export class CircuitBreaker {
  readonly #options: CircuitBreakerOptions;
  #open: Open | undefined;
  #told: ConnectionState | undefined;

  constructor(options: CircuitBreakerOptions) {
    this.#options = options;
  }

  /** The client's state has changed. */
  step(state: ConnectionState): void {
    const open = this.#open;
    if (open !== undefined && isConnectedState(state)) {
      open.held = state;
      return;
    }
    const wasConnected = open?.held !== undefined;
    if (open !== undefined) open.held = undefined;
    else if (!isConnectedState(state)) this.#pause({ since: this.#options.clock.now(), pauses: 0 });
    if (open === undefined || wasConnected || state !== this.#told) this.#tell(state);
  }

  /** No timer is left behind. */
  close(): void {
    this.#open?.timer.cancel();
    this.#open = undefined;
  }

  /** Begins the next pause, if the policy grants one; otherwise nothing is held back any more. */
  #pause({ since, pauses }: { readonly since: number; readonly pauses: number }): void {
    const { policy, clock, random, report } = this.#options;
    const error = new ConnectionLossError('the connection is lost');
    let delayMs: number | undefined;
    try {
      delayMs = policy.nextDelayMs({ retryCount: pauses, elapsedMs: clock.now() - since, error, random });
    } catch (mistake) {
      // The listeners must still learn that the connection is lost.
      report?.(mistake);
    }
    this.#open =
      delayMs === undefined
        ? undefined
        : { since, pauses: pauses + 1, timer: clock.after(delayMs, () => this.#onPauseOver()), held: undefined };
  }

  #onPauseOver(): void {
    const open = this.#open;
    if (open === undefined) return;
    if (open.held === undefined) return this.#pause(open);
    this.#open = undefined;
    this.#tell(open.held);
  }

  #tell(state: ConnectionState): void {
    this.#told = state;
    this.#options.deliver(state);
  }
}
