/**
 * Lists the public calls of client and recipes that end later: those that return a promise, an async iterable or an
 * Observable. It reads the types that `npm run build` made, and follows results, properties and callbacks from the entry
 * points. So it also finds the methods of handles and builders that no entry point exports.
 */
import ts from 'typescript';
import { isHidden, nameOf, readPublishedTypes } from '../../support/published-types.fixture.ts';

const LATER = /^(Promise|AsyncIterable|AsyncIterableIterator|AsyncGenerator|Observable)$/;

/** @returns names such as `Class.method` and `function`. An inherited method is listed once, for its declarer. */
export function asyncCalls(): Set<string> {
  const { checker, declarationsOf, exported } = readPublishedTypes();
  const calls = new Set<string>();
  const seen = new Set<ts.Node>();

  function follow(symbol: ts.Symbol | undefined): void {
    for (const node of declarationsOf(symbol)) visit(node);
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

  for (const node of exported) visit(node);
  return calls;
}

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
