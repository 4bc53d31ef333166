/** The README's program in two processes that share a folder: as it is, and bundled. */
import { cp, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, inject, it, onTestFinished } from 'vitest';
import {
  expectAtOnce,
  FIRST_PROGRAM,
  hostIn,
  LEADING,
  OTHERS,
  tokenIn,
  WAITING,
} from '../support/manual/first-program.fixture.ts';
import { startProgram } from '../support/process/program.fixture.ts';
import { inFunction, root, run, write } from '../support/process/user.fixture.ts';
import { PARTS_OF_SERVER, partsOfServerIn } from './bundles.fixture.ts';

const folder = inject('folder');

/** The first process leads, and hosts the folder. It is killed, and the second takes over both. */
async function electAndKill(file: string, cwd: string): Promise<void> {
  const first = startProgram(process.execPath, [file], { cwd });
  await Promise.all([LEADING, ...OTHERS].map(first.prints));
  const second = startProgram(process.execPath, [file], { cwd });
  await Promise.all([WAITING, /^importing$/m, /^greeting: hello$/m].map(second.prints));
  expect(second.stdout).not.toMatch(LEADING);
  expect(hostIn(cwd)).toBe(first.pid);

  await expectAtOnce(() => Promise.all([first.stop('SIGKILL'), second.prints(LEADING)]));
  expect(tokenIn(second.stdout)).toBeGreaterThan(tokenIn(first.stdout));
  expect(hostIn(cwd)).toBe(second.pid);
  expect(await second.stop('SIGINT')).toBe('SIGINT');
  expect(first.stderr + second.stderr).toMatch(/^zookeeper:recipe waiting .*\n$/);
}

it('hands over after kill -9', async () => {
  await electAndKill('main.mjs', await write(join(folder, 'first'), { 'main.mjs': FIRST_PROGRAM }));
});

/** CommonJS has no `await` outside of a function. */
const IN_FUNCTION = FIRST_PROGRAM.replace(/\n\n(.*)/s, (_, body) => inFunction(`\n${body}`));

const ESBUILD = [join(folder, 'node_modules/.bin/esbuild'), 'main.js', '--bundle', '--minify', '--platform=node'];
const ROLLDOWN = [join(root, 'node_modules/.bin/rolldown'), 'main.js', '--minify', '--platform=node'];
const VITE = [join(folder, 'node_modules/.bin/vite'), 'build', '--ssr', 'main.js', '--minify', '--outDir=out'];

it.each([
  ['esbuild-esm', 'main.mjs', [...ESBUILD, '--format=esm', '--outfile=out/main.mjs']],
  ['esbuild-cjs', 'main.cjs', [...ESBUILD, '--format=cjs', '--outfile=out/main.cjs']],
  ['rolldown-esm', 'main.mjs', [...ROLLDOWN, '--format=esm', '--file=out/main.mjs']],
  ['rolldown-cjs', 'main.cjs', [...ROLLDOWN, '--format=cjs', '--file=out/main.cjs']],
  ['vite', 'main.mjs', VITE],
])('hands over as one minified file, where nothing is installed: %s', async (title, file, [command = '', ...words]) => {
  const cwd = await write(join(folder, `first-${title}`), {
    'main.js': file.endsWith('.cjs') ? IN_FUNCTION : FIRST_PROGRAM,
    'vite.config.mjs': 'export default { ssr: { noExternal: true } };',
  });
  await run(command, words, { cwd });
  const bundle = join(cwd, 'out', file);
  expect(partsOfServerIn(await readFile(bundle, 'utf8'))).toEqual(PARTS_OF_SERVER);

  const empty = await mkdtemp(join(tmpdir(), 'alone-'));
  onTestFinished(() => rm(empty, { recursive: true }));
  await cp(bundle, join(empty, file));
  await electAndKill(file, empty);
});
