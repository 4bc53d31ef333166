/** The socket of a connection, after the event loop has stopped. Node still sends a write at once if no other one waits. */
import { readSync } from 'node:fs';
import type { Socket } from 'node:net';
import { codeOf } from 'zookeeper-protocol-ts/internal';
import { type Connection, INNERMOST } from '../session/ports.ts';
import { SocketConnection } from '../transport/tcp-transport.ts';

/** A server that floods the socket must not keep one look from ending. */
const READS_MAX = 256;

export class StoppedSocket {
  readonly #socket: Socket;
  readonly #descriptor: number;
  readonly #scratch = Buffer.allocUnsafe(65_536);

  private constructor(socket: Socket, descriptor: number) {
    this.#socket = socket;
    this.#descriptor = descriptor;
  }

  /** Undefined for the connection of a custom transport, for a closed socket, and on Windows. */
  static of(connection: Connection): StoppedSocket | undefined {
    const inner = connection[INNERMOST] ?? connection;
    if (!(inner instanceof SocketConnection)) return undefined;
    // Node has no documented way to the descriptor.
    const descriptor: unknown = Reflect.get(inner.socket, '_handle')?.fd;
    return typeof descriptor === 'number' && descriptor >= 0 ? new StoppedSocket(inner.socket, descriptor) : undefined;
  }

  /** Whether an earlier write waits for the event loop. With TLS, each write does until the next turn. */
  get isClogged(): boolean {
    return this.#socket.writableLength > 0;
  }

  /** Reads what has arrived, and drops it. The bytes may be encrypted. */
  drain(): { readonly hasRead: boolean; readonly hasEnded: boolean } {
    let reads = 0;
    try {
      while (reads < READS_MAX && readSync(this.#descriptor, this.#scratch) > 0) reads++;
      return { hasRead: reads > 0, hasEnded: reads < READS_MAX };
    } catch (error) {
      return { hasRead: reads > 0, hasEnded: codeOf(error) !== 'EAGAIN' };
    }
  }
}
