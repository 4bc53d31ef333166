/** The main job in the tools that users have: test runners, bundlers and other runtimes. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, inject, it } from 'vitest';
import { isSkipped } from '../support/process/needed-programs.fixture.ts';
import {
  IMPORTS,
  inFunction,
  JOB,
  PRINT,
  REQUIRES,
  RIGHT,
  run,
  withClose,
  write,
} from '../support/process/user.fixture.ts';

const folder = inject('folder');
const binary = (name: string): string => join(folder, 'node_modules/.bin', name);
const project = (name: string, files: Record<string, string | object>): Promise<string> =>
  write(join(folder, name), files);

const MODULE = IMPORTS + withClose(JOB) + PRINT;
const COMMONJS = REQUIRES + inFunction(withClose(JOB) + PRINT);
const testOf = (imports: string, code: string): string => `${imports}
it('leads and locks', async () => {${code}expect(result).toBe('${RIGHT}');\n});\n`;

it.each(['vitest3', 'vitest4', 'vitest5'])('%s', async (name) => {
  const test = testOf(
    `import { isSkipped } from '../support/process/needed-programs.fixture.ts';
import { expect, it } from 'vitest';${IMPORTS}`,
    JOB,
  );
  const cwd = await project(name, { 'main.test.ts': test });
  expect(await run('npx', ['vitest', 'run'], { cwd })).toMatch(/Tests .*1 passed/);
});

it('jest, with CommonJS and with ES modules', async () => {
  const cwd = await project('jest', {
    'package.json': { jest: { testMatch: ['**/*.test.*js'] } },
    'commonjs.test.cjs': testOf(REQUIRES, withClose(JOB)),
    'module.test.mjs': testOf(IMPORTS, withClose(JOB)),
    // There, the errors of Node are no instances of the program's own `Error`.
    'data-folder.test.cjs': `
const { ZooKeeperServer } = require('curator-ts/server');
it('says what is wrong with a data folder', async () => {
  const starting = ZooKeeperServer.start({ dataDir: __filename, clientPort: 0 });
  await expect(starting).rejects.toThrow('the folder is a file');
});`,
  });
  const env = { NODE_OPTIONS: '--experimental-vm-modules' };
  expect(await run(binary('jest'), [], { cwd, env })).toMatch(/Tests: .*3 passed, 3 total/);
});

it('tsx', async () => {
  const cwd = await project('tsx', { 'package.json': { type: 'module' }, 'main.ts': IMPORTS + JOB + PRINT });
  expect(await run(binary('tsx'), ['main.ts'], { cwd })).toBe(`${RIGHT}\n`);
});

/** What was built must run where nothing is installed. */
async function runAlone(cwd: string, file: string): Promise<string> {
  const empty = await mkdtemp(join(tmpdir(), 'alone-'));
  try {
    await run('cp', [join(cwd, file), empty], { cwd });
    return await run(process.execPath, [file], { cwd: empty });
  } finally {
    await rm(empty, { recursive: true });
  }
}

it.each([
  ['an ES module', 'esm', 'out.mjs', IMPORTS + JOB + PRINT],
  ['CommonJS', 'cjs', 'out.cjs', IMPORTS + inFunction(JOB + PRINT)],
])('esbuild, into one file: %s', async (_, format, outfile, code) => {
  const cwd = await project(`esbuild-${format}`, { 'main.ts': code });
  const options = ['--bundle', '--platform=node', '--target=node26', `--format=${format}`, `--outfile=${outfile}`];
  await run(binary('esbuild'), ['main.ts', ...options], { cwd });
  expect(await runAlone(cwd, outfile)).toBe(`${RIGHT}\n`);
});

it('vite, for a server, into one file', async () => {
  const cwd = await project('vite', {
    'main.js': MODULE,
    // The server imports its TLS code on demand, and by default Vite writes a separate file for that.
    'vite.config.mjs':
      'export default { ssr: { noExternal: true }, build: { rolldownOptions: { output: { codeSplitting: false } } } };',
  });
  await run(binary('vite'), ['build', '--ssr', 'main.js', '--outDir', '.', '--emptyOutDir=false'], { cwd });
  expect(await runAlone(cwd, 'main.mjs')).toBe(`${RIGHT}\n`);
});

it.each([
  ['bun', ['main.ts']],
  ['deno', ['run', '-A', 'main.ts']],
])('%s', async (name, words) => {
  const cwd = await project(name, { 'main.ts': IMPORTS + JOB + PRINT });
  expect(await run(binary(name), words, { cwd })).toBe(`${RIGHT}\n`);
});

it('Node, also with types and `await using`', async () => {
  const files = { 'main.mjs': MODULE, 'main.cjs': COMMONJS, 'main.mts': IMPORTS + JOB + PRINT };
  const cwd = await project('node', files);
  for (const file of Object.keys(files)) expect(await run(process.execPath, [file], { cwd })).toContain(`${RIGHT}\n`);
});

it.skipIf(isSkipped('older versions of Node', ['micromamba'])).for([20, 22, 24])(
  'Node %d is told what is needed',
  async (version) => {
    const cwd = await project(`node${version}`, { 'main.mjs': MODULE, 'main.cjs': COMMONJS });
    const prefix = join(cwd, 'runtime');
    await run('micromamba', ['create', '-y', '-q', '-c', 'conda-forge', '-p', prefix, `nodejs=${version}`], { cwd });
    const message = `curator-ts needs Node 26 or later; this is Node ${version}.`;
    for (const file of ['main.mjs', 'main.cjs', binary('zkserver'), binary('zkcli'), binary('zktxnlog')]) {
      await expect(run(join(prefix, 'bin/node'), [file, 'version'], { cwd })).rejects.toThrow(message);
    }
  },
);
