import type { SessionId } from 'zookeeper-protocol-ts';

/**
 * A map by session id that remembers its last lookup. Hashing a BigInt is slow, each request asks several times, and
 * the requests of a session come in runs.
 */
export class SessionMap<V> {
  readonly #values = new Map<SessionId, V>();
  #lastId: SessionId | undefined;
  #last: V | undefined;

  get size(): number {
    return this.#values.size;
  }

  get(id: SessionId): V | undefined {
    if (id !== this.#lastId) {
      this.#lastId = id;
      this.#last = this.#values.get(id);
    }
    return this.#last;
  }

  has(id: SessionId): boolean {
    return this.get(id) !== undefined;
  }

  set(id: SessionId, value: V): void {
    this.#values.set(id, value);
    this.#lastId = id;
    this.#last = value;
  }

  delete(id: SessionId): void {
    this.#values.delete(id);
    this.#lastId = id;
    this.#last = undefined;
  }
}
