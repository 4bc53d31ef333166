/**
 * Work that a guest needs from the real machine, and whose result doesn't depend on when it is done: loading a module,
 * or a calculation in the thread pool. Simulated time stands still meanwhile, and the guest's event goes on.
 *
 * Nobody hands us the promise of an `import()`, and it may be the wrong one to wait for: a module with a top-level
 * `await` needs simulated time to pass. So we wait for each real operation of the loader instead. Its promise is the
 * first one that is made after the operation began, and is still pending when the microtasks have run.
 */
import { promiseHooks } from 'node:v8';
import { realProcess } from '../machine/real-process.ts';

/** Later promises belong to the operation's callers. They may wait for the whole module. */
const CANDIDATES_MAX = 4;

export class RealWork {
  /** Whether a loader has needed the real machine. A first load may act differently from later ones. */
  hasLoaded = false;
  #openCount = 0;
  #onDone: (() => void) | undefined;

  /** Undefined if no work is open. */
  get whenDone(): Promise<void> | undefined {
    if (this.#openCount === 0) return undefined;
    return new Promise((resolve) => {
      this.#onDone = resolve;
    });
  }

  /** @returns the function to call, once, when the work is done */
  begin(): () => void {
    this.#openCount++;
    return () => {
      if (--this.#openCount === 0) this.#onDone?.();
    };
  }

  /** A module loader begins a real operation. */
  onLoaderOperation(): void {
    this.hasLoaded = true;
    const end = this.begin();
    const pending = new Set<Promise<unknown>>();
    let madeCount = 0;
    let awaited: Promise<unknown> | undefined;
    const finish = () => {
      stopHooks();
      end();
    };
    const stopHooks = promiseHooks.createHook({
      init: (promise) => {
        if (awaited === undefined && madeCount++ < CANDIDATES_MAX) pending.add(promise);
      },
      settled: (promise) => {
        pending.delete(promise);
        if (promise === awaited) finish();
      },
    });
    // A tick that a microtask asks for runs after the last microtask.
    queueMicrotask(() =>
      realProcess.nextTick(() => {
        [awaited] = pending;
        if (awaited === undefined) finish();
      }),
    );
  }
}
