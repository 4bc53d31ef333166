/** The README's first program, unchanged, on the packed tarball. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { blocksOf } from '../../support/manual/blocks.fixture.ts';
import { installExamples } from '../../support/process/installed-examples.fixture.ts';
import { isSkipped } from '../../support/process/needed-programs.fixture.ts';

const [program] = blocksOf('ts', await readFile(new URL('../../../README.md', import.meta.url), 'utf8'));

const LEADING = /^leading, with fencing token \d+$/m;
const OTHERS = [/^importing$/m, /^sending to ann@example.org$/m, /^greeting: hello$/m];

describe.skipIf(isSkipped('the first program', ['tar']))('the first program', () => {
  const installed = installExamples();

  function start() {
    const child = spawn(process.execPath, ['main.mjs'], { cwd: installed('.'), env: { ...process.env, DEBUG: '' } });
    onTestFinished(() => void child.kill('SIGKILL'));
    const closed = once(child, 'close');
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
    return {
      pid: child.pid,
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
      await writeFile(installed('main.mjs'), program);
      const main = start();
      await main.prints(LEADING, ...OTHERS);
      expect(await main.end('SIGINT')).toMatch(/^(.+\n){4}$/);
    },
  );

  it('names the killed process that it waits for', { tags: ['long'] }, async () => {
    await writeFile(installed('main.mjs'), program);
    const killed = start();
    await killed.prints(LEADING, ...OTHERS);
    await killed.end('SIGKILL');

    const impatient = start();
    await impatient.prints(
      new RegExp(`^zookeeper:recipe waiting at /master behind .+:${killed.pid}; if that process has died`, 'm'),
    );
    expect(await impatient.end('SIGINT')).toMatch(/^((importing|sending|greeting|zookeeper:recipe waiting).*\n)+$/);

    const heir = start();
    await heir.prints(LEADING);
    await heir.end('SIGINT');
  });
});
