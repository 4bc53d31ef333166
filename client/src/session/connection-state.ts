/**
 * The five connection states of a client (Curator's `ConnectionState` and `ConnectionStateManager`). This state machine
 * has no clock or socket. It takes an input and returns the states to deliver, in order.
 *
 * Invariants:
 * - A new session is always announced by LOST, then RECONNECTED (CURATOR-367). Code that keeps ephemeral znodes or
 *   watches can rely on seeing LOST.
 * - No state is delivered twice in a row.
 * - The first connection to the whole ensemble is CONNECTED, once in the life of a client; every later one is
 *   RECONNECTED.
 */
import { NO_SESSION, type SessionId } from 'zookeeper-protocol-ts';

/**
 * - `CONNECTED`: the first connection of this client. Delivered once. Start working.
 * - `SUSPENDED`: the connection is gone, the session may live on. It may expire unnoticed, so holders and leaders
 *   must stop when their signals fire. Ephemeral znodes and watches may still be there. It may come before any
 *   CONNECTED, when no server could be reached.
 * - `RECONNECTED`: the connection is back. Without a LOST before it, the session is the same, with all its ephemeral
 *   znodes and watches; carry on. After LOST it is a new session: create the ephemeral znodes and set the watches
 *   again.
 * - `LOST`: the session is over, or the server may have ended it: ephemeral znodes, locks, leaderships and watches are
 *   gone. The client is already trying to open a new session; RECONNECTED follows when it has one.
 * - `READ_ONLY`: connected to a server without a quorum. Reads may be stale, writes are refused.
 */
export type ConnectionState = 'CONNECTED' | 'SUSPENDED' | 'RECONNECTED' | 'LOST' | 'READ_ONLY';

/** In CONNECTED, RECONNECTED and READ_ONLY requests reach a server. */
export const isConnectedState = (state: ConnectionState | undefined): boolean =>
  state === 'CONNECTED' || state === 'RECONNECTED' || state === 'READ_ONLY';

/**
 * When recipes give up what they hold, after the connection is lost:
 * - `lease`, the default: when a third of the session's lease is left, which gives the work time to stop. With ClickHouse
 *   Keeper, and on Apache's servers with `proveLease: false`, it is the same as `standard`.
 * - `standard`: at once, as in Curator.
 * - `session`: on LOST, which leaves the work no time to stop. Where the client proves its lease, it is the same as `lease`.
 */
export type ConnectionStateErrorPolicy = 'standard' | 'lease' | 'session';

/** LOST is an error under every policy. Under `lease`, SUSPENDED counts only when the session's grace has ended. */
export const isErrorState = (policy: ConnectionStateErrorPolicy, state: ConnectionState): boolean =>
  state === 'LOST' || (state === 'SUSPENDED' && policy !== 'session');

/** What can happen to a connection. */
export type ConnectionStateInput =
  /** A server has accepted the session. A read-only server's session is local to it, so its id is not compared. */
  | { readonly kind: 'connected'; readonly sessionId: SessionId; readonly readOnly: boolean }
  | { readonly kind: 'disconnected' }
  /** The session has ended, on the server or locally. */
  | { readonly kind: 'expired' }
  /** The servers have refused the client's credentials: the session is over, and there will be no other soon. */
  | { readonly kind: 'authFailed' }
  /** No server has confirmed the session for its whole timeout: it may be over. */
  | { readonly kind: 'leaseEnded' };

export class ConnectionStateChart {
  #state: ConnectionState | undefined;
  /** The session of the last connection that was not read-only. */
  #sessionId: SessionId = NO_SESSION;
  #connectedBefore = false;

  /** Undefined until the first state change. */
  get state(): ConnectionState | undefined {
    return this.#state;
  }

  /** Applies an input. Returns the states entered, in order: none, one, or LOST and its successor. */
  step(input: ConnectionStateInput): ConnectionState[] {
    switch (input.kind) {
      case 'connected':
        return input.readOnly ? this.#enter('READ_ONLY') : this.#onConnected(input.sessionId);
      case 'disconnected':
        return this.#state === 'LOST' ? [] : this.#enter('SUSPENDED');
      case 'expired':
      case 'authFailed':
      case 'leaseEnded':
        return this.#enter('LOST');
    }
  }

  #onConnected(sessionId: SessionId): ConnectionState[] {
    const isNewSession = this.#sessionId !== NO_SESSION && this.#sessionId !== sessionId;
    this.#sessionId = sessionId;
    const states = isNewSession ? this.#enter('LOST') : [];
    if (this.#connectedBefore) {
      // A repeated report of the same connection changes nothing.
      return this.#state === 'CONNECTED' ? states : [...states, ...this.#enter('RECONNECTED')];
    }
    this.#connectedBefore = true;
    return [...states, ...this.#enter('CONNECTED')];
  }

  #enter(state: ConnectionState): ConnectionState[] {
    if (this.#state === state) return [];
    this.#state = state;
    return [state];
  }
}
