/** The signals of `zkcli lock`. Before there is a command they end the wait. From then on they are the command's. */
import { constants } from 'node:os';
import type { ProcessGroup } from './process-group.ts';

const ENDING = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT'] as const;

export class Signals implements Disposable {
  readonly #controller = new AbortController();
  /** Fires at the first signal that no command gets. */
  readonly interrupted: AbortSignal = this.#controller.signal;
  readonly #listeners: [NodeJS.Signals, () => void][] = [];
  #group: ProcessGroup | undefined;
  #exitCode: number | undefined;

  constructor() {
    for (const name of ENDING) {
      this.#on(name, () => {
        if (this.#group !== undefined) return this.#group.signal(name);
        this.#exitCode ??= 128 + constants.signals[name];
        this.#controller.abort();
      });
    }
  }

  /** Undefined unless {@link interrupted} has fired. */
  get exitCode(): number | undefined {
    return this.#exitCode;
  }

  passTo(group: ProcessGroup): void {
    this.#group = group;
    this.#on('SIGWINCH', () => group.signal('SIGWINCH'));
  }

  /** A suspended process would lose its session, and with it the lock. */
  refuseToSuspend(onRefusal: () => void): void {
    this.#on('SIGTSTP', onRefusal);
  }

  [Symbol.dispose](): void {
    for (const [name, listener] of this.#listeners) process.off(name, listener);
  }

  #on(name: NodeJS.Signals, listener: () => void): void {
    this.#listeners.push([name, listener]);
    process.on(name, listener);
  }
}
