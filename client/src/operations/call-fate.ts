/**
 * What recipes may ask of a retried call, and learn from it. The keys are symbols, so they are no public options. All
 * copies of this package share them.
 */

/**
 * The option under which a call reports to a {@link Fate}. After a lost reply, such a call sends its write again without
 * a look, and the recipe finds out what has happened.
 */
export const FATE: unique symbol = Symbol.for('curator-ts.fate');

/**
 * The option for a call that neither waits nor retries. It rejects with `ConnectionLossError` as soon as the client has
 * no server with a quorum.
 */
export const ONE_ATTEMPT: unique symbol = Symbol.for('curator-ts.one-attempt');

/** The option that sets the id in the name of a protected create. It must be as unique as a random UUID. */
export const PROTECTED_ID: unique symbol = Symbol.for('curator-ts.protected-id');

/**
 * The option for the deletion of a znode whose name may come again. Each attempt reads the stat first, and deletes the znode
 * only if this function accepts it. Otherwise ours is gone, and the call succeeds.
 */
export const IS_OURS: unique symbol = Symbol.for('curator-ts.is-ours');

/** What has become of a call's requests so far. It may be read while the call is pending. */
export interface Fate {
  /** Set when an attempt ends without an answer. That attempt may have been applied, and a later one may conflict with it. */
  wasResent: boolean;
}

export const newFate = (): Fate => ({ wasResent: false });

/** The options for a write that may be applied twice, and whose caller accepts a refusal that its first attempt has caused. */
export const REPEATABLE = { [FATE]: newFate() } as const;

/** False for a recipe's own request. A drain waits for the public call that it serves, if there is one. */
export const isOfProgram = (options: object): boolean => !(FATE in options || ONE_ATTEMPT in options);
