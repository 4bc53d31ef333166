import type { JuteReader, JuteWriter, OpCode, SessionId, Xid } from 'zookeeper-protocol-ts';
import type { Principal } from '../tree/permissions.ts';

/** The sender of a request: a connection with its identities, which include its address. */
export interface Origin extends Principal {
  /** The session's stay when the sender's requests arrived, if it had one. */
  readonly stay?: Stay | undefined;
}

/** The server that a client is connected to: this one, or a learner identified by the number of its link. */
export type Home = 'here' | number;

/** The time that a session spends on one server. A session that comes back gets a new object. */
export interface Stay {
  readonly home: Home;
}

/** A request from a client or from the server itself. */
export interface Request<O extends Origin = Origin> {
  /** Undefined for the server's own requests, such as expiring a session or removing a container. */
  readonly origin: O | undefined;
  readonly sessionId: SessionId;
  readonly xid: Xid;
  /** The operation code as sent. It may be invalid. */
  readonly type: number;
  /** The body, positioned after the header. */
  readonly body: JuteReader;
  /** When it arrived, on the server's clock. */
  readonly arrivedAt: number;
}

/** A request from a client connection. */
export type ClientRequest<O extends Origin> = Request<O> & { readonly origin: O };

/** Submits a request on the server's own behalf. It queues behind earlier requests. */
export type Ask = (type: OpCode, sessionId: SessionId, writeBody?: (writer: JuteWriter) => void) => void;
