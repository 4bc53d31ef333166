import type * as net from 'node:net';
import { holdProcess, letGo } from 'zookeeper-protocol-ts/internal';
import type { Address, Stream, StreamHandler, TlsReport } from '../ports.ts';
import { countBuffered } from './spent-buffers.ts';
import { clearTimeout, nextTick, setTimeout } from './time/real-timers.ts';

/** How long a closed stream may stall, and how long it waits for the client after all bytes are sent. */
const LINGER_MS = 2000;
/** The total time that a closed stream may take to send. Its buffers no longer count toward any memory limit. */
const LINGER_MAX_MS = 10_000;

/** A socket points to its stream, so that all sockets can share their listeners. */
const STREAM = Symbol('stream');
type AttachedSocket = net.Socket & { readonly [STREAM]: TcpStream };

/** The {@link Stream} over a plain or TLS socket. It sends all writes of one turn in one system call. */
export class TcpStream implements Stream {
  /** The streams with unsent bytes, in the order of their first write. One tick sends for all. */
  static #written: TcpStream[] = [];

  readonly remote: Address;
  readonly tls: TlsReport | undefined;
  readonly #socket: net.Socket;
  #handler: StreamHandler | undefined;
  /** This side closed the stream. Writes are ignored, and the handler receives only `onClose`. */
  #ended = false;
  #error: Error | undefined;
  /** The writes of this turn. */
  #unsent: Uint8Array[] | undefined;
  #unsentBytes = 0;

  constructor(socket: net.Socket, remote: Address, tls: TlsReport | undefined) {
    this.tls = tls;
    this.#socket = socket;
    this.remote = remote;
  }

  /** Starts reading. Without a handler it destroys the stream, unless `close` is already sending the last bytes. */
  attach(handler: StreamHandler | undefined): void {
    holdProcess(this.#socket);
    if (handler === undefined && !this.#ended) this.destroy();
    this.#handler = handler;
    Object.assign(this.#socket, { [STREAM]: this })
      .on('error', TcpStream.#onError)
      .on('close', TcpStream.#onClose)
      .on('data', TcpStream.#onData);
  }

  static readonly #onError = function (this: AttachedSocket, error: Error): void {
    this[STREAM].#error = error;
  };

  static readonly #onClose = function (this: AttachedSocket): void {
    const stream = this[STREAM];
    letGo(this);
    stream.#handler?.onClose(stream.#error);
  };

  static readonly #onData = function (this: AttachedSocket, bytes: Buffer): void {
    const stream = this[STREAM];
    countBuffered(bytes.length);
    if (!stream.#ended) stream.#handler?.onBytes(bytes);
  };

  get queuedBytes(): number {
    return this.#unsentBytes + this.#socket.writableLength;
  }

  write(bytes: Uint8Array): void {
    if (this.#ended) return;
    countBuffered(bytes.length);
    this.#unsentBytes += bytes.length;
    if (this.#unsent !== undefined) return void this.#unsent.push(bytes);
    this.#unsent = [bytes];
    if (TcpStream.#written.push(this) === 1) nextTick(TcpStream.#sendAll);
  }

  static #sendAll(): void {
    const written = TcpStream.#written;
    TcpStream.#written = [];
    for (const stream of written) stream.#send();
  }

  #send(): void {
    const socket = this.#socket;
    const unsent = this.#unsent ?? [];
    this.#unsent = undefined;
    this.#unsentBytes = 0;
    if (socket.destroyed) return;
    // Node's `drain` fires only after the queue has exceeded Node's own high-water mark.
    const onWritten = (): void => {
      if (!this.#ended && this.queuedBytes === 0) this.#handler?.onDrain();
    };
    if (unsent.length > 1) socket.cork();
    for (const bytes of unsent) socket.write(bytes, onWritten);
    socket.uncork();
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  outlastPeer(): void {
    this.#socket.allowHalfOpen = true;
  }

  /**
   * Half-closes the socket and waits, for a limited time, until the peer closes. A full close with unread input would
   * reset the connection, and the client could lose the last reply.
   */
  close(): void {
    if (this.#ended) return;
    this.#ended = true;
    const socket = this.#socket;
    socket.resume();
    socket.setTimeout(LINGER_MS, () => socket.destroy());
    let cut = setTimeout(() => socket.destroy(), LINGER_MAX_MS);
    socket.once('close', () => clearTimeout(cut));
    const onEnded = (): void => {
      clearTimeout(cut);
      if (!socket.destroyed) cut = setTimeout(() => socket.destroy(), LINGER_MS);
    };
    // This turn's writes reach the socket in an earlier tick.
    nextTick(() => socket.end(onEnded));
  }

  destroy(): void {
    this.#ended = true;
    this.#socket.destroy();
  }
}
