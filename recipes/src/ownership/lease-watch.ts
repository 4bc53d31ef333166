/**
 * Notifies a client's ownerships when they may have ended: at each change of the client's state, and when its lease
 * or its grace ends. They share one timer and one set of listeners, which exist only while something is held.
 */

import type { CuratorFramework, Timer } from 'zookeeper-client-ts';
import { EventSource, getOrCreate, internalsOf, listenTo, startOwnTimer } from 'zookeeper-client-ts/internal';

const watches = new WeakMap<CuratorFramework, LeaseWatch>();

/** Timers stand still while the machine sleeps. The client notices the end of its lease by itself, but not that of a grace. */
const GRACE_POLL_MS = 1000;

/** Whether the client's ownerships last only until its `graceEnd`. */
export const needsGrace = (client: CuratorFramework): boolean =>
  client.state === undefined || client.state === 'READ_ONLY' || internalsOf(client).isErrorState(client.state);

export class LeaseWatch {
  readonly #client: CuratorFramework;
  readonly #events: EventSource<{ doubt: [] }>;
  #subscriptions: readonly (() => void)[] = [];
  #timer: Timer | undefined;
  /** When the timer fires. Infinite without one. */
  #dueAt = Number.POSITIVE_INFINITY;

  private constructor(client: CuratorFramework) {
    this.#client = client;
    this.#events = new EventSource(undefined, (error) => internalsOf(client).reportError(error));
  }

  static of(client: CuratorFramework): LeaseWatch {
    return getOrCreate(watches, client, () => new LeaseWatch(client));
  }

  /** Returns a function that removes `check`. A check must call it once the lease has ended. */
  add(check: () => void): () => void {
    const client = this.#client;
    if (!this.#events.has('doubt')) {
      this.#subscriptions = [
        client.on('state', this.#checkAll),
        client.on('lifecycle', this.#checkAll),
        internalsOf(client).onGraceCancelled(this.#checkAll),
      ];
    }
    const remove = listenTo(this.#events, 'doubt', check);
    this.#startTimer();
    return () => {
      remove();
      if (this.#events.has('doubt')) return;
      this.#stopTimer();
      for (const unsubscribe of this.#subscriptions) unsubscribe();
    };
  }

  readonly #checkAll = (): void => {
    this.#stopTimer();
    this.#events.emit('doubt');
    if (this.#events.has('doubt')) this.#startTimer();
  };

  /** Every reply extends the lease, so the timer usually finds nothing due. A new session may have a shorter lease. */
  #startTimer(): void {
    const client = this.#client;
    const { clock } = client;
    // A client drops its connection when the proof of its lease ends. Without a connection, only this timer notices that.
    const endAt = needsGrace(client)
      ? internalsOf(client).graceEnd
      : client.connected
        ? Number.POSITIVE_INFINITY
        : internalsOf(client).proofEnd;
    const polls = endAt < Number.POSITIVE_INFINITY;
    const dueAt = polls ? Math.min(endAt, clock.now() + GRACE_POLL_MS) : client.leaseEnd;
    if (this.#dueAt <= dueAt) return;
    this.#timer?.cancel();
    this.#dueAt = dueAt;
    const leftMs = Math.max(dueAt - clock.now(), 0);
    // A skip of a `TestingClock` extends the lease by its own length.
    this.#timer = startOwnTimer(clock, leftMs, this.#checkAll, polls ? leftMs : Number.POSITIVE_INFINITY);
  }

  #stopTimer(): void {
    this.#timer?.cancel();
    this.#dueAt = Number.POSITIVE_INFINITY;
  }
}
