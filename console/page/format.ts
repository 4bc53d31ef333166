import { duration } from '../src/wording.ts';

export { duration };

const NUMBER = new Intl.NumberFormat('en', { maximumFractionDigits: 1 });
const TIME = new Intl.DateTimeFormat('sv', { timeStyle: 'medium' });
/** Swedish dates are ISO dates. */
const DATE = new Intl.DateTimeFormat('sv', { dateStyle: 'short', timeStyle: 'medium' });

export const number = (value: number | undefined): string =>
  value === undefined ? '–' : NUMBER.format(value < 100 ? value : Math.round(value));
export const time = (at: number): string => TIME.format(at);
/** Stored times may lie beyond the range of `Date`. */
export const date = (at: number): string =>
  Number.isNaN(new Date(at).getTime()) ? `${at} ms since 1970` : DATE.format(at);

export const ago = (at: number | undefined, now: number): string =>
  at === undefined ? '–' : `${duration(now - at)} ago`;

/** Leaves out the empty parts. */
export const joined = (...parts: (string | false | undefined)[]): string => parts.filter(Boolean).join(', ');

export function size(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log10(Math.max(1, bytes)) / 3));
  return `${number(bytes / 1000 ** power)} ${['B', 'kB', 'MB', 'GB', 'TB'][power]}`;
}

/** Cuts the UUID in a contender's name, which would push its sequence number out of sight. */
export const shortened = (path: string): string =>
  path.replace(/((?:^|\/)(?:_c_)?[0-9a-f]{4})[0-9a-f-]{28,32}(?=[-_][^/]*\d{10}$)/, '$1…');
