/**
 * A session that the client has given up, and that the servers may still keep with its ephemeral znodes. The next
 * session closes it first, on a connection of its own: a handshake with its id and password, then closeSession.
 */
import {
  connectResponse,
  ErrorCode,
  type JuteReader,
  NO_SESSION,
  replyHeader,
  SpecialXid,
  ZERO_ZXID,
} from 'zookeeper-protocol-ts';
import type { Connection } from './ports.ts';
import { toCloseRequest } from './request/own-requests.ts';
import type { RequestWriter } from './request/request-writer.ts';
import type { SessionKey } from './session-options.ts';

/** `readOnly`: this server has no quorum, and can't close a session. */
export type ClosingProgress = 'joined' | 'waiting' | 'closed' | 'readOnly';

/** The exchange on one connection. */
export class FormerSessionClosing {
  readonly #connection: Connection;
  readonly #writer: RequestWriter;
  #hasAskedToClose = false;

  /** Sends the handshake. */
  constructor(
    connection: Connection,
    writer: RequestWriter,
    { id, password, timeoutMs, readOnly }: SessionKey & { readonly timeoutMs: number; readonly readOnly: boolean },
  ) {
    this.#connection = connection;
    this.#writer = writer;
    // Nothing is read in this session, so a server that is behind will do.
    writer.writeConnect({ protocolVersion: 0, lastZxidSeen: ZERO_ZXID, timeoutMs, sessionId: id, password, readOnly });
    connection.write(writer.take());
  }

  /** @throws if the attempt has failed */
  onFrame(frame: JuteReader): ClosingProgress {
    if (this.#hasAskedToClose) {
      const { xid, err } = replyHeader.read(frame);
      if (err === ErrorCode.SESSION_MOVED) throw new Error('the former session has moved to another server');
      return xid === SpecialXid.notification ? 'waiting' : 'closed';
    }
    const { readOnly, timeoutMs, sessionId } = connectResponse.read(frame);
    if (readOnly) return 'readOnly';
    if (timeoutMs <= 0 || sessionId === NO_SESSION) return 'closed';
    return 'joined';
  }

  /** The step after `joined`. */
  askToClose(): void {
    this.#hasAskedToClose = true;
    this.#writer.writeRequest(toCloseRequest(() => undefined));
    this.#connection.write(this.#writer.take());
  }
}
