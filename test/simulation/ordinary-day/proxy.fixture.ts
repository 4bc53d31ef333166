/** A proxy between one client and the servers, which can close either side of a connection without the other. */
import type { Clock, Connection, ConnectionHandler, HostAddress, Transport } from 'zookeeper-client-ts';

interface Relayed {
  readonly server: Connection;
  readonly client: ConnectionHandler;
}

export class OneSidedProxy implements Transport {
  readonly #clock: Clock;
  readonly #transport: Transport;
  /** The connections with two open sides. */
  readonly #relayed = new Set<Relayed>();

  constructor(clock: Clock, transport: Transport) {
    this.#clock = clock;
    this.#transport = transport;
  }

  connect(address: HostAddress, client: ConnectionHandler): Connection {
    const server = this.#transport.connect(address, {
      onOpen: () => this.#relayed.has(relayed) && client.onOpen(),
      onBytes: (bytes) => this.#relayed.has(relayed) && client.onBytes(bytes),
      onClose: (error) => this.#relayed.delete(relayed) && client.onClose(error),
    });
    const relayed: Relayed = { server, client };
    this.#relayed.add(relayed);
    return {
      write: (bytes) => this.#relayed.has(relayed) && server.write(bytes),
      close: () => this.#relayed.delete(relayed) && server.close(),
    };
  }

  /** The other side stays open, and hears nothing any more. */
  close(side: 'client' | 'server'): void {
    this.#clock.after(0, () => {
      const all = [...this.#relayed];
      this.#relayed.clear();
      for (const { client, server } of all) {
        if (side === 'server') server.close();
        else client.onClose(undefined);
      }
    });
  }
}
