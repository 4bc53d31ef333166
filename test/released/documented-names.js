/** The names that a package exports, and that its pages for users show in code. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';

/** The path and the text of each such page in a folder. */
export const pagesOf = (folder) =>
  ['README.md', ...readdirSync(join(folder, 'docs'), { recursive: true }).map((path) => `docs/${path}`)]
    .filter((path) => path.endsWith('.md'))
    .map((path) => [path, readFileSync(join(folder, path), 'utf8')]);

/** The words in the blocks and spans of code of a page. */
export const codeWordsOf = (text) =>
  new Set((text.match(/```.*?```|`[^`]+`/gs) ?? []).flatMap((code) => code.match(/[\w$]+/g) ?? []));

/** @returns the names of each entry point, as an import lists them: `connect`, `type Job` */
export function documentedNamesOf(installed) {
  const shown = new Set(pagesOf(installed).flatMap(([, text]) => [...codeWordsOf(text)]));
  const { exports } = JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8'));
  const entries = Object.entries(exports).flatMap(([path, { import: file }]) =>
    file === undefined ? [] : [[`curator-ts${path.slice(1)}`, join(installed, file.replace(/\.js$/, '.d.ts'))]],
  );
  const files = entries.map(([, file]) => file);
  const program = ts.createProgram(files, { module: ts.ModuleKind.NodeNext, noLib: true, types: [] });
  const checker = program.getTypeChecker();
  function namesIn(file) {
    const module = checker.getSymbolAtLocation(program.getSourceFile(file));
    const names = checker.getExportsOfModule(module).map(({ name }) => name);
    const isValue = (name) => checker.getTypeOfSymbol(module).getProperty(name) !== undefined;
    return names.flatMap((name) => (shown.has(name) ? (isValue(name) ? name : `type ${name}`) : [])).sort();
  }
  return Object.fromEntries(entries.map(([entry, file]) => [entry, namesIn(file)]));
}
