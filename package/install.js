/** Installs the packages of the lock file if any is missing or has another version. It uses nothing but Node. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { read, toFile } from './files.js';

const readJson = (path) => (existsSync(toFile(path)) ? JSON.parse(read(path)) : {});

/** Optional packages are those of other systems, as a rule. */
const isInstalled = () =>
  Object.entries(readJson('package-lock.json').packages).every(
    ([path, { optional, link, version }]) =>
      optional || (link ? existsSync(toFile(path)) : readJson(`./${path}/package.json`).version === version),
  );

export function installIfMissing() {
  if (isInstalled()) return;
  console.log('Installing the packages with `npm ci`. This takes about half a minute, once.');
  // On Windows, npm is a script for the shell. `--include=dev` overrules NODE_ENV=production.
  const { status } = spawnSync('npm ci --include=dev --no-audit --no-fund --loglevel=error', {
    cwd: toFile(''),
    stdio: 'inherit',
    shell: true,
  });
  if (status === 0) return;
  console.error('`npm ci` failed. It needs the npm registry, and Node 20.19+ or 22.12+.');
  process.exit(1);
}
