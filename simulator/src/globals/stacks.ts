/** Programs store and print the stacks of errors. So what differs between two runs of a seed must not show in them. */
import { isError } from 'zookeeper-protocol-ts/internal';
import { currentGuest } from '../guest/guest.ts';

const NODES_FRAMES = /\n +at .*\bnode:.*/g;
/** It renews a program's module. */
const QUERY = /[?&]simulated-start=\d+/g;

/** @returns what ends it */
export function steadyStacks(): () => void {
  const before = Error.prepareStackTrace;
  Error.prepareStackTrace = (error, sites) => {
    const stack: unknown = before?.(error, sites) ?? [Error.prototype.toString.call(error), ...sites].join('\n    at ');
    if (typeof stack !== 'string' || currentGuest() === undefined) return stack;
    // A plain object keeps Node's frames, which show a module loader. The client copies its other frames into errors.
    return (isError(error) ? stack.replace(NODES_FRAMES, '') : stack).replace(QUERY, '');
  };
  return () => {
    Error.prepareStackTrace = before;
  };
}
