import type { SessionId } from 'zookeeper-protocol-ts';
import { assert } from '../invariant.ts';
import { SessionMap } from '../session/session-map.ts';

/**
 * Executes and answers each session's requests in the order they were sent (Apache ZooKeeper's `CommitProcessor`). A
 * read waits only for earlier writes of its own session. Writes are submitted immediately and don't wait for each
 * other.
 */
export class SessionRequests<R> {
  /** The unanswered requests of each session, in order. The first is always a write or a sync. */
  readonly #lines = new SessionMap<Line<R>>();

  /** How many requests are waiting, in all sessions. */
  outstanding = 0;
  /** Their size. */
  bytes = 0;

  /**
   * Adds the next request of a session.
   * @param waits true for a write or a sync, which {@link complete} finishes later
   * @returns whether the request may run now; always true if `waits` is set
   */
  accept(session: SessionId, request: R, waits: boolean, bytes = 0): boolean {
    const line = this.#lines.get(session);
    if (line === undefined && !waits) return true;
    const link = new Link(request, waits, bytes);
    if (line === undefined) this.#lines.set(session, new Line(link));
    else line.last = line.last.next = link;
    this.outstanding++;
    this.bytes += bytes;
    return waits;
  }

  /**
   * Removes the answered request from the head of its session's queue.
   * @returns the reads that may run now, in order
   */
  complete(session: SessionId, request: R): readonly R[] {
    const line = this.#lines.get(session);
    assert(line?.first.request === request, 'REQ-1: answers are in the order of the requests');
    let ready: R[] | undefined;
    this.bytes -= line.first.bytes;
    let next = line.first.cut();
    for (; next?.waits === false; next = next.cut()) {
      ready ??= [];
      ready.push(next.request);
      this.bytes -= next.bytes;
    }
    this.outstanding -= 1 + (ready?.length ?? 0);
    if (next === undefined) this.#lines.delete(session);
    else line.first = next;
    return ready ?? NONE;
  }
}

/** A linked list. These are classes, because V8 allocates literals that outlive a disk sync in the old generation. */
class Line<R> {
  first: Link<R>;
  last: Link<R>;

  constructor(only: Link<R>) {
    this.first = only;
    this.last = only;
  }
}

class Link<R> {
  readonly request: R;
  readonly waits: boolean;
  readonly bytes: number;
  next: Link<R> | undefined;

  constructor(request: R, waits: boolean, bytes: number) {
    this.request = request;
    this.waits = waits;
    this.bytes = bytes;
  }

  /** Returns the next link and forgets it. A dead link in the old generation would keep all later ones alive. */
  cut(): Link<R> | undefined {
    const { next } = this;
    this.next = undefined;
    return next;
  }
}

/** Saves an allocation in the usual case that no read is waiting. */
const NONE: readonly never[] = [];
