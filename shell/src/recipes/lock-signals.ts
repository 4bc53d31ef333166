/** The signals of `zkcli lock`. Before there is a command most end the wait. From then on they are the command's. */
import { constants } from 'node:os';
import type { GatedCommand } from './gated-command.ts';

/** SIGUSR1 and SIGUSR2 mean what the command makes of them. They would kill its children, which don't expect them. */
export const PASSED_ON = {
  SIGTERM: { to: 'session', endsWait: true },
  SIGINT: { to: 'session', endsWait: true },
  SIGHUP: { to: 'session', endsWait: true },
  SIGQUIT: { to: 'session', endsWait: true },
  SIGALRM: { to: 'session', endsWait: true },
  SIGWINCH: { to: 'session', endsWait: false },
  SIGUSR1: { to: 'command', endsWait: false },
  SIGUSR2: { to: 'command', endsWait: true },
} as const;

export class Signals implements Disposable {
  readonly #controller = new AbortController();
  /** Fires at the first signal that ends the wait. */
  readonly interrupted: AbortSignal = this.#controller.signal;
  readonly #listeners: [NodeJS.Signals, () => void][] = [];
  #command: GatedCommand | undefined;
  #exitCode: number | undefined;

  constructor() {
    // The table has no other keys than its type.
    for (const name of Object.keys(PASSED_ON) as (keyof typeof PASSED_ON)[]) {
      const { to, endsWait } = PASSED_ON[name];
      this.#on(name, () => {
        if (this.#command !== undefined) return (to === 'session' ? this.#command.session : this.#command).signal(name);
        if (!endsWait) return;
        this.#exitCode ??= 128 + constants.signals[name];
        this.#controller.abort();
      });
    }
  }

  /** Undefined unless {@link interrupted} has fired. */
  get exitCode(): number | undefined {
    return this.#exitCode;
  }

  passTo(command: GatedCommand): void {
    this.#command = command;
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
