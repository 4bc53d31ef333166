/**
 * Lists the public calls of client and recipes that end later: those that return a promise, an async iterable or an
 * Observable. It reads the types that `npm run build` made, and follows results, properties and callbacks from the entry
 * points. So it also finds the methods of handles and builders that no entry point exports.
 */
import { fileURLToPath } from 'node:url';
import ts from '../../../docs/api/node_modules/typescript/lib/typescript.js';

const ENTRIES = ['client/dist/index', 'client/dist/rx', 'recipes/dist/index', 'recipes/dist/rx'];
const LATER = /^(Promise|AsyncIterable|AsyncIterableIterator|AsyncGenerator|Observable)$/;
const OURS = /\/(client|recipes)\/dist\//;

/** @returns names such as `Class.method` and `function`. An inherited method is listed once, for its declarer. */
export function asyncCalls(): Set<string> {
  const files = ENTRIES.map((entry) => fileURLToPath(new URL(`../../../${entry}.d.ts`, import.meta.url)));
  const options = { module: ts.ModuleKind.NodeNext, noLib: true, types: [] };
  const host = ts.createCompilerHost(options);
  // Only our own declarations matter, and reading the others takes seconds.
  const program = ts.createProgram(files, options, {
    ...host,
    getSourceFile: (file, ...rest) => (OURS.test(file) ? host.getSourceFile(file, ...rest) : undefined),
  });
  const checker = program.getTypeChecker();
  const calls = new Set<string>();
  const seen = new Set<ts.Node>();

  function follow(symbol: ts.Symbol | undefined): void {
    const target = symbol && symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
    for (const node of target?.declarations ?? []) if (OURS.test(node.getSourceFile().fileName)) visit(node);
  }

  function visit(node: ts.Node): void {
    // What a constructor takes, the program implements or has got elsewhere.
    if (seen.has(node) || isHidden(node) || ts.isConstructorDeclaration(node)) return;
    seen.add(node);
    if (ts.isTypeReferenceNode(node)) follow(checker.getSymbolAtLocation(node.typeName));
    if (ts.isExpressionWithTypeArguments(node)) follow(checker.getSymbolAtLocation(node.expression));
    if (ts.isImportTypeNode(node) && node.qualifier) follow(checker.getSymbolAtLocation(node.qualifier));
    const name = laterCallName(node);
    if (name !== undefined) calls.add(name);
    ts.forEachChild(node, visit);
  }

  for (const file of files) {
    const source = program.getSourceFile(file);
    const module = source && checker.getSymbolAtLocation(source);
    if (module === undefined) throw new Error(`${file} has not been built`);
    checker.getExportsOfModule(module).forEach(follow);
  }
  return calls;
}

const nameOf = (node: ts.Node): string | undefined => ts.getNameOfDeclaration(node as ts.Declaration)?.getText();

/** `watchScope` is the one internal property that an exported interface names. */
const isHidden = (node: ts.Node): boolean =>
  (ts.getCombinedModifierFlags(node as ts.Declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier) !== 0 ||
  ts.getJSDocTags(node).some(({ tagName }) => tagName.text === 'internal') ||
  (ts.isPropertySignature(node) && nameOf(node) === 'watchScope');

/** Also a function that returns such a function, as `onMessage` does. */
function endsLater(type: ts.TypeNode | undefined): boolean {
  if (type === undefined) return false;
  if (ts.isFunctionTypeNode(type)) return endsLater(type.type);
  if (ts.isUnionTypeNode(type)) return type.types.every(endsLater);
  return ts.isTypeReferenceNode(type) && LATER.test(type.typeName.getText());
}

function laterCallName(node: ts.Node): string | undefined {
  const isMember =
    ts.isMethodDeclaration(node) ||
    ts.isMethodSignature(node) ||
    ts.isGetAccessor(node) ||
    ts.isPropertyDeclaration(node) ||
    ts.isPropertySignature(node);
  if (isMember) return endsLater(node.type) ? `${nameOf(node.parent)}.${nameOf(node)}`.replace('.[', '[') : undefined;
  return (ts.isFunctionDeclaration(node) || ts.isVariableDeclaration(node)) && endsLater(node.type)
    ? nameOf(node)
    : undefined;
}
