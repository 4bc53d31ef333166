/** `npm run build`, and the first step of the other commands: installs and builds what is missing or out of date. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { installIfMissing } from './install.js';
import { unlessCurrent } from './stamp.js';

const root = fileURLToPath(new URL('..', import.meta.url));

installIfMissing();
if (!existsSync(`${root}/server/dist`)) console.log('Building. This takes about 20 seconds, and less from now on.');
const compiler = spawnSync(process.execPath, ['node_modules/typescript/bin/tsc', '-b'], {
  cwd: root,
  stdio: 'inherit',
});
if (compiler.status !== 0) process.exit(1);
const commonJs = ['protocol', 'client', 'recipes', 'server'].map((name) => `${name}/dist/commonjs/package.json`);
await unlessCurrent('finish', [...commonJs, 'server/dist/zkserver', 'console/dist/page'], () => import('./finish.js'));
await unlessCurrent('package', ['dist'], () => import('./package.js'));
