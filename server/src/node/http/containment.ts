/**
 * Keeps the errors of an HTTP handler from ending the process, also those of its timers, listeners and forgotten
 * promises. An error belongs to the handler if it arises in the handler's asynchronous context. All other errors keep
 * their usual effect, so the server's own code must never run in that context: see {@link uncontained}.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { EventEmitter } from 'node:events';
import { InvariantError } from '../../invariant.ts';

const current = new AsyncLocalStorage<Containment | undefined>();
/** A socket serves many requests in turn, and belongs to the latest one. */
const owners = new WeakMap<EventEmitter, Containment>();
let isMonitoring = false;

/** The work that one request has started. */
export class Containment {
  readonly #onFailure: (thrown: unknown) => void;

  /** @param onFailure gets each error, and must not throw */
  constructor(onFailure: (thrown: unknown) => void) {
    this.#onFailure = onFailure;
    if (!isMonitoring) process.on('uncaughtExceptionMonitor', Containment.#onUncaught);
    isMonitoring = true;
  }

  /** Never throws or rejects. */
  async run(work: () => unknown): Promise<void> {
    try {
      await current.run(this, work);
    } catch (thrown) {
      this.#onFailure(thrown);
    }
  }

  /** Contains the listeners of an emitter whose events come from outside, such as a request. */
  add(emitter: EventEmitter): void {
    const isKnown = owners.has(emitter);
    owners.set(emitter, this);
    if (isKnown) return;
    const emit = emitter.emit.bind(emitter);
    emitter.emit = (...event) => {
      let hasListeners = true;
      void owners.get(emitter)?.run(() => {
        hasListeners = emit(...event);
      });
      return hasListeners;
    };
  }

  /** Node calls a monitor first, and then ends the process unless `uncaughtException` has a listener. */
  static #onUncaught(thrown: unknown): void {
    const containment = current.getStore();
    if (containment === undefined || thrown instanceof InvariantError) return;
    // A capture callback of the program takes the place of the event, and the listener would stay for another error.
    if (!process.hasUncaughtExceptionCaptureCallback()) process.once('uncaughtException', () => undefined);
    containment.#onFailure(thrown);
  }
}

/** Runs the server's own code on behalf of a handler. What it schedules is outside of the handler's containment. */
export const uncontained = <T>(work: () => T): T =>
  current.getStore() === undefined ? work() : current.run(undefined, work);
