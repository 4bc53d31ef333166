/**
 * Identifies the owner of a re-entrant lock. Java uses the thread; this file uses the async context. Code inside a
 * lock's `using`, and everything that it calls, owns the lock and can re-enter it.
 *
 * What must always hold: a finished scope grants nothing. Work that outlives its scope waits like any other caller.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Ownership } from './ownership.ts';

interface LockScope {
  readonly lock: object;
  /** Undefined if the scope only serves `isCalledFrom`. */
  readonly held: Ownership | undefined;
  readonly outer: LockScope | undefined;
  isOpen: boolean;
}

const scopes = new AsyncLocalStorage<LockScope>();

/** Runs `work` in a scope that holds `lock`. */
export async function runHolding<T>(lock: object, held: Ownership | undefined, work: () => T | Promise<T>): Promise<T> {
  const scope: LockScope = { lock, held, outer: scopes.getStore(), isOpen: true };
  try {
    return await scopes.run(scope, work);
  } finally {
    scope.isOpen = false;
  }
}

/** A lock and its handle. */
export interface ScopeGrant {
  readonly lock: object;
  readonly held: Ownership;
}

/** Runs `work` in a scope that holds all of them. */
export async function runHoldingAll<T>(grants: readonly ScopeGrant[], work: () => T | Promise<T>): Promise<T> {
  const [first, ...others] = grants;
  return first === undefined ? work() : runHolding(first.lock, first.held, () => runHoldingAll(others, work));
}

/** Whether a call comes from the work that `caller` runs: then it must not wait for that work to end. */
export function isCalledFrom(caller: object): boolean {
  for (let scope = scopes.getStore(); scope !== undefined; scope = scope.outer) {
    if (scope.isOpen && scope.lock === caller) return true;
  }
  return false;
}

/**
 * Returns the current async context's handle of `lock`, from the innermost scope.
 * @param isSame whether another object is the same lock
 */
export function heldInScope(
  lock: object,
  isSame: (other: object) => boolean = (other) => other === lock,
): Ownership | undefined {
  for (let scope = scopes.getStore(); scope !== undefined; scope = scope.outer) {
    if (scope.isOpen && isSame(scope.lock)) return scope.held;
  }
  return undefined;
}
