/**
 * What the client publishes through `node:diagnostics_channel`, for metrics and tracing (Curator's `TracerDriver`).
 * Nothing is built or measured for a channel that nobody subscribes to. Subscribers run synchronously, in the middle of
 * state changes, and must not call the client.
 *
 *     tracing:zookeeper:request:{start,end,asyncStart,asyncEnd,error}    each request, as a `tracingChannel`
 *     zookeeper:session             each change of a session (ZooKeeper's KeeperState)
 *     zookeeper:connection-state    each change of a client's connection state
 *     zookeeper:client              a client was started or closed, or its connection state changed
 *     zookeeper:retry               each failed attempt in the retry loop
 */
import { tracingChannel } from 'node:diagnostics_channel';
import type { KeeperStateName, SessionId } from 'zookeeper-protocol-ts';
import { withJson } from 'zookeeper-protocol-ts/internal';
import type { ConnectionState } from '../session/connection-state.ts';
import type { Clock } from '../session/ports.ts';
import type { RequestTrace } from '../session/request/session-request.ts';
import { publisher } from '../telemetry/publisher.ts';

/**
 * The message of `tracing:zookeeper:request:*`: the same object for all events of one request. Each attempt of a call
 * is a request of its own. Pings, credentials, the restoring of watches and the closing of a session are not traced.
 */
export interface RequestMessage extends RequestTrace {
  /** The operation's name on the wire: `getData`, `create2`, `multi`. */
  readonly operation: string;
  /** With the namespace, without the chroot. */
  readonly path: string | undefined;
  /** From the call until it was settled, ms. Undefined before that. */
  latencyMs: number | undefined;
  /** The result, set once the call has resolved. */
  result?: unknown;
  /** The error, set once the call has rejected. */
  error?: unknown;
}

/** The message of `zookeeper:session`. */
export interface SessionMessage {
  readonly state: KeeperStateName | undefined;
  readonly sessionId: SessionId;
  /** `host:port`, while connected. */
  readonly server: string | undefined;
  readonly connectString: string;
}

/** The message of `zookeeper:connection-state`. */
export interface ConnectionStateMessage {
  readonly state: ConnectionState;
  readonly previous: ConnectionState | undefined;
  /** 0 without a session. */
  readonly sessionId: SessionId;
}

/** The message of `zookeeper:client`. */
export interface ClientMessage {
  /** The same in all messages of one client. */
  readonly client: symbol;
  readonly status: 'connected' | 'disconnected' | 'closed';
}

/** The message of `zookeeper:retry`. */
export interface RetryMessage {
  /** The number of the attempt, starting at 1. */
  readonly attempt: number;
  readonly elapsedMs: number;
  /** The delay before the next attempt. Undefined if there is none. */
  readonly delayMs: number | undefined;
  readonly error: unknown;
}

const requests = tracingChannel<RequestMessage>('zookeeper:request');

/** Whether any request channel has a subscriber. */
export const isTracingRequests = (): boolean => requests.hasSubscribers;

/** Runs a request and publishes its tracing events. `run` gets the message, for the session to fill in. */
export function traceRequest<T>(
  { operation, path, clock }: { operation: string; path: string | undefined; clock: Clock },
  run: (trace: RequestTrace) => Promise<T>,
): Promise<T> {
  const calledAt = clock.now();
  const message: RequestMessage = withJson({
    operation,
    path,
    server: undefined,
    sessionId: undefined,
    xid: undefined,
    requestBytes: undefined,
    zxid: undefined,
    responseBytes: undefined,
    errorCode: undefined,
    latencyMs: undefined,
  });
  const timed = () =>
    run(message).finally(() => {
      message.latencyMs = clock.now() - calledAt;
    });
  return requests.tracePromise(timed, message);
}

export const publishSession = publisher<SessionMessage>('zookeeper:session');
export const publishConnectionState = publisher<ConnectionStateMessage>('zookeeper:connection-state');
export const publishClient = publisher<ClientMessage>('zookeeper:client');
export const publishRetry = publisher<RetryMessage>('zookeeper:retry');
