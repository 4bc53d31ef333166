/** The packages in `node_modules` of a folder: the released ones are in `released`, within the project. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { inject } from 'vitest';

/** What can be imported from them: `zookeeper-client-ts/rx`. Other packages are left out. */
export const entriesOf = (folder: string): string[] =>
  readdirSync(join(folder, 'node_modules')).flatMap((name) => {
    if (!/^(zookeeper-[a-z]+|curator)-ts$/.test(name)) return [];
    const { exports } = JSON.parse(readFileSync(join(folder, 'node_modules', name, 'package.json'), 'utf8'));
    return Object.keys(exports)
      .filter((path) => path !== './package.json' && path !== './internal')
      .map((path) => name + path.slice(1));
  });

/** The kept packages have only their ES modules. */
export function importReleased(name: string) {
  return import(pathToFileURL(join(inject('project'), 'released/node_modules', name, 'dist/index.js')).href);
}
