/**
 * Every argument of a call takes room on the stack, so `list.push(...items)` throws a RangeError at about 120,000
 * items. No source spreads an array into a call, however short it is today. A function may forward its own rest
 * parameter, because those arguments have fitted on the stack already.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseAst } from 'rolldown/parseAst';
import { describe, expect, it } from 'vitest';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const FOLDERS =
  'protocol/src client/src recipes/src server/src console/src console/page shell/src package/src examples'.split(' ');

/** The parts of a syntax tree's node that matter here. */
interface Syntax {
  readonly type?: string;
  readonly start: number;
  readonly name?: string;
  readonly params?: readonly Syntax[];
  readonly arguments?: readonly Syntax[];
  readonly argument?: Syntax;
  readonly callee?: Syntax;
  readonly object?: Syntax;
  readonly property?: Syntax;
}

const isSyntax = (value: unknown): value is Syntax => typeof value === 'object' && value !== null;

/** The expressions whose items become arguments of this call. */
function spreadBy({ callee, arguments: given = [] }: Syntax): (Syntax | undefined)[] {
  const method = callee?.property?.type === 'Identifier' ? callee.property.name : undefined;
  if (callee?.object?.name === 'Reflect' && method === 'apply') return [given[2]];
  if (callee?.object?.name === 'Reflect' && method === 'construct') return [given[1]];
  if (method === 'apply' && given.length === 2) return [given[1]];
  return given.filter(({ type }) => type === 'SpreadElement').map(({ argument }) => argument);
}

/** The numbers of the lines that spread something else than a rest parameter. */
function linesWithSpread(text: string, lang: 'ts' | 'tsx' = 'ts'): number[] {
  const lines: number[] = [];
  const visit = (node: unknown, outer: readonly string[]): void => {
    if (!isSyntax(node)) return;
    const last = Array.isArray(node.params) ? node.params.at(-1) : undefined;
    const rests = last?.type === 'RestElement' ? [...outer, last.argument?.name ?? ''] : outer;
    if (
      node.callee !== undefined &&
      spreadBy(node).some((list) => list?.name === undefined || !rests.includes(list.name))
    )
      lines.push(text.slice(0, node.start).split('\n').length);
    for (const child of Object.values(node)) visit(child, rests);
  };
  // Most files need no parser.
  if (/\.\.\.|\.(apply|construct)\(/.test(text)) visit(parseAst(text, { lang }), []);
  return lines;
}

describe('an array as the arguments of a call', () => {
  it.each([
    'list.push(...items)',
    'list.splice(0, 0, ...items.map(String))',
    'Math.max(0, ...map.values())',
    'new Set(...lists)',
    'list.push.apply(list, items)',
    'Reflect.apply(f, undefined, items)',
    'const f = (...own) => g(...own.flat())',
    'const f = (...own) => 0; g(...own)',
  ])('is found in %s', (text) => expect(linesWithSpread(text)).toEqual([1]));

  it.each(['const f = (...own) => g(1, ...own)', 'f([...items], { ...fields })', 'database.apply(record)'])(
    'is not found in %s',
    (text) => expect(linesWithSpread(text)).toEqual([]),
  );

  it.each(FOLDERS)('occurs nowhere in %s', (folder) => {
    const found = readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
      .filter((file) => /\.tsx?$/.test(file) && !/\.(test|fixture|d)\.|(^|[\\/])(dist|node_modules)[\\/]/.test(file))
      .flatMap((file) =>
        linesWithSpread(readFileSync(join(root, folder, file), 'utf8'), file.endsWith('x') ? 'tsx' : 'ts').map(
          (line) => `${folder}/${file}:${line}`,
        ),
      );
    expect(found, 'use a loop, concat() or reduce() instead').toEqual([]);
  });
});
