/**
 * Values that follow async work, such as the locks that it holds.
 *
 * What must always hold:
 * - A finished scope counts for nothing, also for work that outlives it.
 * - The storage is off while no scope is open. Before Node 24, it makes every promise of the process slower.
 */
import { AsyncLocalStorage } from 'node:async_hooks';

interface Scope<Value> {
  readonly value: Value;
  readonly outer: Scope<Value> | undefined;
  isOpen: boolean;
}

export class AsyncScopes<Value> {
  readonly #storage = new AsyncLocalStorage<Scope<Value> | undefined>();
  #openCount = 0;

  /** Runs `work` in a scope, which ends when `work` has settled. */
  async run<T>(value: Value, work: () => T | Promise<T>): Promise<T> {
    const scope = { value, outer: this.#storage.getStore(), isOpen: true };
    this.#openCount++;
    try {
      return await this.#storage.run(scope, work);
    } finally {
      scope.isOpen = false;
      if (--this.#openCount === 0) this.#storage.disable();
    }
  }

  /** The innermost value of the caller's open scopes that matches. */
  find(matches: (value: Value) => boolean): Value | undefined {
    for (let scope = this.#storage.getStore(); scope !== undefined; scope = scope.outer) {
      if (scope.isOpen && matches(scope.value)) return scope.value;
    }
    return undefined;
  }

  /** Calls `run` outside these scopes. The stores of other libraries stay. */
  outside<T>(run: () => T): T {
    return this.#openCount === 0 || this.#storage.getStore() === undefined ? run() : this.#storage.run(undefined, run);
  }
}

/** Copies of this package share the scopes, because one copy's client may call the listeners of another's recipes. */
const LOCK_SCOPES = Symbol.for('curator-ts.lock-scopes');
const shared: { [LOCK_SCOPES]?: AsyncScopes<unknown> } = globalThis as object;
shared[LOCK_SCOPES] ??= new AsyncScopes();

/** The locks that the running code holds, and may re-enter. */
export const lockScopes = shared[LOCK_SCOPES];

/** Calls a program's listener or callback. It must not own the locks of whoever caused the call. */
export const outsideLocks = <T>(run: () => T): T => lockScopes.outside(run);
