/** Lets a client see another version of Apache in the answers to `srvr`, and counts the `sync`s that it sends. */
import type { Connection, ConnectionHandler, HostAddress, Transport } from 'zookeeper-client-ts';
import { OpCode } from 'zookeeper-protocol-ts';

/** One that bears a periodic `sync`, one that doesn't, and a server whose answer names none. */
export const VERSIONS = ['3.8.0', '3.9.3', 'unknown'] as const;

export class ApacheVersion implements Transport {
  version: string;
  syncs = 0;
  /** How often the client has asked for the version. */
  questions = 0;
  readonly #transport: Transport;

  constructor(transport: Transport, version: string) {
    this.#transport = transport;
    this.version = version;
  }

  connect(address: HostAddress, handler: ConnectionHandler): Connection {
    let kind: 'new' | 'session' | 'asked' | 'answered' = 'new';
    const connection = this.#transport.connect(address, {
      onOpen: () => handler.onOpen(),
      onBytes: (bytes) => {
        if (kind === 'session') handler.onBytes(bytes);
        if (kind !== 'asked') return;
        kind = 'answered';
        handler.onBytes(Buffer.from(`Zookeeper version: ${this.version}-c26634f, built on 2024-10-17 23:21 UTC\n`));
      },
      onClose: (error) => handler.onClose(error),
    });
    return {
      write: (bytes) => {
        const written = Buffer.from(bytes);
        // A client writes whole frames, and its handshake alone.
        if (kind === 'session') this.#countSyncs(written);
        else kind = written.toString() === 'srvr' ? 'asked' : 'session';
        if (kind === 'asked') this.questions++;
        connection.write(bytes);
      },
      close: () => connection.close(),
    };
  }

  #countSyncs(frames: Buffer): void {
    for (let at = 0; at + 12 <= frames.length; at += 4 + frames.readInt32BE(at))
      if (frames.readInt32BE(at + 8) === OpCode.sync) this.syncs++;
  }
}
