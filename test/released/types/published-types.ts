/** The types of all entry points, as two versions of the packages publish them. */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';
import { entriesOf } from '../installed-packages.ts';
import { type Break, TypeComparison } from './type-comparison.ts';

export const options: ts.CompilerOptions = {
  module: ts.ModuleKind.NodeNext,
  moduleResolution: ts.ModuleResolutionKind.NodeNext,
  target: ts.ScriptTarget.ES2023,
  types: ['node'],
  typeRoots: [fileURLToPath(new URL('../../../node_modules/@types', import.meta.url))],
  lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
  strict: true,
  exactOptionalPropertyTypes: true,
  skipLibCheck: true,
  noEmit: true,
};

/** Without it, each type that comes from Nest would be `any`. */
const NEST = fileURLToPath(new URL('../../../nestjs/types/nest.d.ts', import.meta.url));

/** What `import` finds, seen from a folder. */
const typesOf = (entry: string, folder: string): string | undefined =>
  ts.resolveModuleName(entry, join(folder, 'program.mts'), options, ts.sys, undefined, undefined, ts.ModuleKind.ESNext)
    .resolvedModule?.resolvedFileName;

/** @returns what the packages of `before` offered, and those of `now` don't */
export function compareTypes(before: string, now: string): readonly Break[] {
  const breaks: Break[] = [];
  const pairs = entriesOf(before).flatMap((entry) => {
    const [old, current] = [typesOf(entry, before), typesOf(entry, now)];
    if (old === undefined) throw new Error(`the released packages have no types for ${entry}`);
    if (current !== undefined) return [{ entry, old, current }];
    breaks.push({ name: entry, what: 'can no longer be imported' });
    return [];
  });
  const program = ts.createProgram({
    options,
    rootNames: [NEST, ...pairs.flatMap(({ old, current }) => [old, current])],
  });
  const checker = program.getTypeChecker();
  const exportsOf = (file: string): Map<string, ts.Symbol> => {
    const source = program.getSourceFile(file);
    const module = source && checker.getSymbolAtLocation(source);
    if (module === undefined) throw new Error(`${file} is no module`);
    return new Map(checker.getExportsOfModule(module).map((symbol) => [symbol.name, symbol]));
  };
  const exported = pairs.flatMap(({ entry, old, current }) => {
    const exports = exportsOf(current);
    return [...exportsOf(old)].map(([name, was]) => ({ name: `${entry} ${name}`, was, is: exports.get(name) }));
  });
  const comparison = new TypeComparison(
    checker,
    exported.map(({ was }) => was),
  );
  for (const { name, was, is } of exported) {
    breaks.push(...(is ? comparison.compareValues(was, is, name) : [{ name, what: 'is no longer exported' }]));
  }
  for (const { name, was, is } of exported) if (is) breaks.push(...comparison.compareTypes(was, is, name));
  return [...new Map(breaks.map((each) => [`${each.name} ${each.what}`, each])).values()];
}
