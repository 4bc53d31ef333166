/**
 * Work that a guest needs from the real machine, and whose result doesn't depend on when it is done: loading a module,
 * or a calculation in the thread pool. Simulated time stands still meanwhile, and the guest's event goes on.
 *
 * Nobody hands us the promise of an `import()`, and it may be the wrong one to wait for: a module with a top-level
 * `await` needs simulated time to pass. So we wait for each real operation of the loader instead. Its promises are the
 * first ones that are made after it began, before any other continuation runs.
 */
import { promiseHooks } from 'node:v8';
import { realProcess } from '../machine/real-process.ts';

/** Later promises belong to the operation's callers. They may wait for the whole module. */
const PROMISES_PER_OPERATION = 4;
/** Real time. If we have taken a wrong promise for the loader's, it waits for simulated time to pass. */
const LOADER_MS_MAX = 20_000;

export class RealWork {
  /** Whether a loader has needed the real machine. A first load may act differently from later ones. */
  hasLoaded = false;
  /** The functions that end calculations, and the promises of loaders. */
  readonly #open = new Set<object>();
  /** How many of the next promises belong to a loader's operation. */
  #expectedCount = 0;
  #stopHooks: (() => void) | undefined;
  #onDone: (() => void) | undefined;

  /** Undefined if no work is open. Call it outside the guests, when their microtasks have run. */
  whenDone(): Promise<void> | undefined {
    this.#expectedCount = 0;
    if (this.#open.size === 0) return this.stop();
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        for (const work of this.#open) if (typeof work !== 'function') this.#end(work);
      }, LOADER_MS_MAX);
      this.#onDone = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  /** @returns the function to call when the calculation is done */
  beginCalculation(): () => void {
    const end = () => this.#end(end);
    this.#open.add(end);
    return end;
  }

  /** A module loader begins a real operation. */
  onLoaderOperation(): void {
    this.hasLoaded = true;
    this.#expectedCount = PROMISES_PER_OPERATION;
    const endStretch = () => {
      this.#expectedCount = 0;
    };
    realProcess.nextTick(endStretch);
    this.#stopHooks ??= promiseHooks.createHook({
      init: (promise) => {
        if (this.#expectedCount === 0) return;
        // The others depend on the first, or it is not needed: `Atomics.waitAsync` makes one that may never settle.
        if (this.#expectedCount-- < PROMISES_PER_OPERATION) this.#open.add(promise);
      },
      before: endStretch,
      settled: (promise) => this.#end(promise),
    }) as () => void;
  }

  stop(): undefined {
    this.#stopHooks?.();
    this.#stopHooks = undefined;
  }

  #end(work: object): void {
    if (this.#open.delete(work) && this.#open.size === 0) this.#onDone?.();
  }
}
