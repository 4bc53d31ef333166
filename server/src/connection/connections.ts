import type { SessionId } from 'zookeeper-protocol-ts';
import { assert } from '../invariant.ts';
import type { Millis } from '../ports.ts';
import type { ClientConnection } from './client-connection.ts';
import { HandshakeDeadlines } from './handshake-deadlines.ts';

export interface ConnectionLimits {
  /** Connections per address; 0 for no limit. */
  readonly maxClientCnxns: number;
  /** Connections in total; 0 for no limit. */
  readonly maxCnxns: number;
  /** How long a connection may stay without a session. */
  readonly sessionlessTimeoutMs: Millis;
}

/** The limit that prevents another connection. */
export interface TooMany {
  readonly limit: 'maxClientCnxns' | 'maxCnxns';
  readonly reason: string;
}

/**
 * Tracks the open client connections, with their limits, sessions and handshake deadlines. A session has at most one
 * connection.
 */
export class Connections implements Iterable<ClientConnection> {
  readonly #limits: ConnectionLimits;
  readonly #open = new Set<ClientConnection>();
  readonly #countFrom = new Map<string, number>();
  readonly #bySession = new Map<SessionId, ClientConnection>();
  /** Connections without a session. */
  readonly #sessionless: HandshakeDeadlines<ClientConnection>;

  constructor(limits: ConnectionLimits) {
    this.#limits = limits;
    this.#sessionless = new HandshakeDeadlines(limits.sessionlessTimeoutMs);
  }

  get size(): number {
    return this.#open.size;
  }

  /** Connections without a session and their deadlines, oldest first. */
  get sessionless(): ReadonlyMap<ClientConnection, Millis> {
    return this.#sessionless.until;
  }

  [Symbol.iterator](): Iterator<ClientConnection> {
    return this.#open.values();
  }

  /** Returns the limit that another connection from this address would exceed, if any. */
  tooMany(from: string): TooMany | undefined {
    const { maxClientCnxns, maxCnxns } = this.#limits;
    if (maxClientCnxns > 0 && (this.#countFrom.get(from) ?? 0) >= maxClientCnxns) {
      const reason = `too many connections from ${from}: ${maxClientCnxns} are allowed (maxClientCnxns)`;
      return { limit: 'maxClientCnxns', reason };
    }
    if (maxCnxns > 0 && this.#open.size >= maxCnxns) {
      const reason = `too many connections, one from ${from} is refused: ${maxCnxns} are allowed (maxCnxns)`;
      return { limit: 'maxCnxns', reason };
    }
    return undefined;
  }

  add(connection: ClientConnection, now: Millis): void {
    const from = connection.remoteHost;
    this.#countFrom.set(from, (this.#countFrom.get(from) ?? 0) + 1);
    this.#open.add(connection);
    this.#sessionless.add(connection, now);
  }

  /** @param sessionId the session that it served, or 0 */
  remove(connection: ClientConnection, sessionId: SessionId): void {
    this.#open.delete(connection);
    this.#sessionless.delete(connection);
    const from = connection.remoteHost;
    const count = (this.#countFrom.get(from) ?? 1) - 1;
    if (count === 0) this.#countFrom.delete(from);
    else this.#countFrom.set(from, count);
    if (this.#bySession.get(sessionId) === connection) this.#bySession.delete(sessionId);
  }

  /** Clears the handshake deadline, because the session is being created or was found. */
  hasAsked(connection: ClientConnection): void {
    this.#sessionless.delete(connection);
  }

  /** Assigns the session to this connection. */
  serve(sessionId: SessionId, connection: ClientConnection): void {
    this.#bySession.set(sessionId, connection);
  }

  of(sessionId: SessionId): ClientConnection | undefined {
    return this.#bySession.get(sessionId);
  }

  /** The earliest handshake deadline; Infinity if there is none. */
  nextDeadline(): Millis {
    return this.#sessionless.nextDeadline();
  }

  /** Closes the connections that missed their handshake deadline. @returns their number */
  closeOverdue(now: Millis): number {
    const overdue = this.#sessionless.takeOverdue(now);
    for (const connection of overdue) connection.close(`no session within ${this.#limits.sessionlessTimeoutMs} ms`);
    return overdue.length;
  }

  /** Closes all connections. */
  close(reason: string): void {
    for (const connection of [...this.#open]) connection.close(reason);
  }

  /** Closes the connections that have a session. */
  closeServed(reason: string): void {
    for (const connection of [...this.#bySession.values()]) connection.close(reason);
  }

  /** Closes the connection with the most unread bytes. */
  cutOffSlowest(): void {
    let slowest: ClientConnection | undefined;
    for (const connection of this.#open) {
      if (connection.queuedBytes > (slowest?.queuedBytes ?? 0)) slowest = connection;
    }
    assert(slowest !== undefined, 'MEM-1: bytes are queued for a connection');
    const reason = `it does not read: ${slowest.queuedBytes} bytes wait for it, and too many for all connections together`;
    slowest.cutOff(reason);
  }
}
