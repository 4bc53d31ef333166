/**
 * Numbers and frames outgoing requests, and buffers them for a single write.
 *
 * Invariant: a request that fails to serialize leaves no bytes in the buffer.
 */
import {
  type Codec,
  type ConnectRequest,
  connectRequest,
  JuteWriter,
  OpCode,
  operations,
  requestHeader,
  SpecialXid,
  toXid,
  type Xid,
} from 'zookeeper-protocol-ts';
import { FrameTooLargeError, MarshallingFailedError, type ZooKeeperError } from '../../errors/errors.ts';
import { type Credential, describe, type SessionRequest } from './session-request.ts';

type Outgoing = Pick<SessionRequest, 'opCode' | 'path' | 'trace' | 'write'>;

export class RequestWriter {
  readonly #writer = new JuteWriter(4096);
  readonly #frameBytesMax: number;
  #xid = 0;

  constructor(frameBytesMax: number) {
    this.#frameBytesMax = frameBytesMax;
  }

  /** How many bytes are waiting. */
  get length(): number {
    return this.#writer.length;
  }

  /** Returns the bytes written since the last call. The caller owns them. */
  take(): Uint8Array {
    return this.#writer.take();
  }

  /** Returns the request's xid, or the error that prevents sending it. */
  writeRequest(request: Outgoing): Xid | ZooKeeperError {
    const mark = this.#writer.length;
    const xid = this.#nextXid();
    const problem = this.#writeBody(request, xid, mark);
    if (problem === undefined) return xid;
    this.#writer.rewind(mark);
    return problem;
  }

  writeConnect(request: ConnectRequest): void {
    this.#writeFrame(connectRequest, request);
  }

  writeCredential({ scheme, auth }: Pick<Credential, 'scheme' | 'auth'>): void {
    const frame = this.#writer.startFrame();
    requestHeader.write(this.#writer, { xid: SpecialXid.auth, type: OpCode.auth });
    operations.auth.request.write(this.#writer, { type: 0, scheme, auth });
    this.#writer.endFrame(frame);
  }

  writePing(): void {
    this.#writeFrame(requestHeader, { xid: SpecialXid.ping, type: OpCode.ping });
  }

  #writeBody(request: Outgoing, xid: Xid, mark: number): ZooKeeperError | undefined {
    const { path, trace } = request;
    try {
      const frame = this.#writer.startFrame();
      requestHeader.write(this.#writer, { xid, type: request.opCode });
      request.write(this.#writer);
      this.#writer.endFrame(frame);
    } catch (cause) {
      // Callers can bypass the types. One invalid request must not fail the others of its tick.
      return new MarshallingFailedError(`the request ${describe(request)} can't be written`, { path, cause });
    }
    const length = this.#writer.length - mark - 4;
    if (length > this.#frameBytesMax) {
      return new FrameTooLargeError(
        `the request ${describe(request)} has ${length} bytes; frameBytesMax is ${this.#frameBytesMax}`,
        { path },
      );
    }
    if (trace !== undefined) trace.requestBytes = length;
    return undefined;
  }

  #writeFrame<T>(codec: Codec<T>, value: T): void {
    const frame = this.#writer.startFrame();
    codec.write(this.#writer, value);
    this.#writer.endFrame(frame);
  }

  #nextXid(): Xid {
    this.#xid = this.#xid === 0x7fff_ffff ? 1 : this.#xid + 1;
    return toXid(this.#xid);
  }
}
