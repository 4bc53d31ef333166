/** Installs the packages of a lock file if any is missing or has another version. It uses nothing but Node. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { read, toFile } from './files.js';

const readJson = (path) => (existsSync(toFile(path)) ? JSON.parse(read(path)) : {});

/** Optional packages are those of other systems, as a rule. */
const isInstalled = (folder) =>
  Object.entries(readJson(`${folder}/package-lock.json`).packages).every(
    ([path, { optional, link, version }]) =>
      optional ||
      (link ? existsSync(toFile(`${folder}/${path}`)) : readJson(`${folder}/${path}/package.json`).version === version),
  );

export function installIfMissing(folder = '.', what = 'the packages') {
  if (isInstalled(folder)) return;
  console.log(`Installing ${what} with \`npm ci\`. This takes about half a minute, once.`);
  // On Windows, npm is a script for the shell. `--include=dev` overrules NODE_ENV=production.
  const { status } = spawnSync('npm ci --include=dev --no-audit --no-fund --loglevel=error', {
    cwd: toFile(folder),
    stdio: 'inherit',
    shell: true,
  });
  if (status === 0) return;
  console.error('`npm ci` failed. It needs the npm registry, and Node 26 or later.');
  process.exit(1);
}
