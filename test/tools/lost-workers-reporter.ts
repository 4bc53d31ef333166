/**
 * Explains "Worker exited unexpectedly" at the end of a run. Vitest names neither the test file nor the signal, and the
 * worker's last words are far up in the output.
 */
import type { ChildProcess } from 'node:child_process';
import { subscribe } from 'node:diagnostics_channel';
import type { Reporter, TestModule, Vitest } from 'vitest/node';

const OUTPUT_CHARACTERS_MAX = 4000;

export class LostWorkersReporter implements Reporter {
  readonly #exits: string[] = [];
  #logger: Vitest['logger'] | undefined;

  onInit({ logger }: Vitest): void {
    this.#logger = logger;
    // The channel publishes each new child process, before it is spawned.
    subscribe('child_process', (message) => this.#watch((message as { process: ChildProcess }).process));
  }

  #watch(worker: ChildProcess): void {
    let output = '';
    worker.once('spawn', () => {
      worker.stderr?.on('data', (text) => (output = `${output}${text}`.slice(-OUTPUT_CHARACTERS_MAX)));
    });
    worker.once('exit', (code, signal) => {
      if (!worker.killed) this.#exits.push(`A worker ended with ${signal ?? `exit code ${code}`}.\n${output}`);
    });
  }

  onTestRunEnd(files: readonly TestModule[]): void {
    const exits = this.#exits.splice(0);
    if (exits.length === 0) return;
    const unfinished = files.filter((file) => file.state() === 'pending' || file.state() === 'queued');
    for (const line of [...exits, ...unfinished.map(({ relativeModuleId }) => `Not finished: ${relativeModuleId}`)])
      this.#logger?.error(line);
  }
}
