/** The login on one connection: SASL, then the renewed identities. It follows the handshake, and precedes every request. */
import {
  ErrorCode,
  errorCodeName,
  type JuteReader,
  OpCode,
  operations,
  replyHeader,
  SpecialXid,
  type Xid,
} from 'zookeeper-protocol-ts';
import { type SaslClientMechanism, SaslLogin } from 'zookeeper-protocol-ts/internal';
import { AuthFailedError } from '../errors/errors.ts';
import { hostName } from './connect-string.ts';
import type { Connection, HostAddress } from './ports.ts';
import type { RequestWriter } from './request/request-writer.ts';
import type { Credential } from './request/session-request.ts';

export type Identity = Pick<Credential, 'scheme' | 'auth'>;

/** What the next connection presents. */
export interface Login {
  sasl: SaslClientMechanism | undefined;
  identities: readonly Identity[];
  /** Whether a program's function supplies some of it, so that the next attempt may have other secrets. */
  isRenewed: boolean;
}

export class ConnectionLogin {
  readonly #sasl: SaslLogin | undefined;
  /** Those that the server has not accepted yet. */
  readonly #identities: Identity[];
  readonly #server: string;
  readonly #connection: Connection;
  readonly #writer: RequestWriter;
  readonly #onEnd: (failure?: AuthFailedError) => void;
  /** The xid of the token or identity that has no reply yet. */
  #dueXid: Xid | undefined;

  constructor(
    { sasl, identities }: Readonly<Login>,
    { address, connection }: { readonly address: HostAddress; readonly connection: Connection },
    writer: RequestWriter,
    onEnd: (failure?: AuthFailedError) => void,
  ) {
    this.#identities = [...identities];
    this.#server = hostName(address);
    this.#connection = connection;
    this.#writer = writer;
    this.#onEnd = onEnd;
    const send = (token: Uint8Array): void => {
      const xid = writer.writeRequest({
        opCode: OpCode.sasl,
        path: undefined,
        write: (body) => operations.sasl.request.write(body, { token }),
      });
      if (typeof xid === 'number') this.#send(xid);
      else this.#onSaslEnd(xid);
    };
    this.#sasl = sasl && new SaslLogin(sasl, address.host, { send, onEnd: (error) => this.#onSaslEnd(error) });
  }

  start(): void {
    if (this.#sasl === undefined) this.#presentNext();
    else this.#sasl.start();
  }

  /** @throws if the frame is no verdict on the credentials: another connection may succeed */
  onFrame(frame: JuteReader): void {
    const { xid, err } = replyHeader.read(frame);
    if (xid !== this.#dueXid) throw new Error(`the server answered xid ${xid} during the login`);
    this.#dueXid = undefined;
    if (xid === SpecialXid.auth) {
      const { scheme } = this.#identities.shift() as Identity;
      if (err === ErrorCode.OK) return this.#presentNext();
      return this.#onEnd(new AuthFailedError(`${this.#server} did not accept the credentials of the scheme ${scheme}`));
    }
    if (err === ErrorCode.OK) return this.#sasl?.onToken(operations.sasl.response.read(frame).token);
    if (err !== ErrorCode.AUTH_FAILED && err !== ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH) {
      throw new Error(`the server answered a SASL token with ${errorCodeName(err) ?? err}`);
    }
    const refusal = 'the server rejected the credentials (wrong password, unknown user or another mechanism)';
    this.#onSaslEnd(new Error(this.#sasl?.explain(refusal)));
  }

  close(): void {
    this.#sasl?.close();
  }

  #onSaslEnd(cause: Error | undefined): void {
    if (cause === undefined) return this.#presentNext();
    this.#onEnd(new AuthFailedError(`SASL authentication at ${this.#server} failed: ${cause.message}`, { cause }));
  }

  #presentNext(): void {
    const [identity] = this.#identities;
    if (identity === undefined) return this.#onEnd();
    this.#writer.writeCredential(identity);
    this.#send(SpecialXid.auth);
  }

  #send(xid: Xid): void {
    this.#dueXid = xid;
    this.#connection.write(this.#writer.take());
  }
}
