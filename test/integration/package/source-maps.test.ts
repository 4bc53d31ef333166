/** The source maps of `curator-ts`, as `npm run build` made them. */
// @module-tag long
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeAll, expect, it } from 'vitest';
import { installExamples } from '../../support/process/installed-examples.fixture.ts';

const installed = installExamples();

beforeAll(() => {
  mkdirSync(installed('linked/node_modules'), { recursive: true });
  const root = fileURLToPath(new URL('../../..', import.meta.url));
  symlinkSync(root, installed('linked/node_modules/curator-ts'), 'junction');
});

function errorOf(file, code) {
  writeFileSync(installed(file), code);
  return spawnSync(process.execPath, ['--enable-source-maps', installed(file)], { encoding: 'utf8' }).stderr;
}

it('the package ships each source that its maps name, and no test', () => {
  const folder = installed('node_modules/curator-ts');
  const files = readdirSync(folder, { recursive: true }).map((file) => join(folder, file));
  const sources = files
    .filter((file) => file.endsWith('.js.map'))
    .flatMap((map) => JSON.parse(readFileSync(map, 'utf8')).sources.map((source) => join(map, '..', source)));
  expect(sources).toContain(join(folder, 'recipes/src/lock/mutex.ts'));
  expect(sources.filter((source) => !existsSync(source))).toEqual([]);
  expect(files.filter((file) => /\.(test|fixture)\./.test(file))).toEqual([]);
});

it.each([
  ['main.mjs', "import { LeaderLatch } from 'curator-ts';"],
  ['main.cjs', "const { LeaderLatch } = require('curator-ts');"],
])('a stack in %s names the line of TypeScript that made the error', (file, imports) => {
  const [, source, line] = /^ +at .*\((.*):(\d+):\d+\)$/m.exec(errorOf(file, `${imports} new LeaderLatch();`));
  expect(source).toMatch(/curator-ts.\w+.src.*\.ts$/);
  expect(readFileSync(source, 'utf8').split('\n')[line - 1]).toMatch(/new \w+Error\(/);
});

it.each(['installed.mjs', 'linked/linked.mjs'])('simulate blames the line of the user in %s, and not ours', (file) => {
  const program = `import { LeaderLatch } from 'curator-ts';
    import { simulate } from 'curator-ts/testing/simulate';
    const scenario = () => new LeaderLatch();
    await simulate({ seeds: 1 }, scenario).catch(({ message }) => console.error(message));`;
  expect(errorOf(file, program)).toContain(`${file}:3:`);
});
