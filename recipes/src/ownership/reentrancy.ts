/**
 * Who is calling? Java asks the thread, and this file asks the async context. Code inside a lock's `using`, and
 * everything that it calls, may be the holder. Code inside a recipe's callback must not wait for that callback to end.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { AsyncScopes, lockScopes, outsideLocks, workloadOf } from 'zookeeper-client-ts/internal';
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

/** Whose callback runs. */
interface Callee {
  readonly client: CuratorFramework;
  readonly recipe: object;
  /** For the log of a drain. */
  readonly describe: () => string;
}

/** Runs a program's callback for a recipe. It holds no lock, a drain waits for it, and {@link isCalledFrom} recognizes it. */
export const runCallback = <T>({ client, recipe, describe }: Callee, callback: () => T | Promise<T>): Promise<T> =>
  outsideLocks(() =>
    workloadOf(client).call({ kind: 'callback', describe }, () => callbackScopes.run(recipe, callback)),
  );

/** {@link runCallback} for ticks. What one of them has started counts as part of the later ones. */
export function recurringCallback({
  client,
  recipe,
  describe,
}: Callee): (callback: () => Promise<void>) => Promise<void> {
  const run = callbackScopes.recurring(recipe);
  return (callback) => outsideLocks(() => workloadOf(client).call({ kind: 'job', describe }, () => run(callback)));
}

/** Whether a call comes from a callback of this recipe: then it must not wait for that callback to end. */
export const isCalledFrom = (recipe: object): boolean => callbackScopes.find((each) => each === recipe) !== undefined;
