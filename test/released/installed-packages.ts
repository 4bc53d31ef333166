/** The packages in `node_modules` of a folder: the released ones are in `released`, within the project. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { inject } from 'vitest';

/** What can be imported from them: `zookeeper-client-ts/rx`. Other packages are left out. */
export const entriesOf = (folder: string): string[] =>
  readdirSync(join(folder, 'node_modules')).flatMap((name) => {
    if (!/^(zookeeper-[a-z]+|curator)-ts$/.test(name)) return [];
    const installed = join(folder, 'node_modules', name);
    const { exports } = JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8'));
    return Object.keys(exports)
      .flatMap((path) => (path.includes('*') ? expand(path, join(installed, exports[path].import)) : [path]))
      .filter((path) => path !== './package.json' && path !== './internal')
      .map((path) => name + path.slice(1));
  });

/** The sub-paths that a pattern stands for. The star of its target follows a folder, as in `dist/sub-path/*.js`. */
function expand(pattern: string, target: string): string[] {
  const [folder = '', ending = ''] = target.split('*');
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith(ending));
  if (files.length === 0) throw new Error(`no file matches ${target}`);
  return files.map((file) => pattern.replace('*', file.slice(0, file.length - ending.length)));
}

/** The kept packages have only their ES modules. */
export function importReleased(name: string) {
  return import(pathToFileURL(join(inject('project'), 'released/node_modules', name, 'dist/index.js')).href);
}
