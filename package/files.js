/** The repository's files. Paths in this folder's scripts start at the root, and have slashes. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';

export const toFile = (path) => fileURLToPath(new URL(`../${path}`, import.meta.url));

export const read = (path) => readFileSync(toFile(path), 'utf8');

/** The files at any depth, with paths that start at the folder. */
export const filesBelow = (folder) =>
  readdirSync(toFile(folder), { withFileTypes: true }).flatMap((entry) =>
    entry.isDirectory() ? filesBelow(`${folder}/${entry.name}`).map((path) => `${entry.name}/${path}`) : entry.name,
  );

export function write(path, text) {
  mkdirSync(dirname(toFile(path)), { recursive: true });
  writeFileSync(toFile(path), text);
}
