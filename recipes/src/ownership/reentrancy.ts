/**
 * Who is calling? Java asks the thread, and this file asks the async context. Code inside a lock's `using`, and
 * everything that it calls, may be the holder. Code inside a recipe's callback must not wait for that callback to end.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { AsyncScopes, lockScopes, outsideLocks, type Work, workloadOf } from 'zookeeper-client-ts/internal';
import type { Ownership } from './ownership.ts';

/** A lock and its handle. */
export interface ScopeGrant {
  readonly lock: object;
  readonly held: Ownership;
}

/** Only this file stores values there. */
const grantScopes = lockScopes as AsyncScopes<ScopeGrant>;
const callbackScopes = new AsyncScopes<object>();

/** Runs `work` in a scope that holds all of them. */
export function runHolding<T>(grants: readonly ScopeGrant[], work: () => T | Promise<T>): T | Promise<T> {
  const [first] = grants;
  if (first === undefined) return work();
  return grantScopes.run(first, grants.length === 1 ? work : () => runHolding(grants.slice(1), work));
}

/** The calling code's handle of a lock, from the innermost scope. */
export const heldInScope = (isWanted: (lock: object) => boolean): Ownership | undefined =>
  grantScopes.find(({ lock }) => isWanted(lock))?.held;

/** Whose callback runs, and how a drain treats it. */
export interface Callee extends Work {
  readonly client: CuratorFramework;
  readonly recipe: object;
}

/** Runs a program's callback for a recipe. It holds no lock, a drain waits for it, and {@link isCalledFrom} recognizes it. */
export const runCallback = <T>(callee: Callee, callback: () => T | Promise<T>): Promise<T> =>
  outsideLocks(() => workloadOf(callee.client).call(callee, () => callbackScopes.run(callee.recipe, callback)));

/** {@link runCallback} for calls that follow each other. What one of them has started counts as part of the later ones. */
export function recurringCallback(callee: Callee): (callback: () => Promise<void>) => Promise<void> {
  const run = callbackScopes.recurring(callee.recipe);
  return (callback) => outsideLocks(() => workloadOf(callee.client).call(callee, () => run(callback)));
}

/** Whether a call comes from a callback of this recipe: then it must not wait for that callback to end. */
export const isCalledFrom = (recipe: object): boolean => callbackScopes.find((each) => each === recipe) !== undefined;
