/**
 * The last moment of a process that calls `process.exit`, or dies of an uncaught error or an unhandled rejection.
 *
 * What must always hold:
 * - It comes after the program's `exit` listeners, whenever they were added, and also if one of them exits or throws.
 * - No callback of the program follows it. A process that runs out of work has no such moment, because its promises go
 *   on after `exit`. An open client keeps its process from ending that way.
 * - It changes neither the exit code nor what Node prints.
 *
 * No listener can make sure that it is the last. So this wraps `process.reallyExit` and `process.emit`, as the package
 * signal-exit does. It does that only when the process is ending anyway, so there is nothing to undo.
 */
import { ClientClosedError } from '../errors/errors.ts';

/** Node does not document `reallyExit`, but keeps it for the packages that wrap it. */
const node = process as NodeJS.Process & { reallyExit(code?: number): never };

/** Calls `run` at most once. Its errors are dropped: the process has a reason to end already. Returns the undo. */
export function atLastMoment(run: () => void): () => void {
  let state: 'alive' | 'exiting' | 'running' | 'done' = 'alive';
  let hasWrappedEmit = false;

  const runOnce = (): void => {
    if (state === 'running' || state === 'done') return;
    state = 'running';
    const { exitCode } = process;
    try {
      run();
    } catch {
      // See above.
    }
    process.exitCode = exitCode;
    state = 'done';
  };

  const onExit = (): void => {
    if (state !== 'alive') return;
    state = 'exiting';
    const { reallyExit } = node;
    node.reallyExit = (code) => {
      // Many programs exit when a signal fires. That call must not return, and a closed client reports no such error.
      if (state === 'running') throw new ClientClosedError('the process is exiting already');
      runOnce();
      return reallyExit.call(process, code);
    };
  };

  const onUncaught = (): void => {
    const { emit } = process;
    const isHandled = process.listenerCount('uncaughtException') > 0 || process.hasUncaughtExceptionCaptureCallback();
    if (isHandled) return;
    // An `exit` listener has thrown, and Node emits `exit` only once.
    if (state === 'exiting') return runOnce();
    // A later monitor may still save the process, again and again.
    if (hasWrappedEmit) return;
    hasWrappedEmit = true;
    process.emit = function (this: unknown, ...args: unknown[]) {
      const [event] = args;
      if (event === 'exit') onExit();
      try {
        return Reflect.apply(emit, this, args);
      } finally {
        if (event === 'exit') runOnce();
      }
    } as typeof emit;
  };

  process.prependListener('exit', onExit).on('uncaughtExceptionMonitor', onUncaught);
  return () => {
    process.off('exit', onExit).off('uncaughtExceptionMonitor', onUncaught);
  };
}
