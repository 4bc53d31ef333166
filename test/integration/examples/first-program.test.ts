/** The README's first program, unchanged, on the packed tarball. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { blocksOf } from '../../support/manual/blocks.fixture.ts';
import { installExamples } from '../../support/process/installed-examples.fixture.ts';

const installed = installExamples();
const [program, addedLines] = blocksOf('ts', await readFile(new URL('../../../README.md', import.meta.url), 'utf8'));

function start() {
  const child = spawn(process.execPath, ['main.mjs'], { cwd: installed('.'), env: { ...process.env, DEBUG: '' } });
  onTestFinished(() => void child.kill('SIGKILL'));
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  return {
    pid: child.pid,
    prints: (pattern) => expect.poll(() => output).toMatch(pattern),
    async end(signal) {
      child.kill(signal);
      expect(await closed).toEqual([null, signal]);
      return output;
    },
  };
}

it('the first program closes on Ctrl-C, and names the killed process that it waits for', {
  tags: ['long'],
}, async () => {
  await writeFile(installed('main.mjs'), program);

  const first = start();
  await first.prints(/^leading/);
  expect(await first.end('SIGINT')).toMatch(/^leading, with fencing token \d+; Ctrl-C ends it\nleading no more\n$/);

  // The first one left nothing to wait for.
  const killed = start();
  await killed.prints(/^leading/);
  await killed.end('SIGKILL');

  const waitsForKilled = new RegExp(`^zookeeper:recipe waiting at /master for .* data "process ${killed.pid}".*\\n$`);
  const impatient = start();
  await impatient.prints(waitsForKilled);
  expect(await impatient.end('SIGINT')).toMatch(waitsForKilled);

  const heir = start();
  await heir.prints(/^leading/m);
  await heir.end('SIGINT');
});

it('the added lines take a lock, run a job and watch a value, also in a second run', async () => {
  await writeFile(installed('main.mjs'), program + addedLines);
  for (let run = 1; run <= 2; run++) {
    const main = start();
    for (const line of [
      /^leading,/m,
      /^importing with token \d+$/m,
      /^sending to ann@example.org$/m,
      /^greeting: hello$/m,
    ])
      await main.prints(line);
    expect(await main.end('SIGINT')).toMatch(/^((leading|importing|sending|greeting).*\n)+$/);
  }
});
