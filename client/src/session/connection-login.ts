/** The SASL exchange on one connection. It follows the handshake, and precedes every other request. */
import {
  ErrorCode,
  errorCodeName,
  type JuteReader,
  OpCode,
  type SaslClientMechanism,
  SaslLogin,
  type Xid,
} from 'zookeeper-protocol-ts';
import { clientOperations as operations, readReplyHeader } from 'zookeeper-protocol-ts/internal';
import type { RequestWriter } from './request-writer.ts';
import type { Connection, HostAddress } from './transport.ts';

export class ConnectionLogin {
  readonly #login: SaslLogin;
  readonly #onEnd: (error?: Error) => void;
  /** The xid of the token that has no reply yet. */
  #dueXid: Xid | undefined;

  constructor(
    mechanism: SaslClientMechanism,
    { address, connection }: { readonly address: HostAddress; readonly connection: Connection },
    writer: RequestWriter,
    onEnd: (error?: Error) => void,
  ) {
    const send = (token: Uint8Array): void => {
      const xid = writer.writeRequest({
        opCode: OpCode.sasl,
        path: undefined,
        write: (body) => operations.sasl.writeRequest(body, { token }),
      });
      if (typeof xid !== 'number') return onEnd(xid);
      this.#dueXid = xid;
      connection.write(writer.take());
    };
    this.#onEnd = onEnd;
    this.#login = new SaslLogin(mechanism, address.host, { send, onEnd });
  }

  start(): void {
    this.#login.start();
  }

  /** @throws if the frame is no verdict on the credentials: another connection may succeed */
  onFrame(frame: JuteReader): void {
    const { xid, err } = readReplyHeader(frame);
    if (xid !== this.#dueXid) throw new Error(`the server answered xid ${xid} during the SASL exchange`);
    this.#dueXid = undefined;
    if (err === ErrorCode.OK) return this.#login.onToken(operations.sasl.readResponse(frame).token);
    if (err !== ErrorCode.AUTH_FAILED && err !== ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH) {
      throw new Error(`the server answered a SASL token with ${errorCodeName(err) ?? err}`);
    }
    this.#onEnd(new Error('the server rejected the credentials (wrong password, unknown user or another mechanism)'));
  }

  close(): void {
    this.#login.close();
  }
}
