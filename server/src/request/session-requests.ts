import type { SessionId } from 'zookeeper-protocol-ts';
import { assert } from '../invariant.ts';

/**
 * Executes and answers each session's requests in the order they were sent (Apache ZooKeeper's `CommitProcessor`). A
 * read waits only for earlier writes of its own session. Writes are submitted immediately and don't wait for each
 * other.
 */
export class SessionRequests<R> {
  /** The unanswered requests of each session, in order. The first is always a write or a sync. */
  readonly #lines = new Map<SessionId, { readonly request: R; readonly waits: boolean }[]>();

  /** How many requests are waiting, in all sessions. */
  outstanding = 0;

  /**
   * Adds the next request of a session.
   * @param waits true for a write or a sync, which {@link complete} finishes later
   * @returns whether the request may run now; always true if `waits` is set
   */
  accept(session: SessionId, request: R, waits: boolean): boolean {
    const line = this.#lines.get(session);
    if (line === undefined) {
      if (waits) {
        this.#lines.set(session, [{ request, waits }]);
        this.outstanding++;
      }
      return true;
    }
    line.push({ request, waits });
    this.outstanding++;
    return waits;
  }

  /**
   * Removes the answered request from the head of its session's queue.
   * @returns the reads that may run now, in order
   */
  complete(session: SessionId, request: R): readonly R[] {
    const line = this.#lines.get(session);
    assert(line?.[0]?.request === request, 'REQ-1: answers are in the order of the requests');
    line.shift();
    this.outstanding--;
    if (line.length === 0) this.#lines.delete(session);
    if (line[0]?.waits !== false) return NONE;
    const ready: R[] = [];
    for (let next = line[0]; next !== undefined && !next.waits; next = line[0]) {
      ready.push(next.request);
      line.shift();
    }
    this.outstanding -= ready.length;
    if (line.length === 0) this.#lines.delete(session);
    return ready;
  }
}

/** Saves an allocation in the usual case that no read is waiting. */
const NONE: readonly never[] = [];
