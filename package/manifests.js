/** What the `package.json` files say. They alone list the entry points: build, tests and API reference read them here. */
import { filesBelow, read } from './files.js';

/** These are published under their own names too. Each imports only from those before it. */
export const SEPARATE_PACKAGES = ['protocol', 'client', 'recipes', 'server'];
/** The folders that `curator-ts` is joined from. */
export const PARTS = [...SEPARATE_PACKAGES, 'console', 'simulator', 'nestjs'];

export const manifestOf = (folder) => JSON.parse(read(`${folder}/package.json`));

/**
 * @param folder a part, or `package` for `curator-ts` itself
 * @returns for each entry point the `name` that programs import, its `source`, and the `stem` of its files below `src`
 * and `dist`
 */
export function entryPointsOf(folder) {
  const { name, exports } = manifestOf(folder === 'package' ? '.' : folder);
  const targets = typeof exports === 'string' ? { '.': { import: exports } } : exports;
  return Object.entries(targets).flatMap(([path, target]) => {
    const pattern = target.import?.slice('./dist/'.length, -'.js'.length);
    if (pattern === undefined) return [];
    const matches = pattern.endsWith('*') ? modulesIn(`${folder}/src/${pattern.slice(0, -1)}`) : [''];
    return matches.map((match) => {
      const stem = pattern.replace('*', match);
      return { name: name + path.slice(1).replace('*', match), stem, source: `${folder}/src/${stem}.ts` };
    });
  });
}

const modulesIn = (folder) =>
  filesBelow(folder)
    .filter((file) => file.endsWith('.ts'))
    .map((file) => file.slice(0, -'.ts'.length))
    .sort();
