/**
 * Runs work that is valid only within one session (Curator's `SessionFailRetryLoop`). Its ephemerals, watches and locks
 * end with the session, so the work must not continue in the next one.
 *
 * Invariants: a scope sends requests only in its own session, and at most one run of the work is active.
 */

import { KeeperState, type SessionId, toHex } from 'zookeeper-protocol-ts';
import { shareClasses } from 'zookeeper-protocol-ts/internal';
import { checkOptions } from '../checks/option-checks.ts';
import { rejectAtCallSite } from '../errors/call-site.ts';
import { ClientClosedError, closedMeanwhile, hasCode, InvalidArgumentError, ZooKeeperError } from '../errors/errors.ts';
import { callListener, listenerOf } from '../events/event-source.ts';
import { type AbortSignalWith, onAbort } from '../events/on-abort.ts';
import { type OperationOptions, operationOptionNames } from '../operations/operation-options.ts';
import { publishCaught } from '../telemetry/story-channels.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';
import type { Attempt, FrameworkConnection, FrameworkEvents } from './framework-connection.ts';
import type { CallTerms } from './retried-call.ts';

/**
 * The session in which the work started has ended. Its writes may have been applied. Its ephemerals are gone, or will
 * be.
 */
export class SessionFailedError extends ZooKeeperError {
  override readonly name = 'SessionFailedError';
  override readonly code = 'SESSION_FAILED';
}

shareClasses({ SessionFailedError });

/** The argument of the function passed to `withSession`. */
export interface SessionScope<Client> {
  /**
   * The client, bound to the session: once that is over, every operation rejects with {@link SessionFailedError}, and
   * its recipes end.
   */
  readonly client: Client;
  readonly sessionId: SessionId;
  /**
   * Aborted when the session is over, with a {@link SessionFailedError}, or with `ClientClosedError` when the client is
   * closed.
   */
  readonly signal: AbortSignalWith<SessionFailedError | ClientClosedError>;
  /** The number of this run, starting at 1. */
  readonly attemptNumber: number;
}

export interface WithSessionOptions {
  /**
   * When the session is over: begin again in the next one, or reject with {@link SessionFailedError}. `RETRY` by
   * default.
   */
  readonly mode?: 'RETRY' | 'FAIL' | undefined;
  /** Aborting ends the wait for a session. Running work must check the signal itself. */
  readonly signal?: AbortSignal | undefined;
  /** Limits each wait for a session, but not the work. The client's `operationTimeoutMs` by default. */
  readonly timeoutMs?: number | undefined;
}

const OPTIONS = operationOptionNames<keyof WithSessionOptions>({ mode: true });

/** One session, for as long as the work runs. */
export class BoundSession {
  readonly id: SessionId;
  readonly zookeeper: ZooKeeper;
  readonly #over = new AbortController();
  readonly #stopListening: () => void;

  /** @param onOver ends the calls that are bound to it */
  constructor(zookeeper: ZooKeeper, onOver: () => void) {
    this.#over.signal.addEventListener('abort', onOver);
    this.zookeeper = zookeeper;
    this.id = zookeeper.sessionId;
    this.#stopListening = zookeeper.on('session', (state) => this.#onState(state));
  }

  get signal(): AbortSignal {
    return this.#over.signal;
  }

  /** A retried call in this session alone. Rejects as soon as the session is over. */
  retry<T>(
    connection: FrameworkConnection,
    attempt: Attempt<T>,
    signal: AbortSignal | undefined,
    dataBytes = 0,
  ): Promise<T> {
    const terms = { session: this, lasting: 'no' } as const;
    return connection.calls.run((zk, caller) => attempt(zk, caller.attemptNumber), { signal }, terms, dataBytes);
  }

  /** Runs a wait that ends when the caller's signal aborts or the session ends. */
  async during<T>(wait: (signal: AbortSignal) => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    const signals = signal === undefined ? [this.signal] : [signal, this.signal];
    for (const each of signals) each.throwIfAborted();
    const either = new AbortController();
    const stops = signals.map((each) => onAbort(each, () => either.abort(each.reason)));
    try {
      return await wait(either.signal);
    } finally {
      for (const stop of stops) stop();
    }
  }

  /**
   * A listener of the bound client. It ends with the session; the last `lifecycle` event, STOPPED, ends the client's
   * recipes.
   */
  on<Name extends keyof FrameworkEvents>(
    connection: FrameworkConnection,
    event: Name,
    listener: (...args: FrameworkEvents[Name]) => void,
  ): () => void {
    const stopListening = connection.on(event, listener);
    const stopWaiting = onAbort(this.signal, () => {
      stopListening();
      if (event !== 'lifecycle' || connection.lifecycle === 'STOPPED') return;
      // The name of the event has been checked, which the compiler doesn't carry over to the listener.
      const onLifecycle = listener as (...args: readonly unknown[]) => void;
      callListener({ report: (error) => connection.reportError(error, listenerOf(event)) }, onLifecycle, 'STOPPED');
    });
    return () => {
      stopListening();
      stopWaiting();
    };
  }

  /** @throws the reason why the session is over, if it is */
  assertAlive(zookeeper: ZooKeeper): void {
    this.#endUnlessIn(zookeeper);
    this.signal.throwIfAborted();
  }

  leave(): void {
    this.#stopListening();
  }

  #onState(state: KeeperState): void {
    if (state === KeeperState.Closed) this.#over.abort(closedMeanwhile());
    else if (state === KeeperState.Expired || state === KeeperState.AuthFailed) this.#end();
    // A session of a read-only server is replaced by one of the ensemble.
    else this.#endUnlessIn(this.zookeeper);
  }

  /** The session may have ended before its event is delivered. */
  #endUnlessIn(zookeeper: ZooKeeper): void {
    if (zookeeper !== this.zookeeper || zookeeper.sessionId !== this.id) this.#end();
  }

  #end(): void {
    this.#over.abort(new SessionFailedError(`the session ${toHex(this.id)} is over`));
  }
}

/**
 * Runs `work` in one session, and again in the next one if it was over before the work was.
 * @param toClient makes the view of the client that is bound to the session
 * @param outer the terms of the calling client, which may be bound to a session itself
 */
export async function withSession<Client, T>(
  connection: FrameworkConnection,
  toClient: (session: BoundSession) => Client,
  work: (scope: SessionScope<Client>) => Promise<T>,
  options: WithSessionOptions,
  outer: CallTerms,
): Promise<T> {
  checkOptions('withSession(work, options)', options, OPTIONS);
  const { mode = 'RETRY' } = options;
  if (mode !== 'RETRY' && mode !== 'FAIL')
    throw new InvalidArgumentError('mode', `${String(mode)} is not RETRY or FAIL`);
  for (let attemptNumber = 1; ; attemptNumber++) {
    const session = new BoundSession(await nextSession(connection, outer, options), () => connection.calls.review());
    try {
      const { id: sessionId } = session;
      const result = await work({ client: toClient(session), sessionId, signal: session.signal, attemptNumber });
      session.assertAlive(connection.zookeeper);
      return result;
    } catch (error) {
      publishCaught(error);
      // The end of the session takes precedence over any error that the work throws.
      const reason: unknown = session.signal.aborted ? session.signal.reason : error;
      if (mode === 'FAIL' || !hasCode(reason, 'SESSION_FAILED') || !session.signal.aborted) throw reason;
    } finally {
      session.leave();
    }
  }
}

/**
 * A bound client has no next session. It says that it is closed, because callers answer `SessionFailedError` with
 * another try.
 */
function nextSession(connection: FrameworkConnection, outer: CallTerms, options: OperationOptions): Promise<ZooKeeper> {
  return connection.calls
    .run(async (zk) => zk, options, outer)
    .catch((cause: unknown) => {
      if (outer.session === undefined || !hasCode(cause, 'SESSION_FAILED')) return rejectAtCallSite(cause);
      throw new ClientClosedError('the client has ended with its session', { cause });
    });
}
