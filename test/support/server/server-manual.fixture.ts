/** Reads the defaults and limits that the manual states, so that tests compare the server with the pages themselves. */
import { readFileSync } from 'node:fs';

/** The text of all pages about the server's settings, limits and commands. */
export const page = [
  'reference/server',
  'operate/server',
  'migrate/from-apache',
  'internals/server',
  'internals/server-details',
]
  .map((name) => readFileSync(new URL(`../../../docs/${name}.md`, import.meta.url), 'utf8'))
  .join('\n');

const cellsOf = (line: string): string[] =>
  line
    .split(/(?<!\\)\|/)
    .slice(1, -1)
    .map((cell) => cell.trim());

/** The rows of all tables. Each maps the column headings to its cells. */
export const rows: Partial<Record<string, string>>[] = (page.match(/(^\|.*\n)+/gm) ?? []).flatMap((table) => {
  const [headings = [], , ...body] = table.trim().split('\n').map(cellsOf);
  return body.map((cells) => Object.fromEntries(headings.map((heading, index) => [heading, cells[index]])));
});

const UNITS: Record<string, number> = { '': 1, s: 1000, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30 };

/** Converts `10 s` to milliseconds and `4 MiB` to bytes. zoo.cfg writes `none` as 0. */
export function amountOf(text: string | undefined): number {
  if (text === 'none') return 0;
  const [, digits, unit = ''] = /^([\d. ]+)(\w*)$/.exec(text ?? '') ?? [];
  const factor = UNITS[unit];
  if (digits === undefined || factor === undefined) throw new Error(`the server's manual: "${text}" is not an amount`);
  return Number(digits.replaceAll(' ', '')) * factor;
}

/** The default in the table row of this limit. */
export const limit = (name: string): number => amountOf(rows.find((row) => row.limit === name)?.default);

/** The amount in the first group of a sentence. */
export const stated = (sentence: RegExp): number => amountOf(sentence.exec(page.replaceAll('\n', ' '))?.[1]);
