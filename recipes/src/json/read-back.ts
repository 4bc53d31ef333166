/**
 * Compares a value with what a schema reads from its JSON. Standard Schema has no encoder, so a value that differs can't
 * be stored: a transform from seconds to milliseconds would be applied again by each update.
 */

/** @throws TypeError that names the first field that differs, and the remedy */
export function checkReadBack(value: unknown, readBack: unknown): void {
  const difference = findDifference(value, readBack);
  if (difference === undefined) return;
  const { path, problem } = difference;
  throw new TypeError(path.length === 0 ? problem : `field ${path.join('.')}: ${problem}`);
}

export const isSameJson = (one: unknown, other: unknown): boolean => findDifference(one, other) === undefined;

interface Difference {
  readonly path: string[];
  readonly problem: string;
}

/** The order of fields does not matter. A field that is undefined counts as missing. */
function findDifference(value: unknown, readBack: unknown): Difference | undefined {
  const [written, read] = [toPlain(value), toPlain(readBack)];
  if (written === read) return undefined;
  const kind = kindOf(written);
  if (kind !== kindOf(read) || (kind !== 'Object' && kind !== 'Array'))
    return { path: [], problem: explain(written, read) };
  const [left, right] = [new Map(Object.entries(written as object)), new Map(Object.entries(read as object))];
  for (const key of new Set([...left.keys(), ...right.keys()])) {
    const difference = findDifference(left.get(key), right.get(key));
    if (difference !== undefined) return { path: [key, ...difference.path], problem: difference.problem };
  }
  return undefined;
}

function explain(written: unknown, read: unknown): string {
  if (written === undefined) return 'it is missing, and the schema would fill it in: give it a value';
  const kind = kindOf(written);
  if (kind === 'Number' && !Number.isFinite(written)) return `JSON can't hold ${written}`;
  if (!JSON_KINDS.has(kind)) return `JSON can't hold a ${kind}: use an object, a list, a string or a number`;
  if (read === undefined) return 'the schema would drop it: declare it, leave it out, or use a loose object';
  return 'the schema would read another value: store a form that its transforms leave unchanged';
}

const JSON_KINDS: ReadonlySet<string> = new Set(['Object', 'Array', 'String', 'Number', 'Boolean', 'Null']);

/** A date counts as its text. */
const toPlain = (value: unknown): unknown =>
  typeof value === 'object' && value !== null && 'toJSON' in value && typeof value.toJSON === 'function'
    ? value.toJSON()
    : value;

/** Unlike `instanceof`, it knows the objects of other realms, such as jest's. */
export const kindOf = (value: unknown): string => Object.prototype.toString.call(value).slice('[object '.length, -1);
