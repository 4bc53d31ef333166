/**
 * `node test/released/keep.js COMMIT`: keeps a released commit as a fixture, in a folder that is named for it.
 *
 * - `packages.tgz`: the packages as they were published: types and ES modules, without sources, source maps and CommonJS.
 * - `programs.tgz`: what used them: examples, tests, the code in the documents.
 * - `data.tgz`: folders that its servers wrote, with all that can be stored. `contents.json` lists what is in them.
 *
 * Needs the whole history, and the registry: the commit is installed and built in a folder of its own.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));
const [commit] = process.argv.slice(2);
if (commit === undefined) throw new Error('which commit? node test/released/keep.js COMMIT');

const scratch = mkdtempSync(join(tmpdir(), 'keep-release-'));
const run = (command, words, cwd) => execFileSync(command, words, { cwd, stdio: ['ignore', 'inherit', 'inherit'] });
try {
  const sources = join(scratch, 'sources');
  const packages = join(scratch, 'packages');
  const kept = join(root, 'test/released/fixtures', commit);
  for (const folder of [sources, packages, kept]) mkdirSync(folder, { recursive: true });

  run('git', ['archive', '--output', join(scratch, 'sources.tar'), commit], root);
  run('tar', ['-xf', join(scratch, 'sources.tar'), '-C', sources], root);
  run('npm', ['install', '--no-audit', '--no-fund'], sources);
  run('npm', ['run', '-s', 'build'], sources);

  for (const source of ['protocol', 'client', 'recipes', 'server', '.']) {
    run('npm', ['pack', '--silent', '--pack-destination', scratch, `./${source}`], sources);
    const { name, version } = JSON.parse(readFileSync(join(sources, source, 'package.json'), 'utf8'));
    const folder = join(packages, name);
    mkdirSync(folder);
    run('tar', ['-xzf', join(scratch, `${name}-${version}.tgz`), '-C', folder, '--strip-components=1'], root);
    // The declarations of `curator-ts` stand beside its CommonJS.
    const unneeded = source === '.' ? /^dist\/(page$|commonjs\/.*\.js$)/ : /^(src|dist\/commonjs)$|\.map$/;
    for (const file of readdirSync(folder, { recursive: true })) {
      if (unneeded.test(file)) rmSync(join(folder, file), { recursive: true, force: true });
    }
  }
  const pack = (file, folder, names) => run('tar', ['-czf', join(kept, file), '-C', folder, ...names], root);
  pack('packages.tgz', packages, readdirSync(packages));
  const documents = [
    'README.md',
    'docs',
    ...['protocol', 'client', 'recipes', 'server'].map((name) => `${name}/README.md`),
  ];
  const tests = ['test/integration', 'test/support'];
  pack('programs.tgz', sources, [
    '--exclude=dist',
    '--exclude=docs/api',
    '--exclude=docs/images',
    'tsconfig.base.json',
    'protocol/fixtures/key-stores.json',
    'protocol/fixtures/snapshot-restore.json',
    'monitoring',
    'examples',
    ...tests,
    ...documents,
  ]);

  const data = join(scratch, 'data');
  cpSync(join(root, 'test/released/data'), join(sources, 'data'), { recursive: true });
  run(process.execPath, ['data/write.js', data], sources);
  pack('data.tgz', data, ['standalone', 'member']);
  cpSync(join(data, 'contents.json'), join(kept, 'contents.json'));
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
