// @module-tag long
/** A program under `ulimit -v`, as on a shared host. V8 ends the whole process if a new thread doesn't fit. */
import { expect, it } from 'vitest';
import { startProgram } from '../../support/process/program.fixture.ts';
import { connecting, usePlaces } from './folder.fixture.ts';

const place = usePlaces();
const PRINT_SIZE = `console.log(/VmSize:\\s+(\\d+)/.exec((await import('node:fs')).readFileSync('/proc/self/status', 'utf8'))[1]);`;

it.runIf(process.platform === 'linux').for([
  [550, 0, /^connected/],
  [150, 3, /Raise "ulimit -v" to at least \d+/],
] as const)('with %d MB of address space left, a program ends with %d', async ([mebibytes, code, message], test) => {
  const { cwd, start, write } = place(test);
  const idle = start(PRINT_SIZE);
  await idle.exited;
  const limit = `ulimit -c 0; ulimit -v ${Number(idle.stdout) + mebibytes * 1024} && exec "$@"`;
  const file = write(`${connecting()} await client.create('/a'); await client.close();`);
  const program = startProgram('sh', ['-c', limit, 'sh', process.execPath, file], { cwd, test });
  expect([await program.exited, program.stdout]).toEqual([code, expect.stringMatching(message)]);
});
