/**
 * Reads a client's traffic, to know from outside when a server last answered it. It changes no byte, and sets no timer.
 * Times are those of the client's clock.
 */
import type { Clock, Connection, ConnectionHandler, HostAddress, Transport } from 'zookeeper-client-ts';
import { OpCode, SpecialXid } from 'zookeeper-protocol-ts';

const LENGTH_BYTES = 4;

export class AnswerTap implements Transport {
  /** When the latest request or ping that has an answer was sent. */
  answeredAt = Number.NEGATIVE_INFINITY;
  /** The same, but handshakes and restored watches count too. They renew a lease, and say nothing about its promise. */
  contactAt = Number.NEGATIVE_INFINITY;
  /** As granted by the latest handshake. */
  sessionTimeoutMs = 0;
  /** How many connections the client has asked for. */
  dialled = 0;
  readonly #clock: Clock;
  readonly #transport: Transport;
  /** The number of the connection that carries a session. */
  #serving: number | undefined;
  /** The number of the latest connection on which the client has asked to close a session. */
  #closing: number | undefined;

  constructor(clock: Clock, transport: Transport) {
    this.#clock = clock;
    this.#transport = transport;
  }

  /** Whether a server has accepted the session on a connection whose end the client has not seen. */
  get isConnected(): boolean {
    return this.#serving !== undefined;
  }

  /** Whether the client has no connection for its calls: it awaits a handshake, or first closes its former session. */
  get isConnecting(): boolean {
    return !this.isConnected || this.#closing === this.#serving;
  }

  connect(address: HostAddress, handler: ConnectionHandler): Connection {
    // A second connection is a probe for a feature, with a session of its own.
    if (this.isConnected) return this.#transport.connect(address, handler);
    const number = ++this.dialled;
    const [requests, replies] = [new Frames(), new Frames()];
    /** Oldest first. The handshake has no xid. */
    const unanswered: { readonly xid: number | undefined; readonly sentAt: number }[] = [];
    let isOver = false;
    const end = () => {
      isOver = true;
      if (this.#serving === number) this.#serving = undefined;
    };
    const onReply = (frame: Buffer, isFirst: boolean) => {
      const xid = isFirst ? undefined : frame.readInt32BE(0);
      const index = unanswered.findIndex((request) => request.xid === xid);
      const [request] = index < 0 ? [] : unanswered.splice(index, 1);
      if (request === undefined) return;
      if (xid === undefined) this.#onHandshake(frame, request.sentAt, isOver ? undefined : number);
      else this.#onAnswer(xid, request.sentAt);
    };
    const connection = this.#transport.connect(address, {
      onOpen: () => handler.onOpen(),
      // The client first: what it aborts now, it aborts for what it knew before.
      onBytes: (bytes) => {
        handler.onBytes(bytes);
        replies.add(bytes, onReply);
      },
      onClose: (error) => {
        end();
        handler.onClose(error);
      },
    });
    return {
      ...connection,
      write: (bytes) => {
        const sentAt = this.#clock.now();
        requests.add(bytes, (frame, isFirst) => {
          unanswered.push({ xid: isFirst ? undefined : frame.readInt32BE(0), sentAt });
          if (!isFirst && frame.readInt32BE(4) === OpCode.closeSession) this.#closing = number;
        });
        connection.write(bytes);
      },
      close: () => {
        end();
        connection.close();
      },
    };
  }

  #onHandshake(frame: Buffer, sentAt: number, connection: number | undefined): void {
    // It follows the protocol's version. A server refuses a session with a timeout of 0.
    const timeoutMs = frame.readInt32BE(4);
    if (timeoutMs <= 0) return;
    this.sessionTimeoutMs = timeoutMs;
    this.contactAt = Math.max(this.contactAt, sentAt);
    this.#serving = connection ?? this.#serving;
  }

  #onAnswer(xid: number, sentAt: number): void {
    this.contactAt = Math.max(this.contactAt, sentAt);
    if (xid >= 0 || xid === SpecialXid.ping) this.answeredAt = Math.max(this.answeredAt, sentAt);
  }
}

/** Finds the frames in one direction of a connection. */
class Frames {
  #rest: Buffer = Buffer.alloc(0);
  #count = 0;

  add(bytes: Uint8Array, onFrame: (frame: Buffer, isFirst: boolean) => void): void {
    this.#rest = Buffer.concat([this.#rest, bytes]);
    while (this.#rest.length >= LENGTH_BYTES) {
      const end = LENGTH_BYTES + this.#rest.readInt32BE(0);
      if (this.#rest.length < end) return;
      onFrame(this.#rest.subarray(LENGTH_BYTES, end), this.#count++ === 0);
      this.#rest = this.#rest.subarray(end);
    }
  }
}
