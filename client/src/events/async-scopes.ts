/**
 * Values that follow async work, such as the locks that it holds and the span that it belongs to.
 *
 * A closed scope counts for nothing, also for work that outlives it. A new scope unlinks those around it that have ended,
 * so a loop in which each turn starts the next keeps only the turns that still run.
 */
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';

interface Scope<Value> {
  readonly value: Value;
  outer: Scope<Value> | undefined;
  /** It may open again, so it stays linked while it is closed. */
  readonly recurs: boolean;
  isOpen: boolean;
}

export class AsyncScopes<Value> {
  readonly #storage = new AsyncLocalStorage<Scope<Value> | undefined>();

  /** Runs `work` in a scope, which ends when `work` has settled. */
  run<T>(value: Value, work: () => T | Promise<T>): Promise<T> {
    return this.#open(this.#newScope(value, false), work);
  }

  /**
   * One scope for runs that follow each other, which is closed in between. A timer or a socket of an earlier run belongs
   * to the later ones too.
   */
  recurring(value: Value): <T>(work: () => T | Promise<T>) => Promise<T> {
    const scope = this.#newScope(value, true);
    return (work) => this.#open(scope, work);
  }

  #newScope(value: Value, recurs: boolean): Scope<Value> {
    const made: Scope<Value> = { value, outer: this.#storage.getStore(), recurs, isOpen: false };
    for (let scope: Scope<Value> | undefined = made; scope !== undefined; scope = scope.outer)
      while (scope.outer !== undefined && !scope.outer.isOpen && !scope.outer.recurs) scope.outer = scope.outer.outer;
    return made;
  }

  async #open<T>(scope: Scope<Value>, work: () => T | Promise<T>): Promise<T> {
    scope.isOpen = true;
    try {
      return await this.#storage.run(scope, work);
    } finally {
      scope.isOpen = false;
    }
  }

  /** The innermost value of the caller's open scopes that matches. */
  find(matches: (value: Value) => boolean): Value | undefined {
    for (let scope = this.#storage.getStore(); scope !== undefined; scope = scope.outer) {
      if (scope.isOpen && matches(scope.value)) return scope.value;
    }
    return undefined;
  }

  /** The value of the caller's innermost scope, also if that has ended. */
  get latest(): Value | undefined {
    return this.#storage.getStore()?.value;
  }

  /** Calls `run` outside these scopes. The stores of other libraries stay. */
  outside<T>(run: () => T): T {
    return this.#storage.getStore() === undefined ? run() : this.#storage.run(undefined, run);
  }
}

/** Copies of this package share the scopes, because one copy's client may call the listeners of another's recipes. */
const LOCK_SCOPES = Symbol.for('curator-ts.lock-scopes');
const SPAN_HOOKS = Symbol.for('curator-ts.spans');
const shared: { [LOCK_SCOPES]?: AsyncScopes<unknown>; [SPAN_HOOKS]?: SpanHook[] } = globalThis as object;
shared[LOCK_SCOPES] ??= new AsyncScopes();
shared[SPAN_HOOKS] ??= [];

/** The locks that the running code holds, and may re-enter. */
export const lockScopes = shared[LOCK_SCOPES];

/** How a tracer keeps work out of a trace. Both methods wrap `run`, and leave all other async stores as they are. */
export interface SpanHook {
  /** `run` has no span. */
  drop<T>(run: () => T): () => T;
  /** `run` has the active span until it returns, or until the promise that it returns settles. */
  lend<T>(run: () => T): () => T;
}

/** One for each adapter that records spans, in any copy of this package. They are alike, so the first one serves. */
export const spanHooks = shared[SPAN_HOOKS];

/** Calls a program's code. What it stores with `AsyncLocalStorage.enterWith` stays with it, and never reaches the next call. */
export const inOwnContext = <T>(run: () => T): T => new AsyncResource('CuratorCallback').runInAsyncScope(run);

/** Calls a program's listener or callback. It gets neither the locks nor the span of whoever caused the call. */
export const outsideLocks = <T>(run: () => T): T =>
  inOwnContext(() => lockScopes.outside(spanHooks[0]?.drop(run) ?? run));

/** Runs a call in its caller's span. Work that outlives the call loses the span when the call settles. */
export const lendSpan = <T>(call: () => T): T => (spanHooks[0]?.lend(call) ?? call)();

/** Starts work that the caller does not wait for. It has the caller's span only until `start` returns. */
export const inBackground = <T>(start: () => T): T => lendSpan(() => ({ work: start() })).work;
