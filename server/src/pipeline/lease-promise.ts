import { EventType, JuteWriter, OpCode, operations } from 'zookeeper-protocol-ts';
import { LEASES_PATH } from 'zookeeper-protocol-ts/internal';
import type { ClientConnection } from '../connection/client-connection.ts';
import type { ClientRequest } from '../request/request.ts';

/** Recognizes `exists` on this path without a watch, by which our client asks what the ensemble can do. */
export function asksFor(path: string): (request: ClientRequest<ClientConnection>) => boolean {
  const writer = new JuteWriter(32);
  operations.exists.request.write(writer, { path, watch: false });
  const question = Buffer.from(writer.take());
  return ({ type, body }) =>
    type === OpCode.exists && body.remaining === question.length && question.equals(body.peekRemaining());
}

const isQuestion = asksFor(LEASES_PATH);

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

  /** Whether all members are known to be ours. */
  get isMade(): boolean {
    return this.#isMade;
  }

  /** Call it before the reply to a read is written. */
  onRead(request: ClientRequest<ClientConnection>): void {
    if (!isQuestion(request)) return;
    const { origin } = request;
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
