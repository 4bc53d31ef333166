/** Knows a failed assertion by its fields. Its class may be of another realm, or of a library that we don't have. */

/** node:assert, chai and vitest; sinon; jest; the matchers of `expect.extend` in vitest. */
const NAMES = /^(AssertionError|AssertError|JestAssertionError|JestExtendError)\b/;
/** These throw a plain error: a matcher that got a wrong value, a snapshot, and the waits of vitest. */
const MESSAGES = /expect\(.*\s+\S*Matcher error|^Snapshot .*mismatched|^Timed out in wait(For|Until)!/;
const MATCHERS =
  /[\\/]node_modules[\\/](@vitest[\\/](expect|snapshot|utils)|vitest[\\/]dist[\\/]chunks(?![\\/]spy\.)|chai|expect|jest-matcher-utils)[\\/]/;
/** Where errors keep others: `AggregateError`, and `SuppressedError` after `using`. */
const INNER_FIELDS = ['cause', 'errors', 'error', 'suppressed'];
/** Getters can make up new errors without end. */
const OBJECTS_MAX = 1_000;

/** The failed assertion that `thrown` is or wraps. Never throws. */
export function failedAssertionIn(thrown: unknown): object | undefined {
  const found = new Set([thrown]);
  // The loop reaches what it adds.
  for (const each of found) {
    if (typeof each !== 'object' || each === null) continue;
    if (isAssertion(each)) return each;
    for (const inner of INNER_FIELDS.flatMap((field) => read(each, field))) {
      if (found.size < OBJECTS_MAX) found.add(inner);
    }
  }
  return undefined;
}

/** Whether a printed line is the head of a failed assertion, or comes from `console.assert`. */
export const namesAssertion = (line: string): boolean => /AssertionError\b|Assertion failed|Error: expect\(/.test(line);

function isAssertion(error: object): boolean {
  const [message, stack] = [textOf(error, 'message'), textOf(error, 'stack')];
  return (
    read(error, 'code') === 'ERR_ASSERTION' ||
    read(error, 'matcherResult') !== undefined ||
    NAMES.test(textOf(error, 'name')) ||
    NAMES.test(textOf(read(error, 'constructor'), 'name')) ||
    MESSAGES.test(message) ||
    // A built-in function, such as `Array.from`, has no line number: its caller counts.
    MATCHERS.test(/^ +at .*:\d+.*/m.exec(stack)?.[0] ?? '')
  );
}

function textOf(holder: unknown, field: string): string {
  const value = read(holder, field);
  return typeof value === 'string' ? value : '';
}

function read(holder: unknown, field: string): unknown {
  try {
    return Reflect.get(Object(holder), field);
  } catch {
    // A program may throw anything, even an object whose getters throw.
    return undefined;
  }
}
