/**
 * Logging. An outage gives one line when it begins and one when it ends, at the levels that are on in production. Each
 * attempt, retry and reason in between is at the level `debug` (CURATOR-272, CURATOR-313, CURATOR-72).
 */
import setUpDebug from 'debug/src/common.js';
import { printable, surviveFailedOutput } from 'zookeeper-protocol-ts/internal';
import { checkMethods } from '../checks/check-methods.ts';
import { describeFailure, messageOf, readFailure } from '../errors/failure.ts';
import { publishCaught } from './story-channels.ts';

/**
 * Takes lines of text: `console`, a pino logger and most others will do. What it throws goes to the standard
 * error output, with the line.
 *
 * A line has at most 8,192 characters. Control characters appear as `\u001b`; only an error keeps the line ends of its
 * stack. An outage logs one line when it begins, one when it ends, and one if the session was lost. A long wait is
 * logged once for each client and path.
 *
 * Without a logger, errors, losses and long waits go to the standard error output. `DEBUG` selects more lines:
 * `zookeeper:framework`, `zookeeper:session`, `zookeeper:listener` and `zookeeper:recipe`.
 */
export interface Logger {
  debug(line: string): void;
  info(line: string): void;
  warn(line: string): void;
  error(line: string): void;
  /**
   * Whether a level is enabled, as in pino and winston. Recipes build no lines for a disabled level. Default: all are
   * enabled.
   */
  isLevelEnabled?(level: LogLevel): boolean;
  /**
   * Receives each line with its fields, in place of the four methods. See {@link pinoLogger} and {@link winstonLogger}.
   */
  logWithFields?(level: LogLevel, line: string, fields: LogFields): void;
}

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

/**
 * What a line is about, as values for JSON: `session` (in hex), `server` and `state`. Recipes add `recipe`, `path` and
 * `namespace`. Locks and leaderships add `event`, `id`, `znode`, `token`, `durationMs` and `reason`. Queues add `item`.
 * A failure of the program's code adds `attempt`, or a listener's `event`.
 */
export type LogFields = Readonly<Record<string, string | number | boolean | undefined>>;

/** A line and its fields. The line is complete by itself, because most loggers receive no fields. */
export type LogEntry = LogFields & { readonly line: string };

/** In characters. A line has room for an error with its stack. */
const LINE_LENGTH_MAX = 8192;
const FIELD_LENGTH_MAX = 1024;

/**
 * Writes one line. It may quote a server or another client, so it is escaped and cut. Only an error keeps its line
 * ends, for its stack. A logger of text never receives the fields: `console` would print them.
 */
export function log(logger: Logger, level: LogLevel, text: string, fields: LogFields = {}): void {
  const line = printable(text, { keeps: level === 'error' ? '\n\t' : '', lengthMax: LINE_LENGTH_MAX });
  try {
    const written: unknown =
      logger.logWithFields === undefined
        ? logger[level](line)
        : logger.logWithFields(level, line, printableFields(fields));
    if (written instanceof Promise) written.catch((error: unknown) => onLoggerError(error, line));
  } catch (error) {
    onLoggerError(error, line);
  }
  surviveFailedOutput();
}

/** Lines are written in the middle of state changes, which a broken logger must not interrupt. */
function onLoggerError(error: unknown, line: string): void {
  publishCaught(error, { line: 'the logger threw' });
  const text = `the logger threw: ${describeFailure(readFailure(error), { stack: true })}\nits line: ${line}`;
  try {
    debugLogger('zookeeper:framework').error(printable(text, { keeps: '\n\t', lengthMax: LINE_LENGTH_MAX }));
  } catch {
    // The standard error output has failed too, so nobody is left to notify.
  }
}

const printableFields = (fields: LogFields): LogFields =>
  Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [
      name,
      typeof value === 'string' ? printable(value, { lengthMax: FIELD_LENGTH_MAX }) : value,
    ]),
  );

export function isLogging(logger: Logger, level: LogLevel): boolean {
  try {
    return logger.isLevelEnabled?.(level) ?? true;
  } catch (error) {
    onLoggerError(error, `is ${level} enabled?`);
    return true;
  }
}

type LevelFilter = Pick<Logger, 'isLevelEnabled'>;

/** Logs with fields to pino, or to another logger that takes `info(fields, line)`. */
export function pinoLogger(pino: Record<LogLevel, (fields: object, line: string) => void> & LevelFilter): Logger {
  checkMethods(pino, 'logger', LEVELS);
  return toLogger(
    (level, line, fields) => pino[level](fields, line),
    (level) => pino.isLevelEnabled?.(level) ?? true,
  );
}

/** Logs with fields to winston. */
export function winstonLogger(winston: { log(entry: { level: string; message: string }): void } & LevelFilter): Logger {
  checkMethods(winston, 'logger', ['log']);
  return toLogger(
    // Not `info(line, fields)`: winston drops the fields if the line has a `%s` or `%d`, as a path may.
    (level, line, fields) => winston.log({ ...fields, level, message: line }),
    (level) => winston.isLevelEnabled?.(level) ?? true,
  );
}

const toLogger = (write: Required<Logger>['logWithFields'], isLevelEnabled: (level: LogLevel) => boolean): Logger => ({
  debug: (line) => write('debug', line, {}),
  info: (line) => write('info', line, {}),
  warn: (line) => write('warn', line, {}),
  error: (line) => write('error', line, {}),
  logWithFields: write,
  isLevelEnabled,
});

/** Writes to the standard error output. If that fails, the line is dropped. */
export function printLine(line: string): void {
  process.stderr.write(`${line}\n`);
  surviveFailedOutput();
}

/**
 * The package `debug` without its part for terminals, which esbuild can't bundle into an ES module.
 * Each copy of the package has a switch of its own; `enable()` sets the environment's `DEBUG` in all of them.
 */
const createDebug = setUpDebug({
  load: () => process.env.DEBUG,
  save: () => undefined,
  useColors: () => false,
  colors: [0],
  formatArgs([, line]) {
    printLine(`${new Date().toISOString()} ${this.namespace} ${line}`);
  },
  log: () => undefined,
});

/**
 * Writes all levels to the standard error output, if the environment's `DEBUG` names this namespace
 * (`DEBUG=zookeeper:*`). Otherwise it writes only errors, because nothing else reports them.
 * @param alwaysShown the levels that need no `DEBUG`
 * @param repeats whether a line is shown although it equals the one before
 */
export function debugLogger(
  namespace: string,
  alwaysShown: LogLevel | LogLevel[] = 'error',
  { repeats = false } = {},
): Logger {
  const shownLevels = [alwaysShown].flat();
  const write = createDebug(namespace);
  let missedCount = 0;
  const isSelected = (): boolean => {
    // Reading the environment is slow. So after many lines that were not selected, a change may take a few to show.
    if (++missedCount > MISSED_MIN && missedCount % MISSED_STEP !== 0) return false;
    const { DEBUG = '' } = process.env;
    if (DEBUG !== (createDebug.namespaces ?? '')) createDebug.enable(DEBUG);
    // Undefined until `DEBUG` has been set.
    if (write.enabled !== true) return false;
    missedCount = 0;
    return true;
  };
  return toLogger(
    (level, line) => {
      if (isSelected()) return write('%s', line);
      if (!shownLevels.includes(level) || (line === shown[LATEST] && !repeats)) return;
      shown[LATEST] = line;
      printLine(`${namespace} ${line}`);
    },
    (level) => shownLevels.includes(level) || isSelected(),
  );
}

const MISSED_MIN = 1_000;
const MISSED_STEP = 32;

/** A line that repeats is written once. Each simulated process has its own property of this name. */
const LATEST = Symbol.for('curator-ts.latest-error');
const shown: { [LATEST]?: string } = process as object;

/** For a part whose owner logs the main events itself: all lines but errors move to `debug`. */
export function toDetails(logger: Logger): Logger {
  const lower = (level: LogLevel): LogLevel => (level === 'error' ? level : 'debug');
  return toLogger(
    (level, line, fields) => log(logger, lower(level), line, fields),
    (level) => isLogging(logger, lower(level)),
  );
}

const LEVELS: readonly LogLevel[] = ['debug', 'info', 'warn', 'error'];

/** @throws InvalidArgumentError naming the level that is missing */
export function checkLogger(logger: Logger): Logger {
  checkMethods(logger, 'logger', LEVELS);
  return logger;
}

/** An error's name and message, for a log line. Never throws. */
export function describeError(error: unknown): string {
  if (typeof error !== 'object' || error === null) return messageOf(error);
  return `${readFailure(error).name}: ${messageOf(error)}`;
}
