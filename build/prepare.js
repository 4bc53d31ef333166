/**
 * Builds `dist`. npm runs this on install (also from a git URL), pack and publish. After `npm ci --omit=dev` the build
 * tools are missing, so it skips the build without failing.
 */
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { unlessCurrent } from './stamp.js';

if (existsSync(fileURLToPath(new URL('../node_modules/rolldown', import.meta.url)))) {
  await unlessCurrent('package', ['dist'], () => import('./package.js'));
} else {
  console.error('curator-ts is not built: its development packages are missing. `npm ci` installs them.');
  if (!['ci', 'install'].includes(process.env.npm_command)) process.exitCode = 1;
}
