/**
 * The handlers that run on the clients of a testing clock, and what each of them waits for.
 *
 * A handler *works* unless it waits for something that may need the time to move: a timer of the clock, a call of a recipe,
 * or a call of a client whose server doesn't answer. Real I/O and real timers can't be seen, so they count as work.
 */
import type { TimedHandler } from 'zookeeper-protocol-ts/internal';
import { AsyncLocalStorage } from '../../node/time/async-storage.ts';
import { monotonicMs } from '../../node/time/real-timers.ts';
import type { Millis } from '../../ports.ts';

/** Its times are real ones. */
export interface Running {
  readonly handler: TimedHandler;
  /** False if the program calls the code itself. All waits outside of other handlers then count as its own. */
  readonly hasScope: boolean;
  readonly begunAt: Millis;
  /** Pending timers and calls of recipes. */
  waits: number;
  /** Pending calls of a client, and when the last one began. */
  calls: number;
  calledAt: Millis;
}

export interface Storing {
  readonly describe: () => string;
}

export class Handlers {
  /** Outcomes that are not stored yet. */
  readonly storing = new Set<Storing>();
  /** The pending calls of all clients, in a handler or not. */
  calls = 0;
  readonly #running = new Set<Running>();
  readonly #scopes = new AsyncLocalStorage<Running>();
  readonly #onChange: () => void;

  /** @param onChange a handler has begun or ended */
  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  get running(): Running[] {
    for (const each of this.#running) if (each.handler.isOver()) this.#running.delete(each);
    return [...this.#running];
  }

  run<T>(handler: TimedHandler, call: (end: () => void) => T): T {
    const running = this.#begin(handler, true);
    return this.#scopes.run(running, call, () => {
      this.#running.delete(running);
      this.#onChange();
    });
  }

  add(handler: TimedHandler): void {
    this.#begin(handler, false);
  }

  /** The caller begins to wait. Returns a function that ends the wait, and may be called twice. */
  beginWait(): () => void {
    const owners = this.#owners();
    for (const owner of owners) owner.waits++;
    return () => {
      for (const owner of owners.splice(0)) owner.waits--;
    };
  }

  /** The caller begins a call of a client. Returns a function that ends it. */
  beginCall(): () => void {
    const owners = this.#owners();
    this.calls++;
    for (const owner of owners) [owner.calls, owner.calledAt] = [owner.calls + 1, monotonicMs()];
    return () => {
      this.calls--;
      for (const owner of owners) owner.calls--;
    };
  }

  beginStoring(describe: () => string): () => void {
    const entry = { describe };
    this.storing.add(entry);
    return () => void this.storing.delete(entry);
  }

  #begin(handler: TimedHandler, hasScope: boolean): Running {
    const running = { handler, hasScope, begunAt: monotonicMs(), waits: 0, calls: 0, calledAt: 0 };
    this.#running.add(running);
    this.#onChange();
    return running;
  }

  /** The handlers that the calling code may be part of. */
  #owners(): Running[] {
    const scope = this.#scopes.getStore();
    if (scope !== undefined && this.#running.has(scope)) return [scope];
    return this.#running.size === 0 ? [] : this.running.filter(({ hasScope }) => !hasScope);
  }
}
