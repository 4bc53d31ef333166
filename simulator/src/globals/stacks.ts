/** Programs store and print the stacks of errors. So what differs between two runs of a seed must not show in them. */
import { isError } from 'zookeeper-protocol-ts/internal';
import { currentGuest } from '../guest/guest.ts';

/** Node's own frames, and the query that renews a program's module. */
const UNSTEADY = /\n +at .*\bnode:.*|[?&]simulated-start=\d+/g;

/** @returns what ends it */
export function steadyStacks(): () => void {
  const before = Error.prepareStackTrace;
  Error.prepareStackTrace = (error, sites) => {
    const stack: unknown = before?.(error, sites) ?? [Error.prototype.toString.call(error), ...sites].join('\n    at ');
    const isSteadied = typeof stack === 'string' && isError(error) && currentGuest() !== undefined;
    return isSteadied ? stack.replace(UNSTEADY, '') : stack;
  };
  return () => {
    Error.prepareStackTrace = before;
  };
}
