/** Skips a step of the build if it has already run on the same sources. */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const STAMPS = join(root, 'node_modules/.cache/build');

const FOLDERS = ['protocol', 'client', 'recipes', 'server', 'console', 'simulator', 'entry', 'build'];
const FILES = ['package.json', 'package-lock.json', 'tsconfig.base.json'];
const NO_SOURCE = /^(dist|node_modules|fixtures)$|\.(test|fixture)\.ts$|\.(tsbuildinfo|md)$/;

function hashOfSources() {
  const hash = createHash('sha1');
  const add = (path) => {
    const file = join(root, path);
    if (!statSync(file).isDirectory()) return hash.update(`${path}\n`).update(readFileSync(file));
    for (const name of readdirSync(file).sort()) if (!NO_SOURCE.test(name)) add(`${path}/${name}`);
  };
  for (const path of [...FOLDERS, ...FILES]) if (existsSync(join(root, path))) add(path);
  return hash.digest('hex');
}

/** @param outputs what the step writes: it runs again if one is gone */
export async function unlessCurrent(name, outputs, step) {
  const stamp = join(STAMPS, name);
  const hash = hashOfSources();
  const isCurrent = existsSync(stamp) && readFileSync(stamp, 'utf8') === hash;
  if (isCurrent && outputs.every((path) => existsSync(join(root, path)))) return;
  rmSync(stamp, { force: true });
  await step();
  mkdirSync(STAMPS, { recursive: true });
  writeFileSync(stamp, hash);
}
