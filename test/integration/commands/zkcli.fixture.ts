/** The `zkcli` of `curator-ts`, in a process of its own. Runs what `npm run build` made. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished } from 'vitest';

export const ZKCLI = fileURLToPath(new URL('../../../dist/zkcli.js', import.meta.url));

export interface Outcome {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

export class Zkcli {
  readonly child: ChildProcessWithoutNullStreams;
  /** Resolves when all processes that have its streams have ended. */
  readonly ended: Promise<Outcome>;
  out = '';
  err = '';

  /** @param wrapper a command that runs it */
  constructor(words: readonly string[], wrapper: readonly string[] = []) {
    const [file = '', ...rest] = [...wrapper, process.execPath, ZKCLI, ...words];
    this.child = spawn(file, rest);
    this.child.stdout.setEncoding('utf8').on('data', (text: string) => {
      this.out += text;
    });
    this.child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.err += text;
    });
    this.ended = once(this.child, 'close').then(([code]) => ({ code, out: this.out, err: this.err }));
    onTestFinished(() => void this.child.kill('SIGKILL'));
  }

  async prints(text: string): Promise<this> {
    await expect.poll(() => this.out, { interval: 20 }).toContain(text);
    return this;
  }

  /** Ends its input, and waits for its end. */
  finish(input: string | Buffer = ''): Promise<Outcome> {
    if (input.length > 0) this.child.stdin.write(input);
    this.child.stdin.end();
    return this.ended;
  }
}
