/**
 * The packages as users get them: packed, unpacked into a folder of their own, imported and required, type-checked. Nothing is
 * fetched: what they depend on is taken from here. Runs what `npm run build` made.
 */
// @module-tag long
import { execFile } from 'node:child_process';
import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { expectOnlyWhatRuns, lineThatFails } from '../../support/process/shipped-files.fixture.ts';

const run = promisify(execFile);
const root = fileURLToPath(new URL('../../..', import.meta.url));
const packages = ['protocol', 'client', 'recipes', 'server'] as const;

let folder: string;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'packages-'));
  const modules = join(folder, 'node_modules');
  const { stdout } = await run(process.execPath, [join(root, 'test/tools/pack.js'), folder, ...packages]);
  for (const [index, tarball] of stdout.trim().split('\n').entries()) {
    const target = join(modules, `zookeeper-${packages[index]}-ts`);
    await mkdir(target, { recursive: true });
    await run('tar', ['-xzf', tarball, '-C', target, '--strip-components=1']);
  }
  for (const dependency of ['croner', 'debug', 'ms', 'retry', 'undici-types', '@types/node']) await install(dependency);
});

afterAll(async () => {
  await rm(folder, { recursive: true, force: true });
});

/** Copies, so that what it needs itself must be there as well. */
async function install(dependency: string): Promise<void> {
  await cp(join(root, 'node_modules', dependency), join(folder, 'node_modules', dependency), { recursive: true });
}

/** The same as an ES module and as CommonJS: a server, a client, an election, an error by its class. */
const body = `
  const server = await TestingServer.start();
  const client = await connect(server.connectString);
  const latch = new LeaderLatch(client, '/master').start();
  await latch.leadership();
  const error: unknown = await client.getData('/nothing').catch((error: unknown) => error);
  const path: string = await client.create('/a', { data: 'b' });
  console.log(path, error instanceof NoNodeError && error.path);
  await latch.close();
  await client.close();
  await server.close();
`;
const typed = {
  'module.mts': `
    import { CuratorFramework, connect, NoNodeError } from 'zookeeper-client-ts';
    import { LeaderLatch } from 'zookeeper-recipes-ts/leader-latch';
    import { TestingServer } from 'zookeeper-server-ts/testing';
    ${body}
    export const builder = CuratorFramework.builder();`,
  'commonjs.cts': `
    import { CuratorFramework, connect, NoNodeError } from 'zookeeper-client-ts';
    import { LeaderLatch } from 'zookeeper-recipes-ts/leader-latch';
    import { TestingServer } from 'zookeeper-server-ts/testing';
    async function main(): Promise<void> {${body}}
    void main();
    export const builder = CuratorFramework.builder();`,
  'every-door.mts': `
    export * as protocol from 'zookeeper-protocol-ts';
    export * as recipes from 'zookeeper-recipes-ts';
    export * as server from 'zookeeper-server-ts';`,
  'every-door.cts': `
    export * as protocol from 'zookeeper-protocol-ts';
    export * as recipes from 'zookeeper-recipes-ts';
    export * as server from 'zookeeper-server-ts';`,
};

/** Node as it is, and as it was before `require` could load an ES module (up to 20.18). */
const nodes: readonly [string, readonly string[]][] = [
  ['this Node', []],
  ['a Node that can only require CommonJS', ['--no-experimental-require-module']],
];

async function node(flags: readonly string[], file: string, code: string): Promise<string> {
  await writeFile(join(folder, file), code);
  const { stdout, stderr } = await run(process.execPath, [...flags, file], { cwd: folder });
  return stdout + stderr;
}

describe.each(nodes)('with %s, the packages', (_, flags) => {
  it('work together, imported and required in one process', async () => {
    const output = await node(
      flags,
      'both.mjs',
      `import { createRequire } from 'node:module';
       const require = createRequire(import.meta.url);
       // At the same time: a package that is still being imported can be required.
       const importing = import('zookeeper-client-ts');
       const required = require('zookeeper-client-ts');
       const { CuratorFramework, connect, NoNodeError } = await importing;
       const { LeaderLatch } = require('zookeeper-recipes-ts/leader-latch');
       const { TestingServer } = await import('zookeeper-server-ts/testing');
       const server = await TestingServer.start();
       const client = await connect(server.connectString);
       const latch = new LeaderLatch(client, '/master').start();
       await latch.leadership();
       const error = await client.getData('/nothing').catch((error) => error);
       console.log(error instanceof NoNodeError, error instanceof required.NoNodeError, error instanceof required.BadVersionError);
       console.log(client instanceof CuratorFramework, client instanceof required.CuratorFramework);
       await latch.close();
       await client.close();
       await server.close();`,
    );
    expect(output).toBe('true true false\ntrue true\n');
  });

  it('need rxjs only where watch streams are imported', async () => {
    const rx = join(folder, 'node_modules', 'rxjs');
    await rm(rx, { recursive: true, force: true });
    const load = `const { connect } = require('zookeeper-client-ts');
      try { require('zookeeper-client-ts/rx'); } catch (error) { console.log(typeof connect, error.code); }`;
    expect(await node(flags, 'without-rx.cjs', load)).toMatch(/^function (ERR_)?MODULE_NOT_FOUND\n$/);
    await install('rxjs');
    await install('tslib');
    const use = `import { watch } from 'zookeeper-client-ts/rx'; console.log(typeof watch);`;
    expect(await node(flags, 'with-rx.mjs', use)).toBe('function\n');
    await rm(rx, { recursive: true });
  });
});

describe('the packages', () => {
  it('have the right types for ES modules and CommonJS, and do what they say in both', async () => {
    for (const [file, text] of Object.entries(typed)) await writeFile(join(folder, file), text);
    const options = { module: 'node16', target: 'es2022', lib: ['es2023', 'esnext.disposable'], strict: true };
    const compilerOptions = { ...options, exactOptionalPropertyTypes: true, types: ['node'], outDir: 'out' };
    const files = Object.keys(typed);
    await writeFile(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions, files }));
    const { stdout } = await run(join(root, 'node_modules/.bin/tsc'), ['-p', folder], { cwd: folder }).catch(
      (error) => error,
    );
    expect(stdout).toBe('');
    for (const [, flags] of nodes) {
      for (const file of ['out/module.mjs', 'out/commonjs.cjs']) {
        const { stdout } = await run(process.execPath, [...flags, file], { cwd: folder });
        expect(stdout).toBe('/a /nothing\n');
      }
    }
  });

  it.each(packages)('ship only what runs: %s', async (name) => {
    const target = join(folder, 'node_modules', `zookeeper-${name}-ts`);
    expectOnlyWhatRuns(target);
    expect(await readdir(target)).toEqual(expect.arrayContaining(['README.md', 'LICENSE']));
  });

  it.each([
    ['failing.mjs', "import { LeaderLatch } from 'zookeeper-recipes-ts';"],
    ['failing.cjs', "const { LeaderLatch } = require('zookeeper-recipes-ts');"],
  ])('let a stack in %s name the line of TypeScript that made the error', async (file, imports) => {
    await writeFile(join(folder, file), `${imports} new LeaderLatch();`);
    expect(lineThatFails(join(folder, file), join(folder, 'node_modules'))).toMatch(/new \w+Error\(/);
  });

  it('have a file behind each sub-path of recipes, and keep the other files private', async () => {
    const files = await readdir(join(root, 'recipes/src/sub-path'), { recursive: true });
    const subPaths = files.filter((file) => file.endsWith('.ts')).map((file) => `./${file.slice(0, -3)}`);
    const { exports } = JSON.parse(await readFile(join(root, 'recipes/package.json'), 'utf8'));
    const names = Object.keys(exports)
      .flatMap((path) => (path === './*' ? subPaths : path))
      .map((path) => `zookeeper-recipes-ts${path.slice(1)}`);
    const require = createRequire(join(folder, 'any.cjs'));
    expect(names).toContain('zookeeper-recipes-ts/leader-latch');
    for (const name of names) expect(() => require.resolve(name), name).not.toThrow();
    for (const inner of ['wake-up', 'work/consumer', 'dist/work/consumer.js'])
      expect(() => require.resolve(`zookeeper-recipes-ts/${inner}`), inner).toThrow('Cannot find module');
  });
});
