/**
 * How Apache ZooKeeper reads the value of a setting. The keys of zoo.cfg are strict (`Integer.parseInt`). Java
 * properties are lenient (`Integer.getInteger`, `Boolean.getBoolean`): a value that can't be read counts as not set.
 */

/**
 * Stores a value in the draft.
 * @returns a warning if the value isn't used as written
 * @throws SettingError
 */
export type Reader<Draft> = (value: string, draft: Draft) => string | undefined;

/** A value that stops the start. The message names neither key nor place. */
export class SettingError extends Error {
  override readonly name = 'SettingError';
}

const INT_MAX = 0x7fff_ffff;
const INT_MIN = -0x8000_0000;

/** Parses a decimal or `0x` hexadecimal integer. The default range is 32 bits. */
export function wholeNumber(text: string, { min = INT_MIN, max = INT_MAX } = {}): number {
  if (!/^([+-]?\d+|0[xX][0-9a-fA-F]+)$/.test(text)) throw new SettingError(`"${text}" is not a whole number`);
  const value = Number(text);
  if (value < min || value > max) throw new SettingError(`${value} is not between ${min} and ${max}`);
  return value;
}

/** A number of zoo.cfg; anything else stops the start. */
export const strictNumber =
  <Draft>(take: (draft: Draft, value: number) => void, limits: { min?: number; max?: number } = {}): Reader<Draft> =>
  (text, draft) => {
    take(draft, wholeNumber(text, limits));
    return undefined;
  };

/** A number of a Java property; anything else counts as not set. */
export const lenientNumber =
  <Draft>(take: (draft: Draft, value: number) => void, max: number = INT_MAX): Reader<Draft> =>
  (text, draft) => {
    const value = decoded(text);
    if (value === undefined || Math.abs(value) > max) return `"${text}" is not a whole number: the default counts`;
    take(draft, value);
    return undefined;
  };

/** `Long.decode`: decimal, hexadecimal behind `0x` or `#`, octal behind `0`. */
function decoded(text: string): number | undefined {
  const [, sign, hex, octal, decimal] =
    /^([+-]?)(?:(?:0[xX]|#)([0-9a-fA-F]+)|0([0-7]+)|(0|[1-9]\d*))$/.exec(text) ?? [];
  const digits = hex ?? octal ?? decimal;
  if (digits === undefined) return undefined;
  const value = Number.parseInt(digits, hex !== undefined ? 16 : octal !== undefined ? 8 : 10);
  return sign === '-' ? -value : value;
}

/** `true` or `false`, in any case; anything else stops the start. */
export const strictFlag =
  <Draft>(take: (draft: Draft, value: boolean) => void): Reader<Draft> =>
  (text, draft) => {
    const value = text.toLowerCase();
    if (value !== 'true' && value !== 'false') throw new SettingError(`"${text}" is neither true nor false`);
    take(draft, value === 'true');
    return undefined;
  };

/** `true` in any case; anything else is false. */
export const lenientFlag =
  <Draft>(take: (draft: Draft, value: boolean) => void): Reader<Draft> =>
  (text, draft) => {
    const value = text.toLowerCase();
    take(draft, value === 'true');
    return value === 'true' || value === 'false' ? undefined : `"${text}" counts as false: only true is true`;
  };

/** Marks the warning for a line that may be meant as a protection. See `withOpenness`. */
export const PROTECTS_NOTHING = 'protects nothing';

/** Whether the value of a demand for logins or TLS may mean yes, although Java reads it as false. */
export const isUnclearDemand = (text: string): boolean => !/^(true$|["']*($|(false|no|off|0)\b))/i.test(text);

export const unclearDemand = (text: string): string =>
  `"${text}" is neither true nor false, and would leave the server open: write only true or false`;

/** A {@link lenientFlag} that demands logins or TLS. */
export const demandFlag =
  <Draft>(take: (draft: Draft, value: boolean) => void): Reader<Draft> =>
  (text, draft) => {
    if (isUnclearDemand(text)) throw new SettingError(unclearDemand(text));
    return lenientFlag(take)(text, draft);
  };

/** A text that must not be empty. */
export const strictText =
  <Draft>(take: (draft: Draft, value: string) => void): Reader<Draft> =>
  (text, draft) => {
    if (text === '') throw new SettingError('is empty');
    take(draft, text);
    return undefined;
  };

export const anyText =
  <Draft>(take: (draft: Draft, value: string) => void): Reader<Draft> =>
  (text, draft) => {
    take(draft, text);
    return undefined;
  };

/** Removes the brackets of an IPv6 address. An empty name means localhost, as in Apache ZooKeeper. */
export const hostOf = (text: string): string => (text === '' ? 'localhost' : text.replace(/^\[(.*)\]$/, '$1'));
