import { spawnSync } from 'node:child_process';
import { toFile } from './files.js';

/** Runs `tsc -b`, which compiles only what has changed. If that fails, it has printed why, and this process ends. */
export function compile(...words) {
  // `bin/tsc` only imports this file. It has no extension, so the first versions of Node 20 refuse it.
  const command = ['node_modules/typescript/lib/tsc.js', '-b', ...words];
  if (spawnSync(process.execPath, command, { cwd: toFile(''), stdio: 'inherit' }).status !== 0) process.exit(1);
}
