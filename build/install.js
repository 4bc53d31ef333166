/** Installs the packages of the lock file if any is missing or has another version. It uses nothing but Node. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const root = new URL('..', import.meta.url);
const read = (path) => (existsSync(new URL(path, root)) ? JSON.parse(readFileSync(new URL(path, root), 'utf8')) : {});

/** Optional packages are those of other systems, as a rule. */
const isInstalled = () =>
  Object.entries(read('package-lock.json').packages).every(
    ([path, { optional, link, version }]) =>
      optional || (link ? existsSync(new URL(path, root)) : read(`./${path}/package.json`).version === version),
  );

export function installIfMissing() {
  if (isInstalled()) return;
  console.log('Installing the packages with `npm ci`. This takes about half a minute, once.');
  // On Windows, npm is a script for the shell. `--include=dev` overrules NODE_ENV=production.
  const { status } = spawnSync('npm ci --include=dev --no-audit --no-fund --loglevel=error', {
    cwd: fileURLToPath(root),
    stdio: 'inherit',
    shell: true,
  });
  if (status === 0) return;
  console.error('`npm ci` failed. It needs the npm registry, and Node 20.19+ or 22.12+.');
  process.exit(1);
}
