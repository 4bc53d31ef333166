/** Folders in other runtimes, and under Node's permission model. */
import { mkdir, mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, inject, it } from 'vitest';
import { BUSY_WRITER, BusyWriter, hostThat } from '../support/embedded/busy-writer.fixture.ts';
import { hostIn } from '../support/manual/first-program.fixture.ts';
import { startProgram } from '../support/process/program.fixture.ts';
import { run, write } from '../support/process/user.fixture.ts';

const folder = inject('folder');
const binary = (name: string): string => join(folder, 'node_modules/.bin', name);
const env = { DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' };

/** Deno gets the flags that the guide names. */
const DENO = ['run', '--allow-net', '--allow-env', '--allow-read', '--allow-write', '--allow-sys'];
const ENDS = ['await client.close()', 'process.exit()'];

describe.for([
  ['bun', []],
  ['deno', DENO],
] as const)('%s', ([name, flags]) => {
  it.for(ENDS)('hosts a folder, and fails no write at %s', async (end) => {
    const files = { 'writer.mjs': BUSY_WRITER, 'host.mjs': hostThat(end) };
    const cwd = await write(await mkdtemp(join(folder, `${name}-`)), files);
    const start = (...words: string[]) => startProgram(binary(name), [...flags, ...words], { cwd, env });
    const writing = start('writer.mjs', 'file:./data');
    const writer = new BusyWriter(cwd, () => writing.stdout + writing.stderr);
    for (let round = 0; round < 20; round++) {
      const host = start('host.mjs');
      await host.prints('connected');
      await writer.untilBusy();
      writer.askForEnd();
      expect([await host.exited, host.stderr]).toEqual([0, '']);
    }
    start('host.mjs');
    await writer.expectNoRepeat();
  });

  const ADDS_LATE =
    "process.once('beforeExit', () => process.off('exit', list).on('exit', list)); await client.close()";

  it.for([...ENDS, ADDS_LATE])("serves at %s until the program's exit listeners have run", async (end) => {
    const zkcli = [join(folder, 'node_modules/curator-ts/dist/zkcli.js'), '-server', 'file:./data', 'ls', '/'];
    const listens = `const { execFileSync } = await import('node:child_process');
    const list = () => execFileSync(...${JSON.stringify([process.execPath, zkcli])});
    process.on('exit', list)`;
    const cwd = await write(await mkdtemp(join(folder, `${name}-`)), {
      'host.mjs': hostThat(end, listens),
      end: '',
    });
    const host = startProgram(binary(name), [...flags, ...(name === 'deno' ? ['--allow-run'] : []), 'host.mjs'], {
      cwd,
      env,
    });
    expect([await host.exited, hostIn(cwd)]).toEqual([0, host.pid]);
  });
});

const OPENS = `
import { connect } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';
const client = await connect(embedded('./state/data')).catch((error) => process.exit(console.log(error.message)));
await client.close();
console.log('opened');
`;

describe("under Node's permission model, the error's flags open", () => {
  it.for(['a missing folder', 'an empty one'])('%s', async (state) => {
    const node = process.execPath;
    const cwd = await write(await mkdtemp(join(folder, 'permission-')), { 'main.mjs': OPENS });
    if (state === 'an empty one') await mkdir(join(cwd, 'state/data'), { recursive: true });
    const code = [join(folder, 'node_modules'), join(folder, 'package.json'), join(cwd, 'main.mjs')];
    const flags = ['--no-warnings', '--permission', ...code.map((path) => `--allow-fs-read=${path}`)];
    const advice = /Start Node with (.*)/.exec(await run(node, [...flags, 'main.mjs'], { cwd }))?.[1];
    const advised = advice?.replaceAll('"', '').split(' ') ?? expect.unreachable('there is no advice');
    expect(await run(node, [...flags, ...advised, 'main.mjs'], { cwd })).toBe('opened\n');
  });
});
