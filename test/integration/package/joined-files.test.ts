/** The files of `curator-ts` and their source maps, as `npm pack` ships them. */
// @module-tag long
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it } from 'vitest';
import { installExamples } from '../../support/process/installed-examples.fixture.ts';
import { expectOnlyWhatRuns, filesIn, lineThatFails } from '../../support/process/shipped-files.fixture.ts';

const installed = installExamples();

beforeAll(() => {
  mkdirSync(installed('linked/node_modules'), { recursive: true });
  const root = fileURLToPath(new URL('../../..', import.meta.url));
  symlinkSync(root, installed('linked/node_modules/curator-ts'), 'junction');
});

it('the package ships only what runs, in at most 11 MB and 850 files', () => {
  const folder = installed('node_modules/curator-ts');
  expectOnlyWhatRuns(folder);
  const sizes = filesIn(folder).map((file) => statSync(join(folder, file)).size);
  expect(sizes.length).toBeLessThanOrEqual(850);
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThanOrEqual(11_000_000);
});

// In a cycle, a file would read another's variables while they are still undefined.
it('no joined file imports itself through others', () => {
  const [checked, imported] = [new Set(), new Set()];
  const check = (file, importers) => {
    expect(importers).not.toContain(file);
    if (importers.length > 0) imported.add(file);
    if (checked.has(file)) return;
    checked.add(file);
    const imports = readFileSync(file, 'utf8').matchAll(
      /^(?:import (?:.* from )?|const \w+ = require\()["'](\..*?)["']/gm,
    );
    for (const [, path] of imports) check(join(file, '..', path), [...importers, file]);
  };
  const dist = installed('node_modules/curator-ts/dist');
  for (const file of filesIn(dist).filter((each) => each.endsWith('.js'))) check(join(dist, file), []);
  expect(imported).toContain(join(dist, 'recipes/base.js'));
  expect(imported).toContain(join(dist, 'commonjs/shared/client.js'));
});

it.each([
  ['main.mjs', "import { LeaderLatch } from 'curator-ts';"],
  ['main.cjs', "const { LeaderLatch } = require('curator-ts');"],
])('a stack in %s names the line of TypeScript that made the error', (file, imports) => {
  writeFileSync(installed(file), `${imports} new LeaderLatch();`);
  expect(lineThatFails(installed(file), installed('node_modules'))).toMatch(/new \w+Error\(/);
});

it.each([
  ['this Node', []],
  ['a Node that can only require CommonJS', ['--no-experimental-require-module']],
])('with %s, the imported and the required package work together in one process', (_, flags) => {
  const program = `import { createRequire } from 'node:module';
    // At the same time: a package that is still being imported can be required.
    const importing = import('curator-ts');
    const required = createRequire(import.meta.url)('curator-ts');
    const { CuratorFramework, connect, NoNodeError } = await importing;
    const { TestingServer } = await import('curator-ts/testing');
    const server = await TestingServer.start();
    const client = await connect(server.connectString);
    const latch = new required.LeaderLatch(client, '/master').start();
    await latch.leadership();
    const error = await client.getData('/nothing').catch((error) => error);
    console.log(error instanceof NoNodeError, error instanceof required.NoNodeError, error instanceof required.BadVersionError);
    console.log(client instanceof required.CuratorFramework, CuratorFramework === required.CuratorFramework);
    await latch.close();
    await client.close();
    await server.close();`;
  writeFileSync(installed('both.mjs'), program);
  const { stdout, stderr } = spawnSync(process.execPath, [...flags, installed('both.mjs')], { encoding: 'utf8' });
  expect(stdout + stderr).toBe('true true false\ntrue false\n');
});

describe.each(['--enable-source-maps', '--no-enable-source-maps'])('with %s', (flag) => {
  it.each(['installed.mjs', 'linked/linked.mjs'])(
    'simulate blames the line of the user in %s, and not ours',
    (file) => {
      const program = `import { LeaderLatch } from 'curator-ts';
      import { simulate } from 'curator-ts/testing/simulate';
      const scenario = () => new LeaderLatch();
      await simulate({ seeds: 1 }, scenario).catch(({ message }) => console.error(message));`;
      writeFileSync(installed(file), program);
      expect(spawnSync(process.execPath, [flag, installed(file)], { encoding: 'utf8' }).stderr).toContain(`${file}:3:`);
    },
  );
});
