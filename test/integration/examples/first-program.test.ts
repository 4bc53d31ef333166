/** The README's first program, unchanged, on the packed tarball. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, writeFile } from 'node:fs/promises';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import {
  expectAtOnce,
  FIRST_PROGRAM,
  hostIn,
  LEADING,
  OTHERS,
  tokenIn,
} from '../../support/manual/first-program.fixture.ts';
import { installExamples } from '../../support/process/installed-examples.fixture.ts';
import { isSkipped } from '../../support/process/needed-programs.fixture.ts';

describe.skipIf(isSkipped('the first program', ['tar']))('the first program', () => {
  const installed = installExamples();
  beforeAll(() => writeFile(installed('main.mjs'), FIRST_PROGRAM));

  function start(cwd = installed('.')) {
    const child = spawn(process.execPath, [installed('main.mjs')], { cwd, env: { ...process.env, DEBUG: '' } });
    onTestFinished(() => void child.kill('SIGKILL'));
    const closed = once(child, 'close');
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
    return {
      pid: child.pid,
      output: () => output,
      prints: (...patterns) => Promise.all(patterns.map((pattern) => expect.poll(() => output).toMatch(pattern))),
      async end(signal) {
        child.kill(signal);
        expect(await closed).toEqual([null, signal]);
        return output;
      },
    };
  }

  it.for(['first', 'second'])(
    'leads, takes a lock, runs a job and watches a value, in its %s run',
    async (run, { skip }) => {
      skip(
        run === 'second' && process.platform === 'win32',
        'on Windows, SIGINT has killed the first run before it could close',
      );
      const main = start();
      await main.prints(LEADING, ...OTHERS);
      expect(await main.end('SIGINT')).toMatch(/^(.+\n){4}$/);
    },
  );

  /** The first process leads, and hosts the folder. The second has done everything else, but either may run its job. */
  async function startTwo() {
    // In a used folder, they would also repeat the job of a killed process.
    const cwd = await mkdtemp(installed('two-'));
    const first = start(cwd);
    await first.prints(LEADING, ...OTHERS);
    const second = start(cwd);
    await second.prints(/^importing$/m, /^greeting: hello$/m);
    await expect.poll(() => (first.output() + second.output()).match(/^sending/gm)).toHaveLength(2);
    expect(hostIn(cwd)).toBe(first.pid);
    return [first, second];
  }

  it('elects one of two processes, and the other takes over after kill -9', async () => {
    const [first, second] = await startTwo();
    expect(second.output()).not.toMatch(LEADING);
    await first.end('SIGKILL');
    await second.prints(LEADING);
    expect(tokenIn(second.output())).toBeGreaterThan(tokenIn(first.output()));
    expect(await second.end('SIGINT')).toMatch(
      /^((leading|importing|sending|greeting|zookeeper:recipe waiting).*\n)+$/,
    );
  });

  it.for(['SIGINT', 'SIGKILL'])('hands over at once after %s', { tags: ['measures'] }, async (signal) => {
    const [first, second] = await startTwo();
    await expectAtOnce(() => Promise.all([first.end(signal), second.prints(LEADING)]));
    await second.end('SIGINT');
  });

  it('leads at once when it starts again after kill -9', { tags: ['measures'] }, async () => {
    const killed = start();
    await killed.prints(LEADING, ...OTHERS);
    await killed.end('SIGKILL');

    const heir = start();
    await expectAtOnce(() => heir.prints(LEADING));
    await heir.end('SIGINT');
  });

  it('names the process that it waits for', { tags: ['long'] }, async () => {
    const [leader, impatient] = await startTwo();
    await impatient.prints(
      new RegExp(`^zookeeper:recipe waiting at /master behind .+:${leader.pid}; if that process is frozen`, 'm'),
    );
    expect(await impatient.end('SIGINT')).toMatch(/^((importing|sending|greeting|zookeeper:recipe waiting).*\n)+$/);
    await leader.end('SIGINT');
  });
});
