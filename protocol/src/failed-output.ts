/**
 * Keeps a line of ours from ending the process. A write to a standard stream fails if its reader is gone or its disk is full.
 * The stream then emits `error`, which nobody catches. `console` and `process.emitWarning` survive only the first of them.
 */

/** Call it right after code that may have printed. The program's own later writes fail as ever, so `node app | head` ends. */
export function surviveFailedOutput(): void {
  for (const stream of [process.stdout, process.stderr]) {
    if (!stream.errored && !(stream.writableLength > 0)) continue;
    // An empty write shares the fate of those before it, and learns of it before the stream emits the error.
    stream.write('', (error) => {
      if (error && !stream.listeners('error').includes(ignore)) stream.once('error', ignore);
    });
  }
}

const ignore = (): void => undefined;

/** `process.emitWarning`, which prints in the next tick. */
export function emitWarning(warning: string | Error): void {
  process.emitWarning(warning);
  process.nextTick(surviveFailedOutput);
}
