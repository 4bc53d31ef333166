import { emitWarning, printable, surviveFailedOutput } from 'zookeeper-protocol-ts/internal';
import { AUDIT_LOGGER, VALUE_LENGTH_MAX } from '../admin/audit-log.ts';
import type { RunLog, RunLogFields, RunLogLevel } from '../ports.ts';
import type { LineOutput } from './run-log-output.ts';

/** Least important first. */
const LEVELS = ['debug', 'info', 'warn', 'error'] as const;
type Level = (typeof LEVELS)[number];

export interface TextRunLogOptions {
  /** The server id; undefined for a standalone server. */
  readonly myid?: number | undefined;
  readonly output: LineOutput;
  /** `json`: one object a line, with its fields. Default: `text`. */
  readonly format?: 'text' | 'json';
  /** Less important lines are left out, except those of the audit log. Default: `info`. */
  readonly level?: Level;
  /** The time of a line. Default: the present. */
  readonly now?: () => Date;
}

/**
 * Writes the run log in Apache ZooKeeper's format, so that existing log parsers work:
 *
 *     2026-11-23 03:01:02,123 [myid:1] - INFO  - serving on 0.0.0.0:2181
 *
 * The time is local. An event is one line of printable text. After failed writes, the log reports how many lines were
 * lost.
 */
export class TextRunLog implements RunLog {
  readonly #myid: number | undefined;
  readonly #format: 'text' | 'json';
  readonly #level: Level;
  readonly #output: LineOutput;
  readonly #now: () => Date;
  #missing = 0;

  constructor({ myid, output, format = 'text', level = 'info', now = () => new Date() }: TextRunLogOptions) {
    this.#myid = myid;
    this.#format = format;
    this.#level = level;
    this.#output = output;
    this.#now = now;
  }

  /** Writes a line at any level, for what the operator can't learn elsewhere. */
  announce(line: string): void {
    this.#add('info', line, {});
  }

  debug(line: string): void {
    if (this.#level === 'debug') this.#add('debug', line, {});
  }

  info(line: string): void {
    this.logWithFields('info', line, {});
  }

  warn(line: string): void {
    this.logWithFields('warn', line, {});
  }

  error(line: string): void {
    this.logWithFields('error', line, {});
  }

  logWithFields(level: RunLogLevel, line: string, fields: RunLogFields): void {
    const isWanted = LEVELS.indexOf(level) >= LEVELS.indexOf(this.#level);
    if (isWanted || fields.logger === AUDIT_LOGGER) this.#add(level, line, fields);
  }

  #add(level: Level, line: string, fields: RunLogFields): void {
    if (this.#missing > 0 && this.#write('warn', `${this.#missing} lines could not be written here`, {})) {
      this.#missing = 0;
    }
    if (!this.#write(level, line, fields)) this.#missing++;
  }

  #write(level: Level, givenLine: string, givenFields: RunLogFields): boolean {
    const { line, fields } = printableEntry(givenLine, givenFields);
    const [time, myid] = [this.#now(), this.#myid];
    if (this.#format === 'json')
      return this.#output(`${JSON.stringify({ time, level, myid, ...fields, msg: line })}\n`);
    return this.#output(`${timestamp(time)} [myid:${myid ?? ''}] - ${level.toUpperCase().padEnd(5)} - ${line}\n`);
  }
}

/** Has room for an audit line with three values of the greatest length. */
const LINE_LENGTH_MAX = 4 * VALUE_LENGTH_MAX;

/** Any line may quote a client or a peer. All are escaped and cut here, so the code that logs need not think of it. */
function printableEntry(line: string, fields: RunLogFields): { line: string; fields: RunLogFields } {
  // Tabs separate the values of an audit line, which are escaped already.
  const keeps = fields.logger === AUDIT_LOGGER ? '\t' : '';
  const values = Object.entries(fields).map(([name, value]) => [
    name,
    typeof value === 'string' ? printable(value, { lengthMax: VALUE_LENGTH_MAX }) : value,
  ]);
  return {
    line: printable(line.replace(/\r\n|[\r\n]/g, '\\n'), { keeps, lengthMax: LINE_LENGTH_MAX }),
    fields: Object.fromEntries(values),
  };
}

/**
 * Wraps a program's run log, which gets only printable lines and fields. If the log throws or rejects, the server
 * continues and Node prints one warning.
 */
export function withoutFailures(runLog: RunLog): RunLog {
  let hasFailed = false;
  const onFailure = (error: unknown): void => {
    if (!hasFailed) emitWarning(`the run log of a ZooKeeper server fails, and the server goes on: ${error}`);
    hasFailed = true;
  };
  const guarded = (level: Level, givenLine: string, givenFields: RunLogFields = {}): void => {
    try {
      const { line, fields } = printableEntry(givenLine, givenFields);
      // A logger may be asynchronous.
      const result =
        runLog.logWithFields && level !== 'debug' ? runLog.logWithFields(level, line, fields) : runLog[level]?.(line);
      void Promise.resolve(result).catch(onFailure);
    } catch (error) {
      onFailure(error);
    }
    surviveFailedOutput();
  };
  return {
    debug: (line) => guarded('debug', line),
    info: (line) => guarded('info', line),
    warn: (line) => guarded('warn', line),
    error: (line) => guarded('error', line),
    logWithFields: guarded,
  };
}

function timestamp(time: Date): string {
  const two = (value: number): string => String(value).padStart(2, '0');
  const date = `${time.getFullYear()}-${two(time.getMonth() + 1)}-${two(time.getDate())}`;
  const clock = `${two(time.getHours())}:${two(time.getMinutes())}:${two(time.getSeconds())}`;
  return `${date} ${clock},${String(time.getMilliseconds()).padStart(3, '0')}`;
}
