import { EventType, JuteWriter, OpCode, operations } from 'zookeeper-protocol-ts';
import { LEASES_PATH } from 'zookeeper-protocol-ts/internal';
import type { ClientConnection } from '../connection/client-connection.ts';
import type { ClientRequest } from '../request/request.ts';

const QUESTION = (() => {
  const writer = new JuteWriter(32);
  operations.exists.request.write(writer, { path: LEASES_PATH, watch: false });
  return Buffer.from(writer.take());
})();

/**
 * Tells the clients that ask whether every member keeps leases. Such a client keeps its locks through a lost connection.
 *
 * Invariant: a client that has asked hears of a change before the next reply to a later request, which would extend its
 * grace.
 */
export class LeasePromise {
  readonly #connections: Iterable<ClientConnection>;
  #isMade = false;

  constructor(connections: Iterable<ClientConnection>) {
    this.#connections = connections;
  }

  /** Call it before the reply to a read is written. */
  onRead({ type, body, origin }: ClientRequest<ClientConnection>): void {
    if (type !== OpCode.exists || body.remaining !== QUESTION.length || !QUESTION.equals(body.peekRemaining())) return;
    origin.asksForPromise = true;
    if (this.#isMade) this.#tell(origin);
  }

  update(allKeepLeases: boolean): void {
    if (allKeepLeases === this.#isMade) return;
    this.#isMade = allKeepLeases;
    for (const connection of this.#connections) if (connection.asksForPromise) this.#tell(connection);
  }

  #tell(connection: ClientConnection): void {
    connection.notify(this.#isMade ? EventType.NodeCreated : EventType.NodeDeleted, LEASES_PATH);
  }
}
