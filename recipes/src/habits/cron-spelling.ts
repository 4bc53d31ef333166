/**
 * Rewrites what node-cron and `cron` accept and we don't, for the message of the refusal. We don't accept it, because
 * expressions are stored, and instances of earlier versions must read them.
 */

const ALIASES: ReadonlyMap<string, string> = new Map([
  ['@secondly', '* * * * * *'],
  ['@minutely', '* * * * *'],
  ['@weekdays', '0 0 * * MON-FRI'],
  ['@weekends', '0 0 * * SAT,SUN'],
]);

interface Field {
  readonly min: number;
  readonly max: number;
  readonly names?: readonly string[];
}

const MONTHS = 'january february march april may june july august september october november december';
const WEEKDAYS = 'sunday monday tuesday wednesday thursday friday saturday';

const FIELDS: readonly Field[] = [
  { min: 0, max: 59 },
  { min: 0, max: 59 },
  { min: 0, max: 23 },
  { min: 1, max: 31 },
  { min: 1, max: 12, names: MONTHS.split(' ') },
  { min: 0, max: 6, names: WEEKDAYS.split(' ') },
];

/** The same times without aliases, long names, and ranges that wrap around. It may still be invalid. */
export function respell(cron: string): string {
  const texts = cron.trim().toLowerCase().split(/\s+/);
  const fields = FIELDS.slice(-texts.length);
  const respellField = (text: string, index: number): string => {
    const field = fields[index];
    return field === undefined ? text : text.replace(/[^,]+/g, (part) => respellPart(part, field));
  };
  return ALIASES.get(texts.join(' ')) ?? texts.map(respellField).join(' ').toUpperCase();
}

function respellPart(part: string, { min, max, names = [] }: Field): string {
  const short = part.replace(/[a-z]+/g, (word) => (names.includes(word) ? word.slice(0, 3) : word));
  const [, first, last, step = 1] = /^(\w+)-(\w+)(?:\/([1-9]\d*))?$/.exec(short) ?? [];
  const toNumber = (text: string | undefined): number => {
    const index = names.findIndex((name) => name.slice(0, 3) === text);
    return index < 0 ? Number(text) : min + index;
  };
  const [from, to] = [toNumber(first), toNumber(last)];
  if (!(min <= to && to < from && from <= max)) return short;
  if (step === 1) return `${toRange(from, max)},${toRange(min, to)}`;
  const size = max - min + 1;
  const length = Math.floor((to + size - from) / Number(step)) + 1;
  return Array.from({ length }, (_, index) => min + ((from - min + index * Number(step)) % size)).join();
}

const toRange = (from: number, to: number): string => (from === to ? `${from}` : `${from}-${to}`);
