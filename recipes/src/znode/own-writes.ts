/**
 * Remembers our recent writes to a znode, to recognize one that arrives late. A request from an abandoned connection
 * may still be in transit. While its session lives, the servers may apply it after a newer write from our next session.
 * The client can't always close that session first: a local session is known only to its own server.
 */
import { type Fate, isOutage, newFate } from 'zookeeper-client-ts/internal';

/** Requests are sent one at a time, so only the latest can still be in transit. */
const KEPT_MAX = 8;

export class OwnWrites {
  /** The oldest first. */
  #sent: Uint8Array[] = [];
  /** Only these can arrive late. The same data as in an answered write is another client's write. */
  readonly #unanswered = new WeakSet<Uint8Array>();

  add(data: Uint8Array): void {
    if (this.#sent.at(-1) !== data) this.#sent = [...this.#sent, data].slice(-KEPT_MAX);
  }

  /** @param write must pass the fate to its call */
  async send<T>(data: Uint8Array | undefined, write: (fate: Fate) => Promise<T>, fate = newFate()): Promise<T> {
    if (data === undefined) return await write(fate);
    this.add(data);
    try {
      return await write(fate);
    } catch (error) {
      if (isOutage(error)) this.#unanswered.add(data);
      throw error;
    } finally {
      if (fate.wasResent) this.#unanswered.add(data);
    }
  }

  has(data: Buffer): boolean {
    return this.#sent.some((each) => data.equals(each));
  }

  /** Whether this may be an unanswered write. Each counts once, so another client that writes the same gets its way. */
  takeLate(data: Buffer): boolean {
    return this.#sent.some((each) => data.equals(each) && this.#unanswered.delete(each));
  }
}
