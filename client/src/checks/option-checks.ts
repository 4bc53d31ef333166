/** Refuses the mistakes that types can't prevent, such as an unknown option, with an error that names the remedy. */
import { InvalidArgumentError } from '../errors/errors.ts';
import { habitsOf, suggestName } from './name-suggestions.ts';

/** The names of the options of a call. */
export interface OptionNames extends ReadonlySet<string> {
  /** The names of the boolean options. */
  readonly flags?: ReadonlySet<string>;
}

/** The names of all options of a kind, with `'flag'` for the booleans. The compiler reports a name that is missing. */
/* @__NO_SIDE_EFFECTS__ */
export function optionNames<Name extends PropertyKey>(
  names: Readonly<Record<Exclude<Name, symbol>, true | 'flag'>>,
): OptionNames {
  const flags = Object.entries(names).flatMap(([name, kind]) => (kind === 'flag' ? [name] : []));
  return Object.assign(new Set(Object.keys(names)), { flags: new Set(flags) });
}

/**
 * Checks the names of options, and the values of flags. An unknown option that is undefined asks for nothing, and passes.
 * @param call the signature to show in messages, such as `create(path, options)`
 * @throws InvalidArgumentError also if `options` is not an options object, for example a string or bytes
 */
export function checkOptions(call: string, options: object, names: OptionNames): void {
  if (!isOptions(options)) {
    const problem = `${call} takes an object with options, not ${nameOfKind(options)}`;
    const usage = habitsOf(names)?.usage;
    throw new InvalidArgumentError('options', usage === undefined ? problem : `${problem}: ${usage}`);
  }
  for (const name in options) {
    if (!names.has(name)) checkUnknown(call, options, name, names);
    else if (names.flags?.has(name)) checkFlag(call, name, Reflect.get(options, name));
  }
}

function checkUnknown(call: string, options: object, name: string, names: ReadonlySet<string>): void {
  if (names.has('signal') && isHandle(options)) return checkHandle(call, options, names);
  if (Reflect.get(options, name) === undefined) return;
  if (names.has('signal') && 'aborted' in options)
    throw new InvalidArgumentError('options', `${call} takes an object with options, not a signal: pass { signal }`);
  throw new InvalidArgumentError(name, `${call} has no option ${JSON.stringify(name)}: ${adviceFor(name, names)}`);
}

/** A job, a lock or an `AbortController`: an instance of a class, with a getter `signal`. The types let it pass as `{ signal }`. */
function isHandle(options: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(options);
  // Only the `Object.prototype` of some realm has no prototype.
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return false;
  let owner: object | null = options;
  while (owner !== null && !Object.hasOwn(owner, 'signal')) owner = Object.getPrototypeOf(owner);
  return owner !== null && Object.getOwnPropertyDescriptor(owner, 'signal')?.get !== undefined;
}

/** A job's `id` or `data` must not pass for the option of that name. */
function checkHandle(call: string, handle: object, names: ReadonlySet<string>): void {
  for (const name of names) {
    if (name === 'signal' || Reflect.get(handle, name) === undefined) continue;
    const problem = `${call} would take the ${name} of this ${handle.constructor.name} for an option`;
    throw new InvalidArgumentError('options', `${problem}: pass only its signal, as { signal }`);
  }
}

const isOptions = (given: unknown): boolean =>
  typeof given === 'object' && given !== null && !(given instanceof Uint8Array) && !Array.isArray(given);

/** A text such as `'false'` would count as true. @throws InvalidArgumentError unless it is a boolean, or undefined */
export function checkFlag(call: string, name: string, value: unknown): void {
  if (value === undefined || typeof value === 'boolean') return;
  const [given, remedy] =
    typeof value === 'string' ? ['a text', "write text === 'true'"] : [nameOfKind(value), 'write Boolean(value)'];
  throw new InvalidArgumentError(name, `${call} takes true or false, not ${given}: ${remedy}, or leave it out`);
}

/** Checks the options of a call that accepts only `signal`, and returns the signal. */
export function checkSignalOption(
  call: string,
  options: { readonly signal?: AbortSignal | undefined },
): AbortSignal | undefined {
  checkOptions(call, options, new Set(['signal']));
  return options.signal;
}

/** @throws InvalidArgumentError for an unknown event, whose listener would never be called */
export function checkEventName(name: unknown, names: ReadonlySet<string>): void {
  if (typeof name === 'string' && names.has(name)) return;
  const text = String(name);
  throw new InvalidArgumentError('event', `there is no event ${JSON.stringify(text)}: ${adviceFor(text, names)}`);
}

function adviceFor(name: string, names: ReadonlySet<string>): string {
  const advice = habitsOf(names)?.advice.get(name);
  if (advice !== undefined) return advice;
  const suggestion = suggestName(name, names);
  return suggestion === undefined ? `there are ${[...names].join(', ')}` : `did you mean ${suggestion}?`;
}

/** Describes the type of an unexpected value for a message. */
export const nameOfKind = (value: unknown): string => {
  if (value === null || value === undefined) return String(value);
  if (value instanceof Uint8Array) return 'bytes';
  if (typeof value === 'object' && 'then' in value) return 'a promise, which has to be awaited';
  if (Array.isArray(value)) return 'a list';
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`;
};

export function checkListener(listener: unknown): asserts listener is (...args: never[]) => unknown {
  if (typeof listener !== 'function') throw new InvalidArgumentError('listener', 'not a function');
}
