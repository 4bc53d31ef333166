/** Test runners, as users start them for a folder of tests. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, inject, vi } from 'vitest';
import { environment, run, write } from '../support/process/user.fixture.ts';

const folder = inject('folder');
const binary = (name: string): string => join(folder, 'node_modules/.bin', name);

export interface TestRunner {
  /** What a test file begins with, so that it has `describe`, `beforeEach`, `afterEach` and `test`. */
  readonly head: string;
  /** Has fake timers in every test. */
  readonly fakeTimers: string;
  /** The kind of module that it takes without more ado. */
  readonly format: 'esm' | 'cjs';
  readonly command: readonly [string, ...string[]];
  /** How it is told of a global set-up. */
  readonly setup: { readonly words?: readonly string[]; readonly files?: Readonly<Record<string, string>> };
}

export const TEST_RUNNERS = {
  vitest: {
    head: "import { afterEach, beforeEach, describe, test, vi } from 'vitest';",
    fakeTimers: 'beforeEach(() => void vi.useFakeTimers()); afterEach(() => void vi.useRealTimers());',
    format: 'esm',
    command: [binary('vitest'), 'run'],
    setup: {
      files: { 'vitest.config.mjs': "export default { test: { globalSetup: 'curator-ts/testing/setup' } };" },
    },
  },
  jest: {
    head: '',
    fakeTimers: 'beforeEach(() => void jest.useFakeTimers()); afterEach(() => void jest.useRealTimers());',
    format: 'cjs',
    command: [binary('jest'), '--testMatch=**/*.test.cjs', '--rootDir=.', '--maxWorkers=2'],
    setup: { words: ['--globalSetup=curator-ts/testing/setup'] },
  },
  'node:test': {
    head: "import { afterEach, beforeEach, describe, mock, test } from 'node:test';",
    fakeTimers: 'beforeEach(() => mock.timers.enable()); afterEach(() => mock.timers.reset());',
    format: 'esm',
    command: [process.execPath, '--test', '--test-concurrency=2'],
    setup: {
      words: ['--test-global-setup=setup.mjs'],
      files: { 'setup.mjs': "export * from 'curator-ts/testing/setup';" },
    },
  },
  mocha: {
    head: 'const test = it;',
    fakeTimers: '',
    format: 'esm',
    command: [binary('mocha'), '*.test.mjs'],
    setup: { words: ['--require=curator-ts/testing/setup'] },
  },
} satisfies Record<string, TestRunner>;

/**
 * Writes tests for a runner, in TypeScript for any version of Node.
 * @returns the folder to run it in
 */
export async function writeTests(
  name: string,
  { head, format }: TestRunner,
  tests: Readonly<Record<string, string>>,
): Promise<string> {
  const sources = Object.entries(tests).map(([test, code]) => [`source/${test}.ts`, `${head}\n${code}`]);
  const cwd = await write(join(folder, name), { 'package.json': {}, ...Object.fromEntries(sources) });
  const ending = format === 'esm' ? '.test.mjs' : '.test.cjs';
  const files = sources.map(([file = '']) => file);
  const options = [`--format=${format}`, '--target=node26', '--outdir=.', `--out-extension:.js=${ending}`];
  await run(binary('esbuild'), [...files, ...options, '--log-level=warning'], { cwd });
  return cwd;
}

/**
 * Runs tests, and waits until no process of the run is left.
 * @param onOutput is given all output so far, and the process id of the runner
 * @returns the output, and whether the tests passed
 */
export async function runTests(
  [command, ...words]: readonly [string, ...string[]],
  cwd: string,
  onOutput?: (output: string, pid: number) => void,
): Promise<{ readonly passes: boolean; readonly output: string }> {
  // In a group of its own, which its processes inherit.
  const env = { ...environment, NO_COLOR: '1' };
  const runner = spawn(command, words, { cwd, env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
  const pid = runner.pid ?? 0;
  let output = '';
  for (const stream of [runner.stdout, runner.stderr]) {
    stream.on('data', (bytes) => {
      output += String(bytes);
      onOutput?.(output, pid);
    });
  }
  const [code] = await once(runner, 'exit');
  try {
    await vi.waitFor(async () => expect(await processesOf(pid)).toEqual([]), { timeout: 20_000, interval: 500 });
  } finally {
    if ((await processesOf(pid)).length > 0) process.kill(-pid, 'SIGKILL');
  }
  return { passes: code === 0, output };
}

/** Those that have ended, but that nobody has asked for their code, don't count. */
async function processesOf(group: number): Promise<string[]> {
  const lines = (await run('ps', ['-A', '-o', 'pgid=,stat=,args='], { cwd: folder })).split('\n');
  return lines.filter((line) => line.trim().startsWith(`${group} `) && !/^\s*\d+\s+Z/.test(line));
}
