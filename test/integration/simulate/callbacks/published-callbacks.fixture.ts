/**
 * Lists where client and recipes take a program's code. It reads the types that `npm run build` made, and follows them
 * from the entry points. A function in a parameter is the program's, and what that function receives is ours again.
 */
import ts from 'typescript';
import { isHidden, nameOf, readPublishedTypes } from '../../../support/published-types.fixture.ts';

/** @returns names such as `Interface.member`, `Class.method(parameter)` and `Class.on(event)` */
export function publishedCallbacks(): Set<string> {
  const { checker, declarationsOf, exported } = readPublishedTypes();
  const found = new Set<string>();
  const seen = { ours: new Set<ts.Node>(), theirs: new Set<ts.Node>() };

  function visit(node: ts.Node, whose: 'ours' | 'theirs'): void {
    if (seen[whose].has(node) || isHidden(node)) return;
    seen[whose].add(node);
    // A program passes on the objects of our classes, and doesn't write them.
    if (ts.isClassDeclaration(node) && whose === 'theirs') return;
    if ((ts.isMethodDeclaration(node) || ts.isMethodSignature(node)) && nameOf(node) === 'on')
      return void addEvents(node);
    if (whose === 'theirs' && (ts.isFunctionTypeNode(node) || ts.isMethodSignature(node))) found.add(placeOf(node));
    const name = ts.isTypeReferenceNode(node)
      ? node.typeName
      : ts.isExpressionWithTypeArguments(node) && node.expression;
    if (name) for (const each of declarationsOf(checker.getSymbolAtLocation(name))) visit(each, whose);
    const inner = ts.isParameter(node) ? (whose === 'ours' ? 'theirs' : 'ours') : whose;
    ts.forEachChild(node, (child) => visit(child, inner));
  }

  /** The first parameter of `on` is `EventName<Events, Name>`, a type parameter, or one name. */
  function addEvents(on: ts.MethodDeclaration | ts.MethodSignature): void {
    const first = on.parameters[0]?.type as ts.TypeReferenceNode;
    const events = first.typeArguments?.[0];
    const type = checker.getTypeFromTypeNode(events ?? on.typeParameters?.[0]?.constraint ?? first);
    const literals = (type.isUnion() ? type.types : [type]).map((each) => (each.isStringLiteral() ? each.value : '?'));
    const names = events === undefined ? literals : type.getProperties().map(({ name }) => name);
    for (const name of names) found.add(`${nameOf(on.parent)}.on(${name})`);
  }

  for (const node of exported) visit(node, 'ours');
  return found;
}

function placeOf(node: ts.Node): string {
  if (ts.isSourceFile(node)) return '';
  const [outer, name] = [placeOf(node.parent), nameOf(node)];
  if (name === undefined) return outer;
  return ts.isParameter(node) ? `${outer}(${name})` : outer === '' ? name : `${outer}.${name}`;
}
