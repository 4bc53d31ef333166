/** What a session is made of, and whom it tells. */
import type {
  KeeperState,
  SaslClientMechanism,
  SessionId,
  SetWatches2Request,
  WatcherEvent,
  Zxid,
} from 'zookeeper-protocol-ts';
import type { HostAddress, Ports } from './transport.ts';

/** The machine's owner. */
export interface SessionHandler {
  /** Connection and session changes, each once: Disconnected comes once an outage, and after a first attempt that failed. */
  onState(state: KeeperState): void;
  /** Every connection, and every attempt to make one, that has failed. */
  onConnectionFailure(address: HostAddress, error: Error): void;
  onEvent(event: WatcherEvent): void;
  /** Asked on every new connection: sent before any waiting request. */
  watchesToRestore(relativeZxid: Zxid): readonly SetWatches2Request[];
  /** What that server has answered to the persistent ones among them; undefined if the connection ended before. */
  onPersistentWatchesAnswered(server: string | undefined, code: number | undefined, watches: SetWatches2Request): void;
}

/** What a client needs to use a session. */
export interface SessionKey {
  readonly id: SessionId;
  readonly password: Uint8Array;
}

export interface SessionOptions {
  /** Tried in turn, in an order shuffled once. At least one. */
  readonly hosts: readonly HostAddress[];
  /** What the user named, where `hosts` come from the ensemble: see `HostList`. */
  readonly namedHosts?: readonly HostAddress[] | undefined;
  /** What to ask for, ms. */
  readonly timeoutMs: number;
  /** How long until the first connection should be there, ms: the hosts share the time. `timeoutMs` by default. */
  readonly connectionTimeoutMs?: number | undefined;
  /** A session to go on with. */
  readonly session?: SessionKey | undefined;
  /** A session to close on the servers before this one is opened. */
  readonly former?: SessionKey | undefined;
  /** The largest request sent, bytes. */
  readonly frameBytesMax?: number | undefined;
  /** The largest reply accepted, bytes. By default `frameBytesMax`, and what a reply has around the data of a znode. */
  readonly replyBytesMax?: number | undefined;
  /** A server without a quorum will do, until one with a quorum is found. False by default. */
  readonly canBeReadOnly?: boolean | undefined;
  readonly ports: Ports;
  /** Authenticates each connection before it is used. */
  readonly sasl?: SaslClientMechanism | undefined;
  readonly handler: SessionHandler;
}
