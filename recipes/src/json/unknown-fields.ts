/**
 * Keeps the fields that a newer version of a program has stored. Most schemas drop the fields that they don't know, so an
 * older version would erase them with its next update.
 *
 * A field is unknown if the schema drops it, and reads the same value without it. A schema that upgrades an old shape
 * drops fields too, but it needs them. Those may go.
 *
 * What must always hold: an unknown field is put back into its object, or goes because the update removes that object, or
 * the update is refused. The schema reads the result as it reads the update's own value.
 */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { isSameJson, kindOf } from './read-back.ts';

type JsonObject = Record<string, unknown>;
/** A field's keys from the root. All items of a list share theirs. */
type Field = string;
type Read = (json: unknown) => unknown;

/** Each probe validates the whole value. Further fields count as unknown, which loses nothing. */
const PROBES_MAX = 32;

/**
 * @param storedText the JSON that the update has read
 * @param text the JSON of its result
 * @throws InvalidArgumentError if an unknown field has no certain place in the result
 */
export function withUnknownFields(storedText: string, text: string, read: Read): string {
  const seen = tryRead(storedText, read);
  const stored: unknown = JSON.parse(storedText);
  const dropped = new Set(Array.from(droppedFields(stored, seen, ''), ({ field }) => field));
  if (dropped.size === 0) return text;
  const readsSameWithout = (fields: ReadonlySet<Field>): boolean =>
    isSameJson(seen, tryRead(without(fields, storedText, seen), read));
  // A default such as the present time differs at each read, so no probe would prove anything.
  const needsSome = !readsSameWithout(dropped) && readsSameWithout(new Set());
  const probed = needsSome ? [...dropped].slice(0, PROBES_MAX) : [];
  const unknown = new Set(dropped);
  for (const field of probed) if (!readsSameWithout(new Set([field]))) unknown.delete(field);
  const [first] = unknown;
  if (first === undefined) return text;
  const merged = JSON.stringify(putBack({ stored, seen, next: JSON.parse(text), at: '' }, unknown));
  if (!isSameJson(tryRead(text, read), tryRead(merged, read))) throw refusal(first);
  return merged;
}

/** The schema's output as plain JSON, or undefined if the schema refuses the text. */
function tryRead(text: string, read: Read): unknown {
  try {
    return JSON.parse(JSON.stringify(read(JSON.parse(text))));
  } catch {
    return undefined;
  }
}

function* droppedFields(
  stored: unknown,
  seen: unknown,
  at: Field,
): Generator<{ readonly field: Field; readonly holder: JsonObject; readonly key: string }, undefined> {
  if (Array.isArray(stored) && Array.isArray(seen) && stored.length === seen.length) {
    for (const [index, item] of stored.entries()) yield* droppedFields(item, seen[index], `${at}[]`);
  } else if (isObject(stored) && isObject(seen)) {
    for (const key of Object.keys(stored)) {
      if (Object.hasOwn(seen, key)) yield* droppedFields(stored[key], seen[key], fieldOf(at, key));
      else yield { field: fieldOf(at, key), holder: stored, key };
    }
  }
}

function without(fields: ReadonlySet<Field>, storedText: string, seen: unknown): string {
  const copy: unknown = JSON.parse(storedText);
  for (const { field, holder, key } of droppedFields(copy, seen, '')) if (fields.has(field)) delete holder[key];
  return JSON.stringify(copy);
}

/** One place in the stored JSON, in the schema's output, and in the update's result. */
interface Place<Json = unknown> {
  readonly stored: Json;
  readonly seen: Json;
  readonly next: Json;
  readonly at: Field;
}

function putBack({ stored, seen, next, at }: Place, unknown: ReadonlySet<Field>): unknown {
  if (Array.isArray(stored) && Array.isArray(seen) && Array.isArray(next) && stored.length === seen.length)
    return putBackInList({ stored, seen, next, at: `${at}[]` }, unknown);
  if (!isObject(stored) || !isObject(seen) || !isObject(next)) return next;
  const fields = new Map(Object.entries(next));
  for (const [key, value] of Object.entries(stored)) {
    const field = fieldOf(at, key);
    if (Object.hasOwn(seen, key) && fields.has(key))
      fields.set(key, putBack({ stored: value, seen: seen[key], next: next[key], at: field }, unknown));
    else if (!Object.hasOwn(seen, key) && !fields.has(key) && unknown.has(field)) fields.set(key, value);
  }
  // Unlike an assignment, this takes `__proto__` as a field.
  return Object.fromEntries(fields);
}

/** Items may be added, removed and moved. But nothing tells a changed item from one that has replaced another. */
function putBackInList({ stored, seen, next, at }: Place<readonly unknown[]>, unknown: ReadonlySet<Field>): unknown[] {
  /** The positions of the old items by their content, the first one last. */
  const unmatched = new Map<string, number[]>();
  for (let index = seen.length - 1; index >= 0; index--) {
    const content = contentOf(seen[index]);
    const positions = unmatched.get(content) ?? [];
    positions.push(index);
    unmatched.set(content, positions);
  }
  let hasNewItem = false;
  const items = next.map((item) => {
    const index = unmatched.get(contentOf(item))?.pop();
    hasNewItem ||= index === undefined;
    return index === undefined ? item : putBack({ stored: stored[index], seen: seen[index], next: item, at }, unknown);
  });
  for (const index of hasNewItem ? [...unmatched.values()].flat() : []) {
    for (const { field } of droppedFields(stored[index], seen[index], at)) if (unknown.has(field)) throw refusal(field);
  }
  return items;
}

/** The same text for the same fields in any order. */
const contentOf = (json: unknown): string =>
  JSON.stringify(json, (_key, value: unknown) =>
    isObject(value) ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value,
  );

/** Unusual keys are quoted, so that two fields never share a name. */
const fieldOf = (at: Field, key: string): Field =>
  /^\w+$/.test(key) ? `${at}${at === '' ? '' : '.'}${key}` : `${at}[${JSON.stringify(key)}]`;

const isObject = (json: unknown): json is JsonObject => kindOf(json) === 'Object';

const refusal = (field: Field): InvalidArgumentError =>
  new InvalidArgumentError(
    'value',
    `the update would erase the stored field ${field}, which the schema does not know: declare it, or use a loose object (z.looseObject)`,
  );
