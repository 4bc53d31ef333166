/**
 * Detects usage mistakes that types cannot prevent. A definite mistake throws. A probable mistake emits one process
 * warning (`process.on('warning')`, `--trace-warnings`, `--no-warnings`).
 */
import { isMisreadFlag } from 'zookeeper-protocol-ts/internal';
import { InvalidArgumentError } from './errors.ts';
import { ITEM_BYTES, WARNED_BYTES_MAX } from './limits.ts';
import { habitsOf, suggestName } from './name-suggestions.ts';

const warned = new Set<string>();
let warnedBytes = 0;

type AnyFunction = (...args: never[]) => unknown;

/**
 * Captures a warning and its stack now, for a later call of {@link warnOfMistake}.
 * @param above the function whose callers its stack begins with
 */
export function toWarning(message: string, above: AnyFunction): Error {
  const warning = new Error(message);
  warning.name = 'ZooKeeperWarning';
  Error.captureStackTrace(warning, above);
  return warning;
}

/** @param above the function whose callers the stack begins with */
export function warnOfMistake(mistake: string | Error, above: AnyFunction = warnOfMistake): void {
  const warning = typeof mistake === 'string' ? toWarning(mistake, above) : mistake;
  if (warned.has(warning.message)) return;
  // Warnings that name a path are unbounded in number.
  if (warnedBytes >= WARNED_BYTES_MAX) {
    warned.clear();
    warnedBytes = 0;
  }
  warnedBytes += ITEM_BYTES + warning.message.length;
  warned.add(warning.message);
  process.emitWarning(warning);
}

/** The names of the options of a call. */
export interface OptionNames extends ReadonlySet<string> {
  /** The names of the boolean options. */
  readonly flags?: ReadonlySet<string>;
}

/** The names of all options of a kind, with `'flag'` for the booleans. The compiler reports a name that is missing. */
export function optionNames<Name extends PropertyKey>(
  names: Readonly<Record<Exclude<Name, symbol>, true | 'flag'>>,
): OptionNames {
  const flags = Object.entries(names).flatMap(([name, kind]) => (kind === 'flag' ? [name] : []));
  return Object.assign(new Set(Object.keys(names)), { flags: new Set(flags) });
}

/**
 * Warns of options with unknown names, and checks the values of flags.
 * @param call the signature to show in messages, such as `create(path, options)`
 * @throws InvalidArgumentError if `options` is not an options object, for example a string or bytes
 */
export function checkOptions(call: string, options: object, names: OptionNames): void {
  if (!isOptions(options)) {
    const problem = `${call} takes an object with options, not ${nameOfKind(options)}`;
    const usage = habitsOf(names)?.usage;
    throw new InvalidArgumentError('options', usage === undefined ? problem : `${problem}: ${usage}`);
  }
  for (const name in options) {
    if (!names.has(name)) warnOfUnknown(call, name, names);
    else if (names.flags?.has(name)) checkFlag(call, name, Reflect.get(options, name));
  }
}

/**
 * {@link checkOptions} for a call that would do harm if it ignored an option, such as a deletion with a filter.
 * @throws InvalidArgumentError also for an unknown name
 */
export function checkOptionsStrictly(call: string, options: object, names: OptionNames): void {
  for (const name in isOptions(options) ? options : {}) {
    if (names.has(name)) continue;
    const advice = hintFor(name, names);
    throw new InvalidArgumentError(name, `${call} knows only ${[...names].join(', ')}${advice ? `: ${advice}` : ''}`);
  }
  checkOptions(call, options, names);
}

const isOptions = (given: unknown): boolean =>
  typeof given === 'object' && given !== null && !(given instanceof Uint8Array) && !Array.isArray(given);

/**
 * A flag that is not a boolean counts by its truthiness, with a warning.
 * @throws InvalidArgumentError for a truthy string that means false, such as `'false'` or `'0'`
 */
export function checkFlag(call: string, name: string, value: unknown): void {
  if (value === undefined || typeof value === 'boolean') return;
  if (isMisreadFlag(value)) {
    throw new InvalidArgumentError(name, `the text ${JSON.stringify(value)} would count as true: pass a boolean`);
  }
  warnOfMistake(`the option ${name} of ${call} takes true or false, not ${nameOfKind(value)}`, checkFlag);
}

/** Checks the options of a call that accepts only `signal`, and returns the signal. */
export function checkSignalOption(
  call: string,
  options: { readonly signal?: AbortSignal | undefined },
): AbortSignal | undefined {
  checkOptions(call, options, new Set(['signal']));
  return options.signal;
}

function warnOfUnknown(call: string, name: string, names: ReadonlySet<string>): void {
  warnOfMistake(
    `${call} has no option ${JSON.stringify(name)}, which is ignored: ${adviceFor(name, names)}`,
    checkOptions,
  );
}

/**
 * Warns of an unknown event name, whose listener would never be called.
 * @param above the function whose callers the warning names
 */
export function checkEventName(name: unknown, names: ReadonlySet<string>, above: AnyFunction): void {
  if (typeof name === 'string' && names.has(name)) return;
  warnOfMistake(`there is no event ${JSON.stringify(name)} to listen for: ${adviceFor(String(name), names)}`, above);
}

const adviceFor = (name: string, names: ReadonlySet<string>): string =>
  hintFor(name, names) ?? `there are ${[...names].join(', ')}`;

function hintFor(name: string, names: ReadonlySet<string>): string | undefined {
  const advice = habitsOf(names)?.advice.get(name);
  if (advice !== undefined) return advice;
  const suggestion = suggestName(name, names);
  return suggestion && `did you mean ${suggestion}?`;
}

/** Describes the type of an unexpected value for a message. */
export const nameOfKind = (value: unknown): string => {
  if (value === null || value === undefined) return String(value);
  if (value instanceof Uint8Array) return 'bytes';
  if (typeof value === 'object' && 'then' in value) return 'a promise, which has to be awaited';
  if (Array.isArray(value)) return 'a list';
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`;
};
