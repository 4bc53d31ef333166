/** The options and callbacks of a session. */
import type { KeeperState, SessionId, SetWatches2Request, WatcherEvent, Zxid } from 'zookeeper-protocol-ts';
import type { SaslClientMechanism } from 'zookeeper-protocol-ts/internal';
import type { Login } from './connection-login.ts';
import type { ServerFeatures } from './features/server-features.ts';
import type { LeaseTerms } from './lease.ts';
import type { Connection, HostAddress, Ports, Transport } from './ports.ts';
import type { ReconnectBackoff } from './timing/reconnect-and-ping-timing.ts';

/** Callbacks to the owner of the session. */
export interface SessionHandler {
  /** Whether received replies still wait for their delivery. */
  hasBacklog?(): boolean;
  /** Whether so many wait that reading should pause. */
  isOverloaded?(): boolean;
  /** Called before the replies and events in these bytes are reported. */
  onReceived?(byteCount: number): void;
  /**
   * Reports each change of connection or session once. Disconnected comes once per outage, and after a failed first
   * attempt.
   */
  onState(state: KeeperState): void;
  /** Every connection, and every attempt to make one, that has failed. */
  onConnectionFailure(address: HostAddress, error: Error): void;
  /** A server has lost its data, or makes no promise. So the grace or the proof may end before its time. */
  onGraceCancelled?(): void;
  /** A connection has become ready, after it was reported. See `Session.isReady`. */
  onReady?(): void;
  /** @param value see `eventValues` */
  onEvent(event: WatcherEvent, value?: Buffer): void;
  /** Called on every new connection. The watches are sent before any queued request. */
  watchesToRestore(relativeZxid: Zxid): readonly SetWatches2Request[];
  /** Reports the server's reply to restored persistent watches. */
  onPersistentWatchesAnswered(code: number, watches: SetWatches2Request): void;
}

/** What a client needs to use a session. */
export interface SessionKey {
  readonly id: SessionId;
  readonly password: Uint8Array;
}

/** The two ways to close a session when its process exits. See `shutdown/goodbye.ts`. */
export interface Leaver {
  /** Absent without a connection to a server that can close the session. */
  readonly connection: Connection | undefined;
  /** With TLS, and without the functions that renew the login. */
  readonly transport: Transport;
  /** The mechanism of the latest login. */
  readonly sasl: SaslClientMechanism | undefined;
  /** Whether others may wait for the session's end. */
  readonly isAwaited: boolean;
  /** Writes the request to the connection now. Requests that have not been sent stay behind. */
  sendClose(): void;
  /** Resumes the session with other ports, and closes it. `avoidsServer`: not on the present server, if there are more. */
  closeAnew(
    way: { readonly ports: Ports; readonly sasl: SaslClientMechanism | undefined; readonly avoidsServer: boolean },
    onClosed: () => void,
  ): void;
}

/** For a session that nobody watches. */
export const DEAF: SessionHandler = {
  onState: () => undefined,
  onConnectionFailure: () => undefined,
  onEvent: () => undefined,
  watchesToRestore: () => [],
  onPersistentWatchesAnswered: () => undefined,
};

export interface SessionOptions {
  /** Tried in turn, in an order shuffled once. At least one. */
  readonly hosts: readonly HostAddress[];
  /** The hosts that the user named, if `hosts` come from the ensemble. See `HostList`. */
  readonly namedHosts?: readonly HostAddress[] | undefined;
  /** The requested session timeout, ms. */
  readonly timeoutMs: number;
  /** The time allowed for the first connection, ms, divided among the hosts. `timeoutMs` by default. */
  readonly connectionTimeoutMs?: number | undefined;
  /** An existing session to resume. */
  readonly session?: SessionKey | undefined;
  /** A session to close on the servers before this one is opened. */
  readonly former?: SessionKey | undefined;
  /** That of the session before this one. */
  readonly backoff?: ReconnectBackoff | undefined;
  /** The largest request sent, bytes. */
  readonly frameBytesMax?: number | undefined;
  /**
   * The largest reply accepted, bytes. By default `frameBytesMax` plus the header, length and stat of a getData reply.
   */
  readonly replyBytesMax?: number | undefined;
  /** A server without a quorum will do, until one with a quorum is found. False by default. */
  readonly canBeReadOnly?: boolean | undefined;
  /** By default, the session has no grace and proves nothing. A proof needs `features`. */
  readonly leaseTerms?: LeaseTerms | undefined;
  readonly ports: Ports;
  /** Authenticates each connection before it is used. */
  readonly login?: Readonly<Login> | undefined;
  /** Without it, every request is sent. */
  readonly features?: ServerFeatures | undefined;
  readonly handler: SessionHandler;
}
