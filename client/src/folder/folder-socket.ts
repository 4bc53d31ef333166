import { Socket } from 'node:net';
import { codeOf } from 'zookeeper-protocol-ts/internal';

type Written = (error?: Error | null) => void;

/** What Linux, macOS and Windows say when the other end is closed. */
const GONE: ReadonlySet<unknown> = new Set(['EPIPE', 'ECONNRESET', 'ENOTCONN', 'EOF']);

const open = new Set<Socket>();

/**
 * The last replies of a host may still be unread when a write finds it gone. Node would drop them with the socket, and
 * the client would repeat writes that were applied. So only the reading side reports the end, after the last byte.
 */
export class FolderSocket extends Socket {
  constructor() {
    super();
    open.add(this);
    this.once('close', () => open.delete(this));
  }

  /** Only for the last moment of the process. */
  static destroyAll(): void {
    for (const socket of open) socket.destroy();
  }

  override _write(bytes: unknown, encoding: BufferEncoding, done: Written): void {
    super._write(bytes, encoding, unlessGone(done));
  }

  override _writev(chunks: { chunk: unknown; encoding: BufferEncoding }[], done: Written): void {
    super._writev?.(chunks, unlessGone(done));
  }
}

function unlessGone(done: Written): Written {
  return (error) => done(GONE.has(codeOf(error)) ? null : error);
}
