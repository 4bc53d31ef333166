/**
 * The zxid from which a new connection restores its watches. The server reports what has changed since then.
 *
 * What must always hold: a reply moves it on only while the server has all watches. Otherwise that reply's zxid would
 * cover changes that no event has reported.
 */
import type { Zxid } from 'zookeeper-protocol-ts';

export class RestorePoint {
  /** The oldest zxid of the watches that no server has confirmed. */
  #pinned: Zxid | undefined;
  /** The requests of this connection that set such watches. */
  #unconfirmed = 0;

  /** For a new connection, which must then {@link pin} each of its requests. */
  take(lastZxid: Zxid): Zxid {
    const zxid = this.#pinned ?? lastZxid;
    this.#pinned = undefined;
    this.#unconfirmed = 0;
    return zxid;
  }

  pin(zxid: Zxid): void {
    this.#unconfirmed++;
    if (this.#pinned === undefined || zxid < this.#pinned) this.#pinned = zxid;
  }

  onConfirmed(): void {
    if (--this.#unconfirmed === 0) this.#pinned = undefined;
  }
}
