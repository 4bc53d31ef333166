/** The goodbye of a process that dies of an error, in a user's bundle and in other runtimes. */
import { mkdtemp, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, inject, it } from 'vitest';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { CLOG } from '../support/client/exiting-leader.fixture.ts';
import { startProgram } from '../support/process/program.fixture.ts';
import { root, run, write } from '../support/process/user.fixture.ts';

const folder = inject('folder');
const binary = (name: string): string => join(folder, 'node_modules/.bin', name);
const ESBUILD = [binary('esbuild'), 'main.mjs', '--bundle', '--minify', '--platform=node'];
const ROLLDOWN = [join(root, 'node_modules/.bin/rolldown'), 'main.mjs', '--minify', '--platform=node'];

/** Its connection is clogged, so the goodbye needs its thread. */
const PROGRAM = `
import { closeOnSignals, connect, LeaderLatch } from 'curator-ts';
connect(process.env.CONNECT, { sessionTimeoutMs: 60000 }).then(async (client) => {
  closeOnSignals(client);
  await new LeaderLatch(client, '/leader').start().leadership();
  ${CLOG}
  throw new Error(['a', 'bug'].join(' '));
});
`;

it.each([
  ['a module from esbuild', [...ESBUILD, '--format=esm', '--outfile=out.mjs'], [process.execPath, 'out.mjs'], 0],
  ['CommonJS from esbuild', [...ESBUILD, '--format=cjs', '--outfile=out.cjs'], [process.execPath, 'out.cjs'], 0],
  ['a module from rolldown', [...ROLLDOWN, '--file=out.mjs'], [process.execPath, 'out.mjs'], 0],
  ['tsx', [], [process.execPath, '--import=tsx', 'main.mjs'], 0],
  ['Bun', [], [binary('bun'), 'main.mjs'], 1],
  ['Deno', [], [binary('deno'), 'run', '--allow-net', '--allow-env', '--allow-read', 'main.mjs'], 1],
])(
  '%s reports the error, and ends the session if Node runs it',
  async (_, [bundler, ...flags], [command, ...words], sessions) => {
    const cwd = await write(await mkdtemp(join(folder, 'goodbye-')), { 'main.mjs': PROGRAM });
    if (bundler !== undefined) await run(bundler, flags, { cwd });
    await using server = await TestingServer.start({ maxSessionTimeoutMs: 60_000 });
    const env = { CONNECT: server.connectString, DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' };
    // Node prints the failing line, which is a whole bundle here. A pipe would lose the rest of the report.
    const program = startProgram('sh', ['-c', 'exec "$@" 2> report', 'sh', command, ...words], { cwd, env });
    expect(await program.exited).toBe(1);
    expect(await readFile(join(cwd, 'report'), 'utf8')).toContain('a bug');
    expect(server.sessions).toHaveLength(sessions);
  },
);
