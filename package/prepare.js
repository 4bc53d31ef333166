/**
 * Builds `dist`. npm runs this on install (also from a git URL), pack and publish. After `npm ci --omit=dev` the build
 * tools are missing, so it skips the build without failing.
 */
import { existsSync } from 'node:fs';
import { compile } from './compile.js';
import { toFile } from './files.js';
import { unlessCurrent } from './stamp.js';

if (existsSync(toFile('node_modules/rolldown'))) {
  await unlessCurrent(['dist'], () => {
    // A mistake in the types must not keep anybody from installing a commit.
    compile('--noCheck', 'package');
    return import('./curator-ts.js');
  });
} else {
  console.error('curator-ts is not built: its development packages are missing. `npm ci` installs them.');
  if (!['ci', 'install'].includes(process.env.npm_command)) process.exitCode = 1;
}
