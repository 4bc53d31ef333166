/**
 * Who is acquiring? In Java the thread says it. Here it is the flow of control: what runs in a lock's `using`, with all that
 * it calls and awaits, holds that lock, and enters it again without waiting for itself.
 *
 * What must always hold: a scope that has been left gives nothing. What was started in it and still runs afterwards holds
 * nothing, and stands in line like anybody else.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Ownership } from './ownership.ts';

interface LockScope {
  readonly lock: object;
  /** Undefined where it is only asked who is calling. */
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

/** What was granted by a lock. */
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
 * What the present flow of control holds of `lock`, by its innermost scope.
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
