import { spawnSync } from 'node:child_process';
import { toFile } from './files.js';

/** Runs `tsc -b`, which compiles only what has changed. If that fails, it has printed why, and this process ends. */
export function compile(...words) {
  const command = ['node_modules/typescript/bin/tsc', '-b', ...words];
  if (spawnSync(process.execPath, command, { cwd: toFile(''), stdio: 'inherit' }).status !== 0) process.exit(1);
}
