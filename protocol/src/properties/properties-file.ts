/**
 * The syntax of zoo.cfg: a Java properties file (`java.util.Properties.load`). A line is `key=value`, `key:value` or
 * `key value`; `#` or `!` starts a comment line; a backslash at the end of a line continues it, and elsewhere escapes
 * the next character (`\t`, `\n`, `\r`, `\f`, `\u0041`).
 */
import { shareClasses } from '../copies.ts';
import { isMisread, NOT_UTF8 } from '../text.ts';

/** One key with its value. */
export interface Property {
  readonly key: string;
  /** Trimmed as in Apache ZooKeeper: ASCII spaces and control characters only. */
  readonly value: string;
  /** The line that it starts on, from 1. */
  readonly line: number;
}

/** A syntax error: `\u` without four hex digits, or a line that was not UTF-8. */
export class PropertySyntaxError extends Error {
  override readonly name = 'PropertySyntaxError';
  readonly line: number;

  constructor(line: number, what: string) {
    super(what);
    this.line = line;
  }
}

shareClasses({ PropertySyntaxError });

/**
 * The properties in the order of the text, repeated keys included.
 * @throws PropertySyntaxError
 */
export function readProperties(text: string): Property[] {
  const properties: Property[] = [];
  for (const { logical, line } of logicalLines(text)) {
    if (logical === '' || isComment(logical)) continue;
    if (isMisread(logical)) throw new PropertySyntaxError(line, NOT_UTF8);
    const { key, value } = split(logical);
    properties.push({ key: withoutEscapes(key, line).trim(), value: trimmed(withoutEscapes(value, line)), line });
  }
  return properties;
}

/** A line with its continuation lines. */
export interface LogicalLine {
  /** Without indent and line end, joined with the lines that continue it. */
  readonly logical: string;
  /** The unchanged source text. */
  readonly source: string;
  /** The line that it starts on, from 1. */
  readonly line: number;
}

/** The whole text, including comments and empty lines. */
export function logicalLines(text: string): LogicalLine[] {
  const sources = text.split(/(?<=\n|\r(?!\n))/);
  const bare = (at: number): string => withoutIndent(sources[at] ?? '').replace(/[\r\n]+$/, '');
  const lines: LogicalLine[] = [];
  for (let at = 0; at < sources.length; at++) {
    const first = at;
    let [logical, last] = ['', bare(at)];
    // What is joined so far ends with an even number of backslashes, so the last line alone decides.
    while ((logical !== '' || !isComment(last)) && isContinued(last)) {
      logical += last.slice(0, -1);
      last = bare(++at);
    }
    logical += last;
    lines.push({ logical, source: sources.slice(first, at + 1).join(''), line: first + 1 });
  }
  return lines;
}

/** The key of a logical line. A malformed escape is no error here. */
export const readKey = (logical: string): string =>
  withoutEscapes(split(logical).key.replace(/(?<!\\)\\+u(?![0-9a-fA-F]{4})/g, 'u'), 0).trim();

/**
 * The lines whose value has a backslash that was hardly meant as an escape, if the value is a path. Java's own writer
 * puts one only before `\`, `:`, `=`, `#`, `!` and a space, and in `\u0041`. Scripts also escape `/`.
 */
export function linesWithLoneBackslash(text: string): ReadonlySet<number> {
  const found = logicalLines(text).filter(({ logical, source }) => {
    const { value } = split(logical);
    // Such a path is not one of Windows. A script has escaped more than it had to.
    if (/^\\?\//.test(value)) return false;
    const unescaped = value.replace(/\\([\\/:=#! ]|u[0-9a-fA-F]{4})/g, '');
    return unescaped.includes('\\') || ENDS_AT_DRIVE.test(source);
  });
  return new Set(found.map(({ line }) => line));
}

/** `dataDir=D:\` swallows the next line. */
const ENDS_AT_DRIVE = /^.*[=:\s][a-z]:\\$/im;

/** For a path that has lost its backslashes. */
export const BACKSLASH_REMEDY = 'in a path, write / or \\\\ for each backslash';

const isComment = (line: string): boolean => line.startsWith('#') || line.startsWith('!');

/** `String.trim` of Java. */
const trimmed = (text: string): string => text.replace(/^[\0- ]+|(?<![\0- ])[\0- ]+$/g, '');

const withoutIndent = (line: string): string => line.replace(/^[ \t\f]+/, '');

/** Ends with an odd number of backslashes. */
const isContinued = (line: string): boolean => (/(?<!\\)\\+$/.exec(line)?.[0].length ?? 0) % 2 === 1;

/** The key ends before the first `=`, `:` or white space that no backslash escapes. */
function split(logical: string): { key: string; value: string } {
  let end = 0;
  while (end < logical.length && !' \t\f=:'.includes(logical.charAt(end))) end += logical.charAt(end) === '\\' ? 2 : 1;
  return { key: logical.slice(0, end), value: logical.slice(end).replace(/^[ \t\f]*[=:]?[ \t\f]*/, '') };
}

const CONTROL: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' };

function withoutEscapes(text: string, line: number): string {
  return text.replace(/\\(u[0-9a-fA-F]{4}|.)/gs, (_, escaped: string) => {
    if (escaped.length > 1) return String.fromCharCode(Number.parseInt(escaped.slice(1), 16));
    if (escaped === 'u')
      throw new PropertySyntaxError(line, `\\u is not followed by four hex digits: ${BACKSLASH_REMEDY}`);
    return CONTROL[escaped] ?? escaped;
  });
}

/** Escapes a value, so that it keeps its backslashes and means the same in any encoding. Every path that we write needs it. */
export const toPropertyValue = (text: string): string =>
  text.replace(/[\\]/g, '\\\\').replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
