/**
 * Warns of values that `JSON.stringify` silently empties, drops or changes. It is no error, because a program may not
 * need that part. Dates, undefined, the methods of a class, and what a `toJSON` returns are ordinary.
 */
import { getOrCreate, warnOfMistake } from 'zookeeper-client-ts/internal';
import { kindOf } from './read-back.ts';

interface Loss {
  /** From the root, such as `.items[].tags`. */
  readonly place: string;
  readonly type: string;
  /** What JSON does, and the remedy. */
  readonly advice: string;
}

/** Keys and paths may be data, so places are unbounded in number. */
const PLACES_OF_TYPE_MAX = 50;
const TYPES_MAX = 100;
const LOSSES_OF_OBJECT_MAX = 10;
const PLACE_LENGTH_MAX = 300;

const warnedPlaces = new Map<string, Set<string>>();

/**
 * Call it after `JSON.stringify` has accepted the value, which excludes cycles. It warns once for each place and type.
 * @param root the program's name for the value, such as `data`
 * @param path of the recipe that stores it
 */
export function warnOfJsonLosses(value: unknown, root: string, path: string | undefined): void {
  let losses: readonly Loss[] | undefined;
  try {
    losses = lossesOf(value);
  } catch {
    // A getter has refused a second read, or the stack is full. The JSON is made, and a check must not fail the write.
  }
  if (losses === undefined) return;
  for (const { place, type, advice } of losses) {
    if (warnedPlaces.size === TYPES_MAX && !warnedPlaces.has(type)) continue;
    const places = getOrCreate(warnedPlaces, type, () => new Set());
    const where = `${root}${place}${path === undefined ? '' : ` for ${path}`}`.slice(0, PLACE_LENGTH_MAX);
    if (places.size === PLACES_OF_TYPE_MAX || places.has(where)) continue;
    places.add(where);
    warnOfMistake(`${where} is ${type}, which JSON ${advice}`, warnOfJsonLosses);
  }
}

/** Small, so that V8 inlines it into the loops. Ordinary data allocates nothing: a place is made on the way back. */
const lossesOf = (value: unknown): readonly Loss[] | undefined =>
  typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value) ? undefined : lossesOfOther(value);

function lossesOfOther(value: unknown): readonly Loss[] | undefined {
  if (typeof value === 'object' && value !== null) {
    const { toJSON, then } = value as { readonly toJSON?: unknown; readonly then?: unknown };
    if (typeof then === 'function') return loss('a promise', 'stores without its value: await it first');
    if (typeof toJSON === 'function') return lossOfOwnJson(value);
    if (Array.isArray(value)) return lossesOfList(value);
    const isPlain = Object.getPrototypeOf(value) === Object.prototype;
    return (isPlain ? undefined : lossOfInstance(value)) ?? lossesOfFields(value);
  }
  if (typeof value === 'number') return loss(String(value), 'stores as null: pass a finite number, null or a text');
  if (typeof value === 'function' && !('toJSON' in value))
    return loss('a function', 'leaves out: call it and pass its result, or pass a name for it');
  return typeof value === 'symbol' ? loss('a symbol', 'leaves out: pass a text') : undefined;
}

const loss = (type: string, advice: string): Loss[] => [{ place: '', type, advice }];

const below = (step: string, losses: readonly Loss[]): Loss[] =>
  losses.map((each) => ({ ...each, place: `${step}${each.place}` }));

/** Items are alike, so the first faulty one stands for all. */
function lossesOfList(list: readonly unknown[]): readonly Loss[] | undefined {
  for (let index = 0; index < list.length; index++) {
    const losses = lossesOf(list[index]);
    if (losses !== undefined) return below('[]', losses);
  }
  return undefined;
}

function lossesOfFields(object: object): readonly Loss[] | undefined {
  let found: Loss[] | undefined;
  for (const key in object) {
    // biome-ignore lint/suspicious/noPrototypeBuiltins: V8 removes this form of the test from a for-in loop
    if (!Object.prototype.hasOwnProperty.call(object, key)) continue;
    const losses = lossesOf((object as Record<string, unknown>)[key]);
    if (losses === undefined) continue;
    found = [...(found ?? []), ...below(toStep(key), losses)];
    if (found.length >= LOSSES_OF_OBJECT_MAX) break;
  }
  return found;
}

/** A key that looks like an id or an address is data. All such keys are one place, and stay out of the log. */
const toStep = (key: string): string => (/^[a-z_$][a-z_$-]*\d{0,2}[a-z_$]*$/i.test(key) ? `.${key}` : '[…]');

const BYTES = "does not store as bytes: pass a text, such as Buffer.from(bytes).toString('base64')";

function lossOfOwnJson(value: object): Loss[] | undefined {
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
function lossOfInstance(value: object): Loss[] | undefined {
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
