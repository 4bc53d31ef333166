/** What happened in one run, for people. Two runs of a seed must have the same story, apart from printed text. */
import { inspect } from 'node:util';
import { printable } from 'zookeeper-protocol-ts/internal';

export interface Line {
  readonly atMs: number;
  /** A process, a service or a server. */
  readonly who: string;
  /**
   * - `healing`: the end of a fault.
   * - `life`: a start, an end, a connection state or an ownership.
   * - `work`: a job, a message, a tick or the work for a key begins or ends.
   * - `action`: a call of a service.
   * - `print`: a line that the program has printed.
   * - `log`: a line that our client has printed.
   * - `request`: a request to the servers. It is shown only where two runs differ in it.
   */
  readonly kind: 'fault' | 'healing' | 'life' | 'work' | 'action' | 'print' | 'log' | 'request';
  /** A call gets its result later. */
  text: string;
  /** Where the same work has begun before, without an orderly end. */
  repeats?: Line | undefined;
}

const TEXT_LENGTH_MAX = 200;
/** A short story has all faults, and this many other lines. */
const LAST_LINES = 10;
const LIFE_LINES = 12;
const WORK_LINES = 4;
const REPEATS = 3;

export const toSeconds = (ms: number): string => `${(ms / 1000).toFixed(ms < 1000 ? 3 : 1)} s`;

export function toText(value: unknown): string {
  if (typeof value === 'number' || value === undefined) return String(value);
  if (typeof value === 'function') return '[function]';
  return inspect(value, { depth: 2, breakLength: Number.POSITIVE_INFINITY, compact: true, maxArrayLength: 10 });
}

/** Stacks differ between runs, and between versions of Node. */
export const withoutStack = (text: string): string => text.replace(/(^|\n)\s+at .*/g, '');

export function format(lines: readonly Line[], shown: ReadonlySet<Line> = new Set(lines)): string[] {
  const width = [...shown].reduce((widest, { who }) => Math.max(widest, who.length), 0);
  const texts: string[] = [];
  let omitted = 0;
  for (const line of lines) {
    if (!shown.has(line)) omitted++;
    else {
      if (omitted > 0) texts.push(`${'…'.padStart(11)}  ${omitted} ${omitted === 1 ? 'line' : 'lines'}`);
      omitted = 0;
      const text = printable(`${line.kind === 'fault' ? 'FAULT ' : ''}${line.text}`, { lengthMax: TEXT_LENGTH_MAX });
      texts.push(`${(line.atMs / 1000).toFixed(3).padStart(9)} s  ${printable(line.who).padEnd(width)}  ${text}`);
    }
  }
  return texts;
}

export const wholeStory = (story: readonly Line[]): string[] => format(story.filter(({ kind }) => kind !== 'request'));

/** The faults and what they interrupted, how each process began and ended its part, repeated work, and the last events. */
export function shortStory(story: readonly Line[]): string[] {
  const lines = story.filter(({ kind }) => kind !== 'request');
  const shown = new Set([
    ...lines.filter(({ kind }) => kind !== 'work').slice(-LAST_LINES),
    ...lines.filter(({ kind }) => kind === 'work').slice(-WORK_LINES),
    ...lines.flatMap((line) => (line.repeats === undefined ? [] : [line.repeats, line])).slice(-2 * REPEATS),
    ...lines.filter(({ kind }) => kind === 'life').slice(-LIFE_LINES),
  ]);
  const latestActions = new Map<string, Line>();
  let actors = new Set<string>();
  for (const line of lines) {
    if (line.kind === 'fault' || line.kind === 'healing') {
      shown.add(line).add(latestActions.get(line.who) ?? line);
      actors = new Set();
    } else if (line.kind === 'action' || line.kind === 'print') {
      if (!actors.has(line.who)) shown.add(line);
      actors.add(line.who);
      latestActions.set(line.who, line);
    }
  }
  return format(lines, shown);
}

/** Loggers keep state in their modules, such as the time of their last line. What they print has no effect on a run. */
export const comparable = (story: readonly Line[]): Line[] =>
  story.filter(({ kind }) => kind !== 'print' && kind !== 'log');

/** The index of the first line in which two stories differ, or -1. */
export function firstDifference(first: readonly Line[], second: readonly Line[]): number {
  const longer = first.length > second.length ? first : second;
  return longer.findIndex((_line, at) => {
    const [a, b] = [first[at], second[at]];
    return a?.atMs !== b?.atMs || a?.who !== b?.who || a?.text !== b?.text;
  });
}
