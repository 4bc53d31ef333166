/**
 * A user's project: the tarball of `curator-ts` as `npm pack` makes it, and the compiled examples. It lies outside the
 * checkout, so an import that users can't resolve fails here too. Nothing is fetched.
 */
import { execFile } from 'node:child_process';
import { cp, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll } from 'vitest';

const run = promisify(execFile);
const root = fileURLToPath(new URL('../../..', import.meta.url));

/**
 * Installs them for the tests of one file.
 * @param others packages that an example asks its reader to install
 * @returns a function that gives the path of a file in the project
 */
export function installExamples(others: readonly string[] = []): (file: string) => string {
  let folder: string;
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'examples-'));
    const manifest = JSON.parse(await readFile(join(root, 'package.json'), 'utf8'));
    const installed = join(folder, 'node_modules/curator-ts');
    await mkdir(installed, { recursive: true });
    const { stdout } = await run(process.execPath, [join(root, 'test/tools/pack.js'), folder]);
    // GNU tar would take a drive's letter for a host.
    await run('tar', ['-xzf', `../../${basename(stdout.trim())}`, '--strip-components=1'], { cwd: installed });
    for (const name of [...Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies }), ...others]) {
      const link = join(folder, 'node_modules', name);
      await mkdir(dirname(link), { recursive: true });
      await symlink(join(root, 'node_modules', name), link, 'junction');
    }
    await cp(join(root, 'examples/dist'), folder, { recursive: true });
    await writeFile(join(folder, 'package.json'), '{ "type": "module" }');
  });
  afterAll(() => rm(folder, { recursive: true, force: true }));
  return (file) => join(folder, file);
}
