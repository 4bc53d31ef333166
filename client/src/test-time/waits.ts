/** Tells a `TestingClock` which of a program's code runs, and what it waits for. With any other clock, this does nothing. */
import { type TimedHandler, testTimeOf } from 'zookeeper-protocol-ts/internal';
import type { Clock } from '../session/ports.ts';

/** Calls the program's code for a job, a message or a tick. */
export function callHandler<T>(clock: Clock, call: () => T, toHandler: () => TimedHandler): T | Promise<Awaited<T>> {
  return (
    testTimeOf(clock)?.runHandler(toHandler(), async (end): Promise<Awaited<T>> => {
      try {
        return await call();
      } finally {
        end();
      }
    }) ?? call()
  );
}

/** The caller waits for `call`. Use the result in its place, or a rejection that nobody handles would go unnoticed. */
export function followCall<T>(clock: Clock, of: 'client' | 'recipe', call: Promise<T>): Promise<T> {
  const end = testTimeOf(clock)?.beginCall(of);
  return end === undefined ? call : Promise.resolve(call).finally(end);
}

/** The outcome of a handler is being stored. The caller deals with a rejection. */
export function followStoring(clock: Clock, describe: () => string, stored: Promise<unknown>): void {
  const end = testTimeOf(clock)?.beginStoring(describe);
  if (end !== undefined) stored.then(end, end);
}
