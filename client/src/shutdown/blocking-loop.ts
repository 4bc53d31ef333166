/** An event loop for the time when Node's own has stopped for good. It polls, and blocks the thread in between. */

import type { Clock } from '../session/ports.ts';
import { systemClock } from '../transport/tcp-transport.ts';

const POLL_MS = 1;

export class BlockingLoop {
  readonly #polls = new Set<() => void>();

  readonly clock: Clock = {
    now: systemClock.now,
    wallTime: systemClock.now,
    after: (ms, run) => {
      const dueAt = this.clock.now() + ms;
      const cancel = this.poll(() => {
        if (this.clock.now() < dueAt) return;
        cancel();
        run();
      });
      return { cancel };
    },
    soon: (run) => void this.clock.after(0, run),
  };

  /** Calls `poll` in each turn. Returns a function that ends that. */
  poll(poll: () => void): () => void {
    this.#polls.add(poll);
    return () => void this.#polls.delete(poll);
  }

  runUntil(isDone: () => boolean): void {
    const never = new Int32Array(new SharedArrayBuffer(4));
    for (this.#turn(); !isDone(); this.#turn()) Atomics.wait(never, 0, 0, POLL_MS);
  }

  #turn(): void {
    for (const poll of [...this.#polls]) {
      try {
        if (this.#polls.has(poll)) poll();
      } catch {
        // Nobody is left to hear of it, and the others must go on.
        this.#polls.delete(poll);
      }
    }
  }
}
