import { ErrorCode, EventType, MarshallingError } from 'zookeeper-protocol-ts';
import {
  lastWishOf,
  type Notice,
  OFFERS_CODE,
  OFFERS_PATH,
  refusalOf,
  type Wish,
  wishRecord,
} from 'zookeeper-protocol-ts/internal';
import type { ClientConnection } from '../connection/client-connection.ts';
import type { Millis } from '../ports.ts';
import type { ClientRequest } from '../request/request.ts';
import { asksFor } from './lease-promise.ts';

/** A connection that was told that it may wish. */
interface Client {
  /** The client's number for each asker → ours. */
  readonly askers: Map<number, number>;
  /** The askers that it has opened since then. */
  opened: { count: number; readonly since: Millis };
}

/** A connection has at most so many askers, and opens as many in a second. Each repeats its identities to the leader. */
const ASKERS_MAX = 1_024;
const PATH_LENGTH_MAX = 4_096;
const isQuestion = asksFor(OFFERS_PATH);

/** Passes the wishes of this server's clients to the leader, and its notices back. An asker ends with its connection. */
export class OfferDesk {
  readonly #toBroker: (connection: ClientConnection, wish: Wish) => void;
  readonly #clients = new Map<ClientConnection, Client>();
  /** By our number. */
  readonly #askers = new Map<number, { readonly connection: ClientConnection; readonly asker: number }>();
  #count = 0;

  constructor(toBroker: (connection: ClientConnection, wish: Wish) => void) {
    this.#toBroker = toBroker;
  }

  /** Call it before the reply to a read is written. */
  onRead(request: ClientRequest<ClientConnection>): void {
    if (!isQuestion(request)) return;
    const { origin, arrivedAt: since } = request;
    if (!this.#clients.has(origin)) this.#clients.set(origin, { askers: new Map(), opened: { count: 0, since } });
    origin.notify(EventType.None, OFFERS_PATH);
  }

  /** From any other connection, the code is an unknown operation. */
  isWish({ type, origin }: ClientRequest<ClientConnection>): boolean {
    return type === OFFERS_CODE && this.#clients.has(origin);
  }

  /** @returns the code of the reply */
  onWish({ origin: connection, body, arrivedAt }: ClientRequest<ClientConnection>): ErrorCode {
    let wish: Wish;
    try {
      wish = wishRecord.read(body);
    } catch (error) {
      if (error instanceof MarshallingError) return ErrorCode.MARSHALLING_ERROR;
      throw error;
    }
    if (![wish.asker, wish.upTo].every(Number.isSafeInteger)) return ErrorCode.BAD_ARGUMENTS;
    const client = this.#clients.get(connection) as Client;
    const known = client.askers.get(wish.asker);
    if (known !== undefined) {
      if (wish.upTo < 0) this.#forget(known);
      this.#toBroker(connection, { ...wish, asker: known, path: undefined });
    } else if (wish.path !== undefined && wish.upTo >= 0) {
      if (wish.path.length <= PATH_LENGTH_MAX && mayOpen(client, arrivedAt)) this.#open(connection, client, wish);
      else connection.tell(refusalOf(wish.asker));
    }
    return ErrorCode.OK;
  }

  onNotice(notice: Notice): void {
    const found = this.#askers.get(notice.asker);
    found?.connection.tell({ ...notice, asker: found.asker });
    if (notice.status === 'refused') this.#forget(notice.asker);
  }

  onClosed(connection: ClientConnection): void {
    for (const number of this.#clients.get(connection)?.askers.values() ?? []) {
      this.#askers.delete(number);
      this.#toBroker(connection, lastWishOf(number));
    }
    this.#clients.delete(connection);
  }

  #open(connection: ClientConnection, { askers }: Client, wish: Wish): void {
    const number = this.#count++;
    askers.set(wish.asker, number);
    this.#askers.set(number, { connection, asker: wish.asker });
    this.#toBroker(connection, { ...wish, asker: number });
  }

  #forget(number: number): void {
    const found = this.#askers.get(number);
    if (found !== undefined) this.#clients.get(found.connection)?.askers.delete(found.asker);
    this.#askers.delete(number);
  }
}

function mayOpen(client: Client, now: Millis): boolean {
  if (now >= client.opened.since + 1_000) client.opened = { count: 0, since: now };
  return client.askers.size < ASKERS_MAX && client.opened.count++ < ASKERS_MAX;
}
