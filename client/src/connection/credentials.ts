/** The identities that a client presents in every session. */
import type { Renewable } from '../transport/asking-transport.ts';
import type { ZooKeeper } from '../zookeeper/zookeeper.ts';

/** An identity that a client takes on: `{ scheme: 'digest', auth: 'user:password' }`. */
export interface Authorization {
  readonly scheme: string;
  readonly auth: Uint8Array | string;
}

/** As {@link Authorization}, but the secret may come from a function. */
export interface RenewableAuthorization {
  readonly scheme: string;
  readonly auth: Renewable<Uint8Array | string>;
}

export class Credentials {
  readonly #all: Authorization[];
  #areAccepted = true;

  constructor(configured: readonly Authorization[]) {
    this.#all = [...configured];
  }

  /** Whether a server has accepted all that were presented to the latest session. */
  get areAccepted(): boolean {
    return this.#areAccepted;
  }

  get all(): readonly Authorization[] {
    return this.#all;
  }

  has({ scheme, auth }: Authorization): boolean {
    return this.#all.some((known) => known.scheme === scheme && Buffer.from(known.auth).equals(Buffer.from(auth)));
  }

  /** Adds an identity for future sessions. */
  add(identity: Authorization): void {
    if (!this.has(identity)) this.#all.push(identity);
  }

  /** Sends the identities to a new session. If there are any, calls `onAccepted` once the server accepts them. */
  presentTo(session: ZooKeeper, onAccepted: () => void): void {
    this.#areAccepted = this.#all.length === 0;
    if (this.#areAccepted) return;
    Promise.all(this.#all.map(({ scheme, auth }) => session.addAuth(scheme, auth))).then(
      () => {
        if (session.state === 'CLOSED') return;
        this.#areAccepted = true;
        onAccepted();
      },
      // The session has ended, and its state says why.
      () => undefined,
    );
  }
}
