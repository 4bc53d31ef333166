/** The package of the latest release, for the tests that `check.js` does not run. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { onTestFinished } from 'vitest';

const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

/**
 * Call it in a test. The package finds its dependencies among ours.
 * @param entry a key of `exports`, such as `./server`
 */
export async function importKept<Names>(entry: string): Promise<Names> {
  const release: string = JSON.parse(readFileSync(here('releases.json'), 'utf8')).at(-1);
  const folder = mkdtempSync(join(tmpdir(), 'kept-package-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  symlinkSync(here('../../node_modules'), join(folder, 'node_modules'), 'junction');
  // Vite leaves what lies in `node_modules` to Node.
  const modules = join(folder, 'kept/node_modules');
  mkdirSync(modules, { recursive: true });
  execFileSync('tar', ['-xzf', here(`fixtures/${release}/packages.tgz`), '-C', modules]);
  const { exports } = JSON.parse(readFileSync(join(modules, 'curator-ts/package.json'), 'utf8'));
  return await import(pathToFileURL(join(modules, 'curator-ts', exports[entry].import)).href);
}
