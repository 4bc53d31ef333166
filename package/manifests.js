/** What the `package.json` files say. They alone list the entry points: build, tests and API reference read them here. */
import { read } from './files.js';

/** The private workspaces that `curator-ts` is joined from. Each imports only from those before it. */
export const PARTS = ['protocol', 'client', 'recipes', 'server', 'console', 'shell', 'simulator', 'nestjs'];

export const manifestOf = (folder) => JSON.parse(read(`${folder}/package.json`));

/**
 * @param folder a part, or `package` for `curator-ts` itself
 * @returns for each entry point the `name` that programs import, its `source`, and the `stem` of its files below `src`
 * and `dist`
 */
export function entryPointsOf(folder) {
  const { name, exports } = manifestOf(folder === 'package' ? '.' : folder);
  const targets = typeof exports === 'string' ? { '.': exports } : exports;
  return Object.entries(targets).flatMap(([path, target]) => {
    const [, stem] = /^\.\/dist\/(.*)\.js$/.exec(target.import ?? target) ?? [];
    return stem === undefined ? [] : { name: name + path.slice(1), stem, source: `${folder}/src/${stem}.ts` };
  });
}
