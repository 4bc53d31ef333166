/** The repository's files. Paths in this folder's scripts start at the root, and have slashes. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';

export const toFile = (path) => fileURLToPath(new URL(`../${path}`, import.meta.url));

export const read = (path) => readFileSync(toFile(path), 'utf8');

export function write(path, text) {
  mkdirSync(dirname(toFile(path)), { recursive: true });
  writeFileSync(toFile(path), text);
}
