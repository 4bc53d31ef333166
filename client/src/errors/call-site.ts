/**
 * Adds the caller's stack frames to errors. An error from the network has no user code on its stack. V8's async stack
 * traces know the awaiting functions while a rejection propagates, so a rejection handler captures the frames. That
 * handler costs a successful call about 0.05 µs. Capturing the stack at each call would cost about 4 µs.
 *
 * Only awaiting functions appear. Plain `then` chains, and functions that return the promise without `await`, leave no
 * frame.
 */
import { isZooKeeperError, type ZooKeeperError } from './errors.ts';

/** Errors from the network whose stack still holds only the client's own frames. */
const unclaimed = new WeakSet<ZooKeeperError>();

/** Notes that an error was made while the client read from the network. The callers' frames will replace its own. */
export function fromNetwork<Reason>(error: Reason): Reason {
  if (isZooKeeperError(error)) unclaimed.add(error);
  return error;
}

/** A `catch` handler that adds the awaiting functions to the error's stack. Foreign errors are rethrown unchanged. */
export function rejectAtCallSite(error: unknown): never {
  if (isZooKeeperError(error)) addFramesAbove(rejectAtCallSite, error);
  throw error;
}

function addFramesAbove(self: (error: unknown) => void, error: ZooKeeperError): void {
  const frames = framesAbove(self);
  if (frames.length === 0) return;
  const isClaimed = !unclaimed.delete(error);
  const known = isClaimed && error.stack !== undefined ? error.stack.split('\n') : [`${error.name}: ${error.message}`];
  error.stack = [...known, ...frames.filter((frame) => !known.includes(frame))].join('\n');
}

/** The callers' frames, without Node's internal ones. Empty if the program uses a custom stack format. */
function framesAbove(self: (error: unknown) => void): string[] {
  const here: { stack?: unknown } = {};
  Error.captureStackTrace(here, self);
  if (typeof here.stack !== 'string') return [];
  return here.stack.split('\n').filter((line) => /^\s+at (?!.*\bnode:internal\/)/.test(line));
}
