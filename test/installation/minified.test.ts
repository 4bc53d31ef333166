/** A program runs after a bundler has shortened its names, and dropped what it takes for unused. */
import { spawnSync } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, inject, it } from 'vitest';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { root, run, write } from '../support/process/user.fixture.ts';
import { partsOfServerIn } from './bundles.fixture.ts';

const folder = inject('folder');
const ESBUILD = [join(folder, 'node_modules/.bin/esbuild'), 'main.js', '--bundle', '--minify', '--platform=node'];
const ROLLDOWN = [join(root, 'node_modules/.bin/rolldown'), 'main.js', '--minify', '--platform=node'];

const toProgram = (name: string, locking: string): string => `
import { connect, NoNodeError, ${name} } from 'curator-ts';
connect(process.argv[2]).then(async (client) => {
  const token = await ${locking};
  const error = await client.getData('/nothing').catch((error) => error);
  const isShared = Symbol.for('curator-ts.class.NoNodeError') in error;
  console.log([token > 0n, error instanceof NoNodeError, isShared, error.name].join());
  await client.close();
});
`;

describe.each([
  ['InterProcessMutex', 330, "new InterProcessMutex(client, '/lock').using((held) => held.token)"],
  ['lockManager', 330, "lockManager(client, '/locks').request('a', (lock) => lock.token)"],
  ['lead', 320, "new Promise((resolve) => lead(client, '/leader', ({ token }) => resolve(token)))"],
])('a minified program that only uses %s has at most %d KB and no server, and runs', (name, kbMax, locking) => {
  it.each([
    ['esbuild-esm', 'out.mjs', [...ESBUILD, '--format=esm', '--outfile=out.mjs']],
    ['esbuild-cjs', 'out.cjs', [...ESBUILD, '--format=cjs', '--outfile=out.cjs']],
    ['rolldown', 'out.mjs', [...ROLLDOWN, '--file=out.mjs']],
  ])('%s', async (title, file, [command = '', ...words]) => {
    const cwd = await write(join(folder, `minified-${name}-${title}`), { 'main.js': toProgram(name, locking) });
    await run(command, words, { cwd });
    expect(statSync(join(cwd, file)).size).toBeLessThanOrEqual(1000 * kbMax);
    expect(partsOfServerIn(readFileSync(join(cwd, file), 'utf8'))).toEqual([]);

    await using server = await TestingServer.start();
    expect(await run(process.execPath, [file, server.connectString], { cwd })).toBe('true,true,true,NoNodeError\n');
  });
});

it('a minified program that crashes in our code prints its stack, and not its bundle', async () => {
  const program = "import { LeaderLatch } from 'curator-ts';\nnew LeaderLatch();";
  const cwd = await write(join(folder, 'minified-crash'), { 'main.js': program });
  const [command = '', ...words] = ESBUILD;
  await run(command, [...words, '--sourcemap', '--outfile=out.cjs'], { cwd });
  const { stderr } = spawnSync(process.execPath, ['--enable-source-maps', 'out.cjs'], { cwd, encoding: 'utf8' });
  expect(stderr.length).toBeLessThan(5_000);
  expect(stderr).toMatch(/^ +at .*recipes.src.election.leader-latch\.ts:\d+/m);
});
