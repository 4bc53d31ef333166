/**
 * Remembers our recent writes to a znode, to recognize one that arrives late. A request from an abandoned connection
 * may still be in transit. While its session lives, the servers may apply it after a newer write from our next session.
 */

/** Requests are sent one at a time, so only the latest can still be in transit. */
const KEPT_MAX = 8;

export class OwnWrites {
  /** The oldest first. */
  #sent: Uint8Array[] = [];

  add(data: Uint8Array): void {
    if (this.#sent.at(-1) !== data) this.#sent = [...this.#sent, data].slice(-KEPT_MAX);
  }

  has(data: Buffer): boolean {
    return this.#sent.some((each) => data.equals(each));
  }
}
