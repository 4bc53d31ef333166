/** The types that `npm run build` made, by default those of client and recipes. */
import { fileURLToPath } from 'node:url';
import ts from 'typescript';

const ENTRIES = ['client/dist/index', 'client/dist/rx', 'recipes/dist/index', 'recipes/dist/rx'];

export function readPublishedTypes(moreEntries: readonly string[] = []) {
  const entries = [...ENTRIES, ...moreEntries];
  const ours = new RegExp(`/(${entries.map((entry) => entry.split('/')[0]).join('|')})/dist/`);
  const files = entries.map((entry) => fileURLToPath(new URL(`../../${entry}.d.ts`, import.meta.url)));
  const options = { module: ts.ModuleKind.NodeNext, noLib: true, types: [] };
  const host = ts.createCompilerHost(options);
  // Only our own declarations matter, and reading the others takes seconds.
  const program = ts.createProgram(files, options, {
    ...host,
    getSourceFile: (file, ...rest) => (ours.test(file) ? host.getSourceFile(file, ...rest) : undefined),
  });
  const checker = program.getTypeChecker();

  function declarationsOf(symbol: ts.Symbol | undefined): ts.Declaration[] {
    const target = symbol && symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
    return (target?.declarations ?? []).filter((node) => ours.test(node.getSourceFile().fileName));
  }

  const exported = files.flatMap((file) => {
    const source = program.getSourceFile(file);
    const module = source && checker.getSymbolAtLocation(source);
    if (module === undefined) throw new Error(`${file} has not been built`);
    return checker.getExportsOfModule(module).flatMap(declarationsOf);
  });

  /** The public names in these declarations, and in the exported types that their signatures use. */
  function namesIn(declarations: readonly ts.Declaration[]): Set<string | undefined> {
    const names = new Set<string | undefined>();
    const own = new Set(declarations);
    const used = new Set<ts.Declaration>();
    const visit = (node: ts.Node, group: Set<ts.Declaration>): void => {
      if (isHidden(node)) return;
      names.add(nameOf(node));
      const isBase = ts.isExpressionWithTypeArguments(node);
      const type = isBase ? node.expression : ts.isTypeReferenceNode(node) ? node.typeName : undefined;
      for (const each of declarationsOf(type && checker.getSymbolAtLocation(type))) {
        if (isBase || !exported.includes(each)) group.add(each);
        else if (group === own) used.add(each);
      }
      ts.forEachChild(node, (child) => visit(child, group));
    };
    for (const group of [own, used]) for (const declaration of group) visit(declaration, group);
    return names;
  }
  return { checker, declarationsOf, exported, namesIn };
}

export const nameOf = (node: ts.Node): string | undefined => ts.getNameOfDeclaration(node as ts.Declaration)?.getText();

/** `watchScope` is the one internal property that an exported interface names. */
export const isHidden = (node: ts.Node): boolean =>
  (ts.getCombinedModifierFlags(node as ts.Declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier) !== 0 ||
  ts.getJSDocTags(node).some(({ tagName }) => tagName.text === 'internal') ||
  (ts.isPropertySignature(node) && nameOf(node) === 'watchScope');
