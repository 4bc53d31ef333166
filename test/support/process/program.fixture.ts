/** A user's program as a process: start it, wait for its output, stop it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, type TestContext, vi } from 'vitest';
import { environment } from './user.fixture.ts';

export interface ProgramOptions {
  readonly cwd: string;
  /** Added to a user's environment. */
  readonly env?: NodeJS.ProcessEnv;
  /** A concurrent test passes its context, because the global hooks can't tell which test calls them. */
  readonly test?: Pick<TestContext, 'onTestFinished'>;
}

export interface Program {
  readonly pid: number;
  /** All output so far. */
  readonly stdout: string;
  readonly stderr: string;
  /** The exit code, or the signal that ended it. Resolves when the output is complete. */
  readonly exited: Promise<number | NodeJS.Signals>;
  /** Waits until stdout or stderr has the text. */
  prints(text: string | RegExp): Promise<void>;
  /** Signals the process and its children, as a terminal does: `npx tsx` is three processes. SIGTERM by default. */
  stop(signal?: NodeJS.Signals): Promise<number | NodeJS.Signals>;
}

/** Repeats a check until it no longer throws. */
export const eventually = <T>(check: () => T | Promise<T>): Promise<T> =>
  vi.waitFor(check, { timeout: 60_000, interval: 20 });

/** Starts a command in a process group of its own, which is killed when the test ends. */
export function startProgram(command: string, words: readonly string[], { cwd, env, test }: ProgramOptions): Program {
  const child = spawn(command, words, { cwd, env: { ...environment, ...env }, detached: true });
  const { pid } = child;
  const exited = once(child, 'close').then(([code, signal]) => code ?? signal);
  if (pid === undefined) throw new Error(`${command} could not be started in ${cwd}`);

  let hasEnded = false;
  child.on('close', () => (hasEnded = true));
  const program = {
    pid,
    stdout: '',
    stderr: '',
    exited,
    prints: (text: string | RegExp): Promise<void> =>
      eventually(() => expect(program.stdout + program.stderr).toMatch(text)),
    stop(signal: NodeJS.Signals = 'SIGTERM') {
      try {
        if (!hasEnded) process.kill(-pid, signal);
      } catch (error) {
        // The group has just ended.
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
      }
      return exited;
    },
  };
  child.stdout.setEncoding('utf8').on('data', (chunk) => (program.stdout += chunk));
  child.stderr.setEncoding('utf8').on('data', (chunk) => (program.stderr += chunk));
  (test?.onTestFinished ?? onTestFinished)(async () => void (await program.stop('SIGKILL')));
  return program;
}
