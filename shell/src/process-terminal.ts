/** The streams of this process, and the terminal that they may belong to. */
import type { Terminal } from './line-editor.ts';

export interface ProcessTerminal extends Terminal {
  /** Whether both input and output are a terminal. */
  readonly isInteractive: boolean;
  /** Whether the output goes to a terminal, and not to a file or pipe. */
  readonly isOutputSeen: boolean;
  /** Whether any of the streams is a terminal. */
  readonly isThere: boolean;
  /** Whether the terminal has been closed. */
  readonly isGone: boolean;
  /** Whether something could not be written, for example because the disk is full. */
  readonly hasLostOutput: boolean;
}

export function processTerminal(): ProcessTerminal {
  const { stdin: input, stdout: output, stderr: error } = process;
  let hasLostOutput = false;
  let isGone = false;
  input.on('error', ({ code }: NodeJS.ErrnoException) => {
    isGone ||= code === 'EIO';
  });
  output.on('error', (failure: NodeJS.ErrnoException) => {
    isGone ||= failure.code === 'EIO';
    // A reader that closes the pipe early (`zkcli ls -R / | head`) is not a failure.
    if (hasLostOutput || isGone || failure.code === 'EPIPE') return;
    hasLostOutput = true;
    error.write(`the output can't be written: ${failure.message}\n`);
    // The error may arrive after `main` has returned.
    process.exitCode ||= 1;
  });
  // There is nowhere to report it.
  error.on('error', () => undefined);
  return {
    input,
    output,
    error,
    isInteractive: input.isTTY === true && output.isTTY === true,
    isOutputSeen: output.isTTY === true,
    isThere: input.isTTY === true || output.isTTY === true || error.isTTY === true,
    get isGone() {
      return isGone;
    },
    get hasLostOutput() {
      return hasLostOutput;
    },
    // Stops all processes of the job, such as a parent npx, as the terminal does outside raw mode.
    suspend: () => void (process.platform !== 'win32' && process.kill(0, 'SIGTSTP')),
    onContinue: (listener) => {
      process.on('SIGCONT', listener);
      return () => process.off('SIGCONT', listener);
    },
  };
}
