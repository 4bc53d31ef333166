/** The layout of the text that `jobs` and `schedule` print. */

import { span, type Trouble } from 'zookeeper-console-ts/internal';
import { printable } from 'zookeeper-protocol-ts/internal';

type Cell = string | number | undefined;

const CELL_LENGTH_MAX = 300;

/** Aligns the columns, and leaves out those in which no row has a value. Nothing without rows. */
export function table(head: readonly string[], rows: readonly (readonly Cell[])[]): string[] {
  const columns = head.flatMap((_, at) => (rows.some((row) => row[at] !== undefined) ? [at] : []));
  if (columns.length === 0) return [];
  const cells = [head, ...rows].map((row) =>
    columns.map((at) => printable(String(row[at] ?? '-'), { lengthMax: CELL_LENGTH_MAX })),
  );
  const widths = columns.map((_, at) => cells.reduce((width, row) => Math.max(width, row[at]?.length ?? 0), 0));
  return cells.map((row) =>
    row
      .map((cell, at) => cell.padEnd(widths[at] ?? 0))
      .join('  ')
      .trimEnd(),
  );
}

/** A line for each field that has a value. */
export function fields(values: Readonly<Record<string, Cell>>): string[] {
  const given = Object.entries(values).filter(([, value]) => value !== undefined);
  const width = given.reduce((longest, [name]) => Math.max(longest, name.length), 0);
  return given.map(([name, value]) => `${name.padEnd(width)}  ${value}`);
}

/** With an empty line between those that have lines. */
export const paragraphs = (...parts: readonly string[][]): string[] =>
  parts.filter((lines) => lines.length > 0).flatMap((lines, at) => (at === 0 ? lines : ['', ...lines]));

export const troubleLines = (troubles: readonly Trouble[]): string[] =>
  troubles.length === 0
    ? ['Nothing needs attention.']
    : troubles.map(({ level, text }) => `${level.toUpperCase()}: ${text}`);

/** In UTC. Any client may have written the number, so it need not be a time. */
export const timeText = (ms: number | undefined): string | undefined =>
  ms === undefined ? undefined : (new Date(ms).toJSON()?.replace(/\.\d+Z$/, 'Z') ?? String(ms));

export const spanText = (ms: number | undefined): string | undefined => (ms === undefined ? undefined : span(ms));

export function timingText(timing: {
  readonly cron?: string | undefined;
  readonly timeZone?: string | undefined;
  readonly everyMs?: number | undefined;
}): string | undefined {
  const { cron, timeZone = 'UTC', everyMs } = timing;
  if (cron !== undefined) return `${cron} (${timeZone})`;
  return everyMs === undefined ? undefined : `every ${span(everyMs)}`;
}
