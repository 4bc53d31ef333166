/** Turns the signals that end the shell into an `AbortSignal` and an exit code. A signal that comes twice ends the process. */
import { constants } from 'node:os';
import { CommandError } from '../commands/command-error.ts';

/** SIGHUP: the terminal was closed. */
const ENDING_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export class Interruption implements Disposable {
  readonly #controller = new AbortController();
  readonly signal: AbortSignal = this.#controller.signal;
  #exitCode: number | undefined;

  constructor() {
    for (const name of ENDING_SIGNALS) process.once(name, this.interrupt);
  }

  /** That of the first signal. Undefined if none has come. */
  get exitCode(): number | undefined {
    return this.#exitCode;
  }

  readonly interrupt = (name: NodeJS.Signals): void => {
    this.#exitCode ??= 128 + constants.signals[name];
    this.#controller.abort(new CommandError(`interrupted by ${name}`));
  };

  [Symbol.dispose](): void {
    for (const name of ENDING_SIGNALS) process.off(name, this.interrupt);
  }
}
