/** A bundler drops the code that a program doesn't use. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, inject, it } from 'vitest';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { root, run, write } from './user.fixture.ts';

const BYTES_MAX = 200_000;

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
  ['InterProcessMutex', "new InterProcessMutex(client, '/lock').using((held) => held.token)"],
  ['lockManager', "lockManager(client, '/locks').request('a', (lock) => lock.token)"],
])('a program that only uses %s is small, and runs', (name, locking) => {
  it.each([
    ['esbuild-esm', 'out.mjs', [...ESBUILD, '--format=esm', '--outfile=out.mjs']],
    ['esbuild-cjs', 'out.cjs', [...ESBUILD, '--format=cjs', '--outfile=out.cjs']],
    ['rolldown', 'out.mjs', [...ROLLDOWN, '--file=out.mjs']],
  ])('%s', async (title, file, [command = '', ...words]) => {
    const cwd = await write(join(folder, `size-${name}-${title}`), { 'main.js': toProgram(name, locking) });
    await run(command, words, { cwd });

    const bundle = await readFile(join(cwd, file));
    expect(bundle.length).toBeLessThanOrEqual(BYTES_MAX);
    const unused =
      /DistributedQueue|dueAt|ServiceDiscovery|ServiceProvider|DistributedBarrier|CuratorCache|SchemaViolation|MONTH_NAMES/g;
    expect(bundle.toString().match(unused)).toBeNull();

    await using server = await TestingServer.start();
    expect(await run(process.execPath, [file, server.connectString], { cwd })).toBe('true,true,true,NoNodeError\n');
  });
});
