import { onAbort } from 'zookeeper-client-ts/internal';

interface Waiter<Goal> {
  readonly goal: Goal;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
}

/** Calls that wait until the background loop of a recipe has reached their goal. */
export class Waiters<Goal> {
  readonly #waiters = new Set<Waiter<Goal>>();

  get size(): number {
    return this.#waiters.size;
  }

  /** Settles by {@link resolve} or {@link reject}, or rejects with the signal's reason. */
  wait(goal: Goal, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const settleBy =
        <Args extends unknown[]>(settle: (...args: Args) => void) =>
        (...args: Args): void => {
          this.#waiters.delete(waiter);
          stopListening?.();
          settle(...args);
        };
      const waiter: Waiter<Goal> = { goal, resolve: settleBy(() => resolve()), reject: settleBy(reject) };
      const stopListening = signal && onAbort(signal, () => waiter.reject(signal.reason));
      this.#waiters.add(waiter);
    });
  }

  resolve(isReached: (goal: Goal) => boolean = () => true): void {
    for (const waiter of this.#waiters) if (isReached(waiter.goal)) waiter.resolve();
  }

  reject(reason: unknown, hasFailed: (goal: Goal) => boolean = () => true): void {
    for (const waiter of this.#waiters) if (hasFailed(waiter.goal)) waiter.reject(reason);
  }
}
