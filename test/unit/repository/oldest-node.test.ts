/**
 * `engines` admits Node 20.0, but the types and the gate know a much later Node 20. So this looks for what came in
 * between. The stage `installation` runs the package on the oldest Node that it can get.
 */
import { posix } from 'node:path';
import { describe, expect, it } from 'vitest';
import { filesBelow, read } from '../../../package/files.js';
import { PARTS } from '../../../package/manifests.js';
import { blocksOf } from '../../support/manual/blocks.fixture.ts';
import { USER_PAGES } from '../../support/manual/pages.fixture.ts';

const SOURCES = [...PARTS.map((part) => `${part}/src`), 'package', 'examples']
  .flatMap((folder) => filesBelow(folder).map((path) => `${folder}/${path}`))
  .filter((path) => /\.(ts|c?js)$/.test(path) && !/\.(test|fixture|d)\.|\/(dist|node_modules)\//.test(path));

/** The types have no `@since` for most of these, or the name alone is too common to look for. */
const LATER: readonly (readonly [pattern: RegExp, since: string])[] = [
  [/\b(readdir|opendir)(Sync)?\([^;]*recursive: true/, '20.1'],
  [/\bAbortSignal\.any\b/, '20.3'],
  [/\bmock\.timers\b/, '20.4'],
  [/\bimport\.meta\.resolve\b/, '20.6'],
  [/\bflush: true\b/, '20.10'],
  [/\bwith \{ type:/, '20.10'],
  [/\bimport\.meta\.(dirname|filename)\b/, '20.11'],
  [/\.parentPath\b(?!\()/, '20.12'],
  [/\bprocess\.loadEnvFile\b/, '20.12'],
  [/\bprocess\.availableMemory\b/, '20.13'],
  [/\bprocess\.getBuiltinModule\b/, '20.16'],
  [/\ballowNegative\b/, '20.16'],
  [/\bURL\.parse\(/, '20.18'],
  [/\bnew (Async)?DisposableStack\b/, '24'],
];

/** Node 20.0 has all that 19 has. What later releases of 18 got, it has only if the tag says so. */
function laterVersionIn(tag: string): string | undefined {
  const versions = [...tag.matchAll(/(\d+)\.(\d+)\.\d+/g)].map(([, major, minor]) => [Number(major), Number(minor)]);
  if (versions.some(([major, minor]) => major === 19 || (major === 20 && minor === 0))) return undefined;
  return versions
    .filter(([major]) => major >= 20)
    .sort(([a], [b]) => a - b)[0]
    ?.join('.');
}

/** What Node's modules export only after 20.0, by the tags of `@types/node`. */
const LATER_EXPORTS = filesBelow('node_modules/@types/node')
  .filter((file) => file.endsWith('.d.ts'))
  .flatMap((file) => {
    const module = file.slice(0, -'.d.ts'.length);
    const declaration = /@since (.*)\n(?: *\*(?!\/).*\n)* *\*\/\n *(?:export )?(?:function|class|const|static) (\w+)/g;
    return [...read(`node_modules/@types/node/${file}`).matchAll(declaration)].flatMap(([, tag, name]) => {
      const since = laterVersionIn(tag);
      return since === undefined ? [] : [{ module, name, since }];
    });
  });

/** @returns the versions of Node after 20.0 that the code needs, each with the reason */
function needsOf(text: string): { what: string; since: string }[] {
  const code = text.replace(/^\s*(\/\/|\/?\*).*/gm, '');
  const imports = [...code.matchAll(/^import ([^;]*) from 'node:([\w/]+)';/gm)];
  const isUsed = ({ module, name }: { module: string; name: string }): boolean =>
    imports.some(([, clause, from]) => {
      if (from !== module) return false;
      const whole = /^(?:\* as )?(\w+)/.exec(clause)?.[1];
      return new RegExp(`[{,]\\s*${name}\\b`).test(clause) || new RegExp(`\\b${whole}\\.${name}\\b`).test(code);
    });
  return [
    ...LATER.filter(([pattern]) => pattern.test(code)).map(([pattern, since]) => ({ what: pattern.source, since })),
    ...LATER_EXPORTS.filter(isUsed).map(({ name, since }) => ({ what: name, since })),
  ];
}

describe('an API that Node 20.0 lacks', () => {
  it.each([
    ["import { inspect, styleText } from 'node:util';", '20.12'],
    ["import { addAbortListener } from 'node:events';", '20.5'],
    ["import { register } from 'node:module';", '20.6'],
    ["import * as zlib from 'node:zlib';\nzlib.crc32('');", '20.15'],
    ["import crypto from 'node:crypto';\ncrypto.hash('sha1', '');", '20.12'],
    ['readdirSync(join(a, b), { recursive: true });', '20.1'],
  ])('is found in %j', (code, since) => expect(needsOf(code)).toMatchObject([{ since }]));

  it('is used by no source, example or build script', () => {
    expect(SOURCES.flatMap((path) => needsOf(read(path)).map((need) => ({ path, ...need })))).toEqual([]);
  });

  it('is used in the manual only on a page that names the version', () => {
    const unstated = USER_PAGES.flatMap((page) => {
      const text = read(page);
      return needsOf([...blocksOf('ts', text), ...blocksOf('js', text)].join('\n'))
        .filter(({ since }) => !text.includes(`Node ${since}`))
        .map((need) => ({ page, ...need }));
    });
    expect(unstated).toEqual([]);
  });
});

/** Whether `protocol/src/copies.ts` has run before the file does. Every other package imports the protocol. */
function hasSymbols(path: string, seen = new Set([path])): boolean {
  const imports = read(path).matchAll(/^import (?!type )(?:[^;']* from )?'(.*)';/gm);
  return [...imports].some(([, from]) => {
    if (!from.startsWith('.')) return /^(zookeeper-\w+-ts$|curator-ts)/.test(from);
    const next = posix.join(path, '..', from);
    return next.endsWith('.ts') && !seen.has(next) && hasSymbols(next, seen.add(next));
  });
}

it('each file with a disposal method is loaded after the symbols, which Node has only from 20.4 on', () => {
  const files = SOURCES.filter((path) => /\[Symbol\.(dispose|asyncDispose)\](:|\(.*\{$)/m.test(read(path)));
  expect(files).toContain('client/src/framework/framework.ts');
  expect(files.filter((path) => !hasSymbols(path))).toEqual([]);
});
