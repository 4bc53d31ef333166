/** The requests and credentials that a session sends, and their errors when it ends. */
import {
  type JuteReader,
  type JuteWriter,
  KeeperState,
  type MultiOperation,
  type OpCode,
  opCodeName,
  type SessionId,
  type Xid,
  type Zxid,
} from 'zookeeper-protocol-ts';
import { AuthFailedError, ClientClosedError, SessionExpiredError, type ZooKeeperError } from '../../errors/errors.ts';

/** One request, from the call to its answer. */
export interface SessionRequest {
  readonly opCode: OpCode;
  /** For a multi: an operation in it that some server lacks. */
  readonly needs?: OpCode | undefined;
  /** It is sent to find out whether the server has the operation, so a doubt does not stop it. */
  readonly isProbe?: boolean;
  /** The caller's path, for messages. */
  readonly path: string | undefined;
  /** The size of the data that it holds. Undefined for the session's own requests, which no limit refuses. */
  readonly dataBytes?: number;
  readonly newEphemerals?: NewEphemerals | undefined;
  /** The operations of a multi that is larger in the log than on the wire. */
  readonly growing?: readonly MultiOperation[] | undefined;
  /** Present while somebody traces requests. */
  readonly trace?: RequestTrace | undefined;
  /** For a multi: the most that its reply can have. It is not sent if that is too much, because it would be applied unseen. */
  readonly writeReplyBytes?: number | undefined;
  /** Raises the session's limit for the reply to this request. */
  readonly replyBytesMax?: number | undefined;
  /** The caller has given up on it: it is not sent any more, and its reply is dropped. */
  readonly settled: boolean;
  /** Turns it into an older operation, because the server lacks this one. Returns false if there is none. */
  fallBack?(): boolean;
  /** Writes the body. Called at most once. */
  write(writer: JuteWriter): void;
  /**
   * Receives the reply, in order with the events. `body` is a view of the received bytes, and empty unless `err` is 0.
   * @throws MarshallingError if the body can't be read. The connection is then dropped.
   */
  onReply(err: number, body: JuteReader): void;
  /** Precedes the failure of a request that was sent, and that the server has certainly not applied. */
  onUnread?(): void;
  onFailure(error: ZooKeeperError): void;
}

export interface InFlight {
  readonly xid: Xid;
  readonly request: SessionRequest;
  /** When the request was sent. The server cannot have received it earlier. */
  readonly sentAt: number;
  /** `LeaseProof.reportedAt` at that moment. */
  readonly reportedAt: number;
  /** What it counts for in the limit for sent requests. */
  readonly bytes: number;
}

/** The ephemeral znodes that a request would create. */
export interface NewEphemerals {
  readonly znodes: readonly NewEphemeral[];
  /** What their paths take. */
  readonly bytes: number;
  readonly creator: Creator;
}

export interface NewEphemeral {
  /** As it is sent. */
  readonly path: string;
  readonly isSequential: boolean;
}

/** `shards` stands for the locks of its keys, and `program` for all else. */
export type Creator = 'program' | 'shards';

/** Wire details of one request, for tracing. The session fills them in as the request proceeds. */

export interface RequestTrace {
  /** `host:port` that it was sent to. Undefined, like the next three, as long as it was not sent. */
  server: string | undefined;
  sessionId: SessionId | undefined;
  xid: Xid | undefined;
  /** The size of the request, including its header but not the length prefix. */
  requestBytes: number | undefined;
  /** The zxid of the reply. This field and the next two are undefined until the reply arrives. */
  zxid: Zxid | undefined;
  responseBytes: number | undefined;
  /** `OK`, or the name of the code that the server refused with (`NO_NODE`); the number of an unknown one. */
  errorCode: string | undefined;
}

/** An identity of the connection, sent anew on each one. */
export interface Credential {
  readonly scheme: string;
  readonly auth: Uint8Array;
  /** Called on every connection. */
  onAccepted(): void;
  /** Called when the session is over. */
  onFailure(error: ZooKeeperError): void;
}

/** How a session ends. */
export type EndReason = 'closed' | 'expired' | 'authFailed';

/** The state reported for each kind of end. */
export const END_STATE: Readonly<Record<EndReason, KeeperState>> = {
  closed: KeeperState.Closed,
  expired: KeeperState.Expired,
  authFailed: KeeperState.AuthFailed,
};

/** The error for a request that is pending when the session ends, or is made afterwards. */
export function endError(
  reason: EndReason,
  request: Pick<SessionRequest, 'opCode' | 'path'>,
  authFailure?: AuthFailedError,
): ZooKeeperError {
  const details = { path: request.path };
  switch (reason) {
    case 'closed':
      return new ClientClosedError(`the client is closed: ${describe(request)}`, details);
    case 'expired':
      return new SessionExpiredError(`the session has expired: ${describe(request)}`, details);
    case 'authFailed':
      return new AuthFailedError(
        `${authFailure?.message ?? 'the server did not accept the credentials'}: ${describe(request)}`,
        details,
      );
  }
}

/** Describes a request for an error message. */
export const describe = ({ opCode, path }: Pick<SessionRequest, 'opCode' | 'path'>): string =>
  path === undefined ? opCodeName(opCode) : `${opCodeName(opCode)} ${path}`;
