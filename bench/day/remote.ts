/** Calls the functions of a child process, one call at a time. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { killAtExit } from '../servers.ts';

type Functions = Record<string, (...args: never[]) => unknown>;

/** Longer than any call needs, so that a child that hangs ends the benchmark. */
const PATIENCE_MS = 120_000;

export class Remote<Served extends Functions> implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #exit: Promise<unknown>;

  /** @param program a module that calls {@link serve} */
  constructor(program: URL) {
    this.#child = killAtExit(fork(program));
    this.#exit = once(this.#child, 'exit');
  }

  async call<Name extends keyof Served & string>(
    name: Name,
    ...args: Parameters<Served[Name]>
  ): Promise<Awaited<ReturnType<Served[Name]>>> {
    // The race below reports a child that is gone.
    this.#child.send({ name, args }, () => undefined);
    const [{ result }] = await Promise.race([
      once(this.#child, 'message', { signal: AbortSignal.timeout(PATIENCE_MS) }),
      this.#exit.then(() => Promise.reject(new Error(`a client process has exited before it answered ${name}`))),
    ]);
    return result;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exit;
  }
}

/** Several children with one lifetime. */
export function forkAll<Served extends Functions>(program: URL, length: number): Remote<Served>[] & AsyncDisposable {
  const remotes = Array.from({ length }, () => new Remote<Served>(program));
  return Object.assign(remotes, {
    async [Symbol.asyncDispose]() {
      await Promise.all(remotes.map((remote) => remote[Symbol.asyncDispose]()));
    },
  });
}

/** The child's side. A function that throws ends the process. */
export function serve(functions: Functions): void {
  process.on('message', async ({ name, args }: { name: string; args: never[] }) => {
    process.send?.({ result: await functions[name]?.(...args) });
  });
  process.on('disconnect', () => process.exit());
}
