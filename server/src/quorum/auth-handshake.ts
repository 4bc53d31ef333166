import { FrameReader, MarshallingError } from 'zookeeper-protocol-ts';
import type { Stream, StreamHandler } from '../ports.ts';
import { AUTH_TOKEN_BYTES_MAX } from './auth-packet.ts';

/** The dialler's or the acceptor's part in a handshake. */
export interface HandshakeSide {
  /** Takes one message. @returns false if it needs more bytes @throws MarshallingError */
  read(frames: FrameReader): boolean;
  /** The stream has ended, the time is over, or the bytes are unreadable. The side must admit or refuse the stream. */
  onBroken(reason: string): void;
  /** Replaces `onBroken` if the peer leaves before its first byte. */
  onSilentClose?(): void;
  /** The handshake is over. */
  close(): void;
}

/** Owns a stream between servers until it is admitted or refused. The real handler does not exist before that. */
export class AuthHandshake implements StreamHandler {
  readonly #stream: Stream;
  readonly #frames = new FrameReader();
  /** Undefined once the stream is admitted or refused. */
  #side: HandshakeSide | undefined;
  #next: StreamHandler | undefined;
  #hasSpoken = false;

  constructor(stream: Stream, side: HandshakeSide) {
    this.#stream = stream;
    this.#side = side;
  }

  /** Hands the stream over, with `greeting` and the unread bytes. */
  admit(open: (stream: Stream) => StreamHandler | undefined, greeting: Uint8Array = EMPTY): void {
    this.#end();
    const unread = Buffer.concat([greeting, this.#frames.peek(this.#frames.buffered) ?? EMPTY]);
    this.#next = open(this.#stream);
    if (this.#next === undefined) this.#stream.close();
    else if (unread.length > 0) this.#next.onBytes(unread);
  }

  refuse(): void {
    this.#end();
    this.#stream.close();
  }

  onTimeout(): void {
    this.#side?.onBroken('the exchange did not end within syncLimit ticks');
  }

  onBytes(bytes: Uint8Array): void {
    if (this.#side === undefined) return this.#next?.onBytes(bytes);
    this.#hasSpoken = true;
    this.#frames.push(bytes);
    try {
      while (this.#side?.read(this.#frames));
      if (this.#frames.buffered > UNREAD_BYTES_MAX) this.#side?.onBroken('it sent too much before the exchange ended');
    } catch (error) {
      if (!(error instanceof MarshallingError)) throw error;
      this.#side?.onBroken(error.message);
    }
  }

  onDrain(): void {
    this.#next?.onDrain();
  }

  onClose(error: Error | undefined): void {
    if (!this.#hasSpoken) this.#side?.onSilentClose?.();
    this.#side?.onBroken('it closed the connection');
    this.#next?.onClose(error);
  }

  #end(): void {
    this.#side?.close();
    this.#side = undefined;
  }
}

const EMPTY = new Uint8Array(0);
const UNREAD_BYTES_MAX = 16 * AUTH_TOKEN_BYTES_MAX;
