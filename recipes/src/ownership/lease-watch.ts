/**
 * Notifies a client's ownerships when they may have ended: at each change of the client's state, and when its lease
 * ends. They share one timer and one pair of listeners, which exist only while something is held.
 */
import type { CuratorFramework, Timer } from 'zookeeper-client-ts';
import { EventSource, getOrCreate } from 'zookeeper-client-ts/internal';

const watches = new WeakMap<CuratorFramework, LeaseWatch>();

export class LeaseWatch {
  readonly #client: CuratorFramework;
  readonly #events: EventSource<{ doubt: [] }>;
  #subscriptions: readonly (() => void)[] = [];
  #timer: Timer | undefined;
  /** When the timer fires. Infinite without one. */
  #dueAt = Number.POSITIVE_INFINITY;

  private constructor(client: CuratorFramework) {
    this.#client = client;
    this.#events = new EventSource(undefined, (error) => client.reportError(error));
  }

  static of(client: CuratorFramework): LeaseWatch {
    return getOrCreate(watches, client, () => new LeaseWatch(client));
  }

  /** Returns a function that removes `check`. A check must call it once the lease has ended. */
  add(check: () => void): () => void {
    const client = this.#client;
    if (!this.#events.has('doubt')) {
      this.#subscriptions = [client.on('state', this.#checkAll), client.on('lifecycle', this.#checkAll)];
    }
    const remove = this.#events.on('doubt', check);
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
    const { leaseEnd, clock } = this.#client;
    if (this.#dueAt <= leaseEnd) return;
    this.#timer?.cancel();
    this.#dueAt = leaseEnd;
    this.#timer = clock.after(Math.max(leaseEnd - clock.now(), 0), this.#checkAll);
  }

  #stopTimer(): void {
    this.#timer?.cancel();
    this.#dueAt = Number.POSITIVE_INFINITY;
  }
}
