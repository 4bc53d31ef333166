/**
 * The log line for a failure that no caller receives. It names what has failed, and is written once:
 *
 * | what has failed             | an `error` listener receives it | nobody listens                                      |
 * | --------------------------- | ------------------------------- | --------------------------------------------------- |
 * | the program's code, an item | `warn`, in one line             | `error`, with stacks                                |
 * | our work in the background  | nothing                         | `error`; short without a logger if the error is ours |
 */
import { printable } from 'zookeeper-protocol-ts/internal';
import { hasCode, isZooKeeperError } from '../errors/errors.ts';
import { describeFailure, readFailure } from '../errors/failure.ts';
import { isRetryable } from '../errors/failure-table.ts';
import { describeError, type LogEntry, type LogFields } from './logger.ts';

/**
 * Where a failure has happened: the fields of its log line, such as `recipe`, `path`, `item` and `attempt`. `line` says
 * which code of the program has failed, or which item. Without it, our own work in the background has.
 */
export type Origin = LogFields & { readonly line?: string | undefined };

/** `heard`: a listener has the error. `terse`: it is printed without a logger. */
export type Verbosity = 'heard' | 'terse' | 'full';

export function toFailureEntry(error: unknown, origin: Origin, verbosity: Verbosity): LogEntry {
  const { recipe, path } = origin;
  const { line = [recipe, path, 'in the background'].filter((part) => part !== undefined).join(' ') } = origin;
  const isShort = verbosity === 'terse' && !needsStack(error, origin);
  const text = isShort ? describeError(error) : describeFailure(readFailure(error), { stack: verbosity !== 'heard' });
  return { ...origin, line: `${printable(line)}: ${text}` };
}

/** The stack of an outage's error says nothing, wherever it was thrown. Unreadable data has the program's error as its cause. */
function needsStack(error: unknown, { line }: Origin): boolean {
  if (!isZooKeeperError(error) || error.code === 'DESERIALIZATION') return true;
  const isOutage = isRetryable(error) || hasCode(error, 'SESSION_FAILED');
  return line !== undefined && !isOutage;
}
