import type { ClientConnection } from './client-connection.ts';

/** The connections with something to flush at the end of the turn. */
export class WrittenConnections {
  #written = new Set<ClientConnection>();
  /** The one that was last added. Replies come in runs. */
  #last: ClientConnection | undefined;

  add(connection: ClientConnection): void {
    if (connection !== this.#last) this.#written.add(connection);
    this.#last = connection;
  }

  flush(): void {
    // A connection that is written to during its own flush is flushed again after the others.
    while (this.#written.size > 0) {
      const written = this.#written;
      // Emptying a long-lived set costs more than a new one.
      this.#written = new Set();
      this.#last = undefined;
      for (const connection of written) connection.flush();
    }
  }
}
