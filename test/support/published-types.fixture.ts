/** The types of client and recipes that `npm run build` made. */
import { fileURLToPath } from 'node:url';
import ts from '../../docs/api/node_modules/typescript/lib/typescript.js';

const ENTRIES = ['client/dist/index', 'client/dist/rx', 'recipes/dist/index', 'recipes/dist/rx'];
const OURS = /\/(client|recipes)\/dist\//;

export function readPublishedTypes() {
  const files = ENTRIES.map((entry) => fileURLToPath(new URL(`../../${entry}.d.ts`, import.meta.url)));
  const options = { module: ts.ModuleKind.NodeNext, noLib: true, types: [] };
  const host = ts.createCompilerHost(options);
  // Only our own declarations matter, and reading the others takes seconds.
  const program = ts.createProgram(files, options, {
    ...host,
    getSourceFile: (file, ...rest) => (OURS.test(file) ? host.getSourceFile(file, ...rest) : undefined),
  });
  const checker = program.getTypeChecker();

  function declarationsOf(symbol: ts.Symbol | undefined): ts.Declaration[] {
    const target = symbol && symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
    return (target?.declarations ?? []).filter((node) => OURS.test(node.getSourceFile().fileName));
  }

  const exported = files.flatMap((file) => {
    const source = program.getSourceFile(file);
    const module = source && checker.getSymbolAtLocation(source);
    if (module === undefined) throw new Error(`${file} has not been built`);
    return checker.getExportsOfModule(module).flatMap(declarationsOf);
  });
  return { checker, declarationsOf, exported };
}

export const nameOf = (node: ts.Node): string | undefined => ts.getNameOfDeclaration(node as ts.Declaration)?.getText();

/** `watchScope` is the one internal property that an exported interface names. */
export const isHidden = (node: ts.Node): boolean =>
  (ts.getCombinedModifierFlags(node as ts.Declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier) !== 0 ||
  ts.getJSDocTags(node).some(({ tagName }) => tagName.text === 'internal') ||
  (ts.isPropertySignature(node) && nameOf(node) === 'watchScope');
