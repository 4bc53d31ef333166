/**
 * Assertions that also run in production. A broken invariant means a bug or corrupted memory. The server then stops,
 * because a wrong answer from a coordination service is worse than none.
 */
import { shareClasses } from 'zookeeper-protocol-ts/internal';

/** An internal assertion failed. The server never continues after this error. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError';
  readonly code = 'INVARIANT';
}

shareClasses({ InvariantError });

/**
 * Throws an {@link InvariantError} unless `condition` holds.
 * @param statement what was broken, in words; starts with the rule's name where it has one (`'TREE-4: …'`)
 * @param context what a reader of the crash needs to see. Not for hot paths: it is built on every call
 */
export function assert(
  condition: boolean,
  statement: string,
  context?: Readonly<Record<string, unknown>>,
): asserts condition {
  if (!condition) throw new InvariantError(context === undefined ? statement : `${statement} (${describe(context)})`);
}

/** Ends a `switch` over a union: a new case that nobody handles is a compile error. */
export function assertNever(value: never): never {
  throw new InvariantError(`a case that no type allows: ${String(value)}`);
}

const describe = (context: Readonly<Record<string, unknown>>): string =>
  Object.entries(context)
    .map(([name, value]) => `${name}: ${String(value)}`)
    .join(', ');
