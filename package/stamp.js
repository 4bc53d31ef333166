/** Skips the build of `dist` if it has already run on the same sources. */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { read, toFile, write } from './files.js';
import { PARTS } from './manifests.js';

const FOLDERS = [...PARTS, 'package'];
const FILES = ['package.json', 'package-lock.json', 'tsconfig.base.json'];
const NO_SOURCE = /^(dist|node_modules|fixtures)$|\.(test|fixture)\.ts$|\.(tsbuildinfo|md)$/;

function hashOfSources() {
  const hash = createHash('sha1');
  const add = (path) => {
    const file = toFile(path);
    if (!statSync(file).isDirectory()) return hash.update(`${path}\n`).update(readFileSync(file));
    for (const name of readdirSync(file).sort()) if (!NO_SOURCE.test(name)) add(`${path}/${name}`);
  };
  for (const path of [...FOLDERS, ...FILES]) if (existsSync(toFile(path))) add(path);
  return hash.digest('hex');
}

/** @param outputs what the step writes: it runs again if one is gone */
export async function unlessCurrent(outputs, step) {
  const stamp = 'node_modules/.cache/build/curator-ts';
  const hash = hashOfSources();
  const isCurrent = existsSync(toFile(stamp)) && read(stamp) === hash;
  if (isCurrent && outputs.every((path) => existsSync(toFile(path)))) return;
  rmSync(toFile(stamp), { force: true });
  await step();
  write(stamp, hash);
}
