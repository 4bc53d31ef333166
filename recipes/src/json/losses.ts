/**
 * Refuses values that `JSON.stringify` silently empties, drops or changes. Dates, undefined, the methods of a class, and
 * what a `toJSON` returns are ordinary.
 */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { kindOf } from './read-back.ts';

interface Loss {
  /** From the root, such as `.items[].tags`. */
  readonly place: string;
  readonly type: string;
  /** What JSON does, and the remedy. */
  readonly advice: string;
}

const PLACE_LENGTH_MAX = 300;

/**
 * Call it after `JSON.stringify` has accepted the value, which excludes cycles.
 * @param root the program's name for the value, such as `data`
 * @param path of the recipe that stores it
 * @throws InvalidArgumentError that names the first such field
 */
export function checkJson(value: unknown, root: string, path?: string): void {
  const error = findJsonLoss(value, root, path);
  if (error !== undefined) throw error;
}

/** The error that {@link checkJson} throws. */
export function findJsonLoss(value: unknown, root: string, path?: string): InvalidArgumentError | undefined {
  let found: Loss | undefined;
  try {
    found = lossOf(value);
  } catch {
    // A getter has refused a second read, or the stack is full. The JSON is made, and no loss is known.
  }
  if (found === undefined) return undefined;
  const argument = `${root}${found.place}`.slice(0, PLACE_LENGTH_MAX);
  const problem = `${path === undefined ? 'it' : `its value for ${path}`} is ${found.type}, which JSON ${found.advice}`;
  return new InvalidArgumentError(argument, problem, { path });
}

/** Small, so that V8 inlines it into the loops. Ordinary data allocates nothing: a place is made on the way back. */
const lossOf = (value: unknown): Loss | undefined =>
  typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value) ? undefined : lossOfOther(value);

function lossOfOther(value: unknown): Loss | undefined {
  if (typeof value === 'object' && value !== null) {
    const { toJSON, then } = value as { readonly toJSON?: unknown; readonly then?: unknown };
    if (typeof then === 'function') return loss('a promise', 'stores without its value: await it first');
    if (typeof toJSON === 'function') return lossOfOwnJson(value);
    if (Array.isArray(value)) return lossOfList(value);
    const isPlain = Object.getPrototypeOf(value) === Object.prototype;
    return (isPlain ? undefined : lossOfInstance(value)) ?? lossOfFields(value);
  }
  if (typeof value === 'number') return loss(String(value), 'stores as null: pass a finite number, null or a text');
  if (typeof value === 'function' && !('toJSON' in value))
    return loss('a function', 'leaves out: call it and pass its result, or pass a name for it');
  return typeof value === 'symbol' ? loss('a symbol', 'leaves out: pass a text') : undefined;
}

const loss = (type: string, advice: string): Loss => ({ place: '', type, advice });

const below = (step: string, found: Loss): Loss => ({ ...found, place: `${step}${found.place}` });

function lossOfList(list: readonly unknown[]): Loss | undefined {
  for (let index = 0; index < list.length; index++) {
    const found = lossOf(list[index]);
    if (found !== undefined) return below(`[${index}]`, found);
  }
  return undefined;
}

function lossOfFields(object: object): Loss | undefined {
  for (const key in object) {
    // biome-ignore lint/suspicious/noPrototypeBuiltins: V8 removes this form of the test from a for-in loop
    if (!Object.prototype.hasOwnProperty.call(object, key)) continue;
    const found = lossOf((object as Record<string, unknown>)[key]);
    if (found !== undefined) return below(toStep(key), found);
  }
  return undefined;
}

/** A key that looks like an id or an address is data. It stays out of the log. */
const toStep = (key: string): string => (/^[a-z_$][a-z_$-]*\d{0,2}[a-z_$]*$/i.test(key) ? `.${key}` : '[…]');

const BYTES = "does not store as bytes: pass a text, such as Buffer.from(bytes).toString('base64')";

function lossOfOwnJson(value: object): Loss | undefined {
  if (ArrayBuffer.isView(value)) return loss('a Buffer', BYTES);
  const isInvalid = kindOf(value) === 'Date' && Number.isNaN(Number(value));
  return isInvalid ? loss('an invalid Date', 'stores as null: check what it was made of') : undefined;
}

const ADVICE_BY_KIND: ReadonlyMap<string, string> = new Map([
  ['Set', 'stores as {}: pass a list, such as [...set]'],
  ['Map', 'stores as {}: pass Object.fromEntries(map), or [...map]'],
  ['RegExp', 'stores as {}: pass its source and flags'],
  ['Error', 'stores without its message and stack: pass { name, message }'],
  ['ArrayBuffer', BYTES],
  ['Uint8Array', BYTES],
]);

/** JSON stores what these wrap. */
const BOXES: ReadonlySet<string> = new Set(['String', 'Number', 'Boolean']);

/** Plain objects of other realms come here too. */
function lossOfInstance(value: object): Loss | undefined {
  const kind = kindOf(value);
  const advice = ADVICE_BY_KIND.get(kind);
  if (advice !== undefined) return loss(withArticle(kind), advice);
  if (ArrayBuffer.isView(value)) return loss(withArticle(kind), 'stores as an object: pass a list of its numbers');
  if (BOXES.has(kind) || !hasOnlyHiddenState(value)) return undefined;
  const name = kind === 'Object' ? value.constructor?.name || 'object' : kind;
  return loss(
    withArticle(name),
    'stores as {}, because it has no public fields: pass plain data, or give it a toJSON()',
  );
}

/** An object without fields can only have state if its classes have members that read it. */
function hasOnlyHiddenState(value: object): boolean {
  if (Object.keys(value).length > 0) return false;
  let prototype: object | null = Object.getPrototypeOf(value);
  // The last one is the `Object.prototype` of some realm.
  for (; prototype !== null && Object.getPrototypeOf(prototype) !== null; prototype = Object.getPrototypeOf(prototype))
    if (Reflect.ownKeys(prototype).some((key) => key !== 'constructor')) return true;
  return false;
}

const withArticle = (name: string): string => `${/^[aeio]/i.test(name) ? 'an' : 'a'} ${name}`;
