/**
 * The house rules, checked by reading the sources: who may import whom, what the core must never see, no import cycles, no
 * dead files (the idea is that of tigerbeetle's `tidy.zig`). If it stops you, the design question is real: move the decision,
 * or change the list here in a reviewed commit.
 */

import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { entryPointsOf, PARTS } from '../../../package/manifests.js';
import { pagesIn, USER_PAGES } from '../../support/manual/pages.fixture.ts';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const entryPoints = PARTS.flatMap(entryPointsOf);

/** The workspaces, and what else they may import. */
const packages = {
  protocol: [],
  client: [
    'zookeeper-protocol-ts',
    'zookeeper-protocol-ts/folder/internal',
    'zookeeper-protocol-ts/internal',
    'zookeeper-protocol-ts/tls',
    'rxjs',
    'retry',
    'debug/src/common.js',
  ],
  recipes: [
    'zookeeper-client-ts',
    'zookeeper-client-ts/internal',
    'zookeeper-client-ts/rx',
    'rxjs',
    'croner',
    'prom-client',
    '@opentelemetry/api',
  ],
  server: [
    'zookeeper-protocol-ts',
    'zookeeper-protocol-ts/folder/internal',
    'zookeeper-protocol-ts/internal',
    'zookeeper-protocol-ts/tls',
  ],
  console: ['zookeeper-client-ts', 'zookeeper-client-ts/internal', 'zookeeper-recipes-ts'],
  shell: [
    'zookeeper-protocol-ts',
    'zookeeper-protocol-ts/folder/internal',
    'zookeeper-protocol-ts/internal',
    'zookeeper-protocol-ts/tls',
    'zookeeper-client-ts',
    'zookeeper-client-ts/internal',
    'zookeeper-recipes-ts',
    'zookeeper-console-ts/internal',
  ],
  simulator: [
    'zookeeper-protocol-ts',
    'zookeeper-protocol-ts/internal',
    'zookeeper-client-ts',
    'zookeeper-client-ts/internal',
    'zookeeper-recipes-ts',
    'zookeeper-server-ts',
    'zookeeper-server-ts/internal',
  ],
  nestjs: [
    'zookeeper-client-ts',
    'zookeeper-client-ts/internal',
    'zookeeper-recipes-ts',
    '@nestjs/common',
    '@nestjs/core',
  ],
} as const;
type PackageName = keyof typeof packages;

/** The only places that may see the real machine. */
const machine = [
  // It stands between users' code and the real machine.
  /^simulator\//,
  /^console\/src\/(?!(site|kind|recipe)\/)/,
  /^(shell|server\/src\/node|client\/src\/(crash|folder|shutdown|transport)|protocol\/src\/(folder|tls))\//,
  /^client\/src\/(operations\/gzip-compression-provider|zookeeper\/diagnostics|telemetry\/publisher)\.ts$/,
  /^recipes\/src\/telemetry\/(diagnostics|subscriptions)\.ts$/,
  // AsyncLocalStorage: which flow of control asks for a lock.
  /^client\/src\/events\/async-scopes\.ts$/,
  // The standard streams: a line that can't be written must not end the process.
  /^protocol\/src\/failed-output\.ts$/,
  // The heap's limit. A simulation gets a fixed one.
  /^client\/src\/checks\/heap\.ts$/,
  // Kerberos libraries are asynchronous, and nonces must be unpredictable.
  /^(protocol\/src\/sasl\/gssapi|client\/src\/zookeeper\/login-options)\.ts$/,
  // createRequire: a bundle looks for a Prometheus package beside the program.
  /^recipes\/src\/telemetry\/prometheus-library\.ts$/,
  // process: the schedules of all copies of the package.
  /^recipes\/src\/schedule\/started-twice\.ts$/,
  // networkInterfaces: where others can reach this machine.
  /^recipes\/src\/discovery\/local-address\.ts$/,
];

/**
 * The areas of each package, lowest first. An area is a folder with its subfolders, or a file in the package's root. It may import only from
 * the rows above its own.
 */
const layers: Record<PackageName, readonly string[]> = {
  protocol: [
    'names-by-number version',
    'copies der create-mode error-code folder-timeout failed-output ids json lease-promise op-code printable process-hold similar-names text thrown watch-event',
    'marshalling-error path properties sasl test-time',
    'asn1 jute',
    'codec framing',
    'records',
    'operations',
    'folder index internal tls',
  ],
  client: [
    'collections errors',
    'checks',
    'schema telemetry',
    'events',
    'session',
    'folder test-time',
    'transport',
    'crash drain',
    'zookeeper',
    'resend',
    'operations',
    'connection',
    'client-internals',
    'shutdown watch',
    'framework rx',
    'internal',
    'index',
  ],
  recipes: [
    'requests',
    'children habits lifecycle waiting',
    'call container json',
    'serializer',
    'telemetry',
    'ownership',
    'cache election lock work',
    'value znode',
    'barrier discovery jobs model queue shards',
    'rx schedule',
    'index opentelemetry prom-client',
  ],
  server: [
    'byte-range ensemble fifo invariant ports',
    'identity membership present-time',
    'alarm election session tree zab',
    'peer txn-record',
    'apply-report',
    'database quorum-peer watch',
    'observer request storage',
    'config offers',
    'admin',
    'connection',
    'quorum tls',
    'pipeline',
    'server-options',
    'server',
    'node',
    'file-tools index internal testing zkserver',
  ],
  console: [
    'api refusal wording',
    'fields',
    'ensemble znode',
    'job',
    'site',
    'trouble',
    'kind',
    'recipe',
    'edit view',
    'http',
    'command',
    'index handler internal',
  ],
  shell: [
    'commands completion missing-folder',
    'client-properties recipes terminal',
    'command-table',
    'long-options',
    'invocation',
    'client-configuration printer',
    'line-editor permission-hint read-client-configuration',
    'process-terminal shell',
    'typing',
    'main',
    'index tools',
  ],
  simulator: [
    'api arguments machine simulation-error test-runner',
    'guest',
    'awaited globals',
    'run',
    'search',
    'simulate',
    'index',
  ],
  nestjs: [
    'container health-indicator options paths',
    'client injected queue-options roles tokens',
    'decorators discovery',
    'start-work',
    'lifecycle',
    'curator-module',
    'index',
  ],
};

/** The core: synchronous code that sees the machine only through ports. In the server this is all but the two areas that adapt it. */
const core = /^protocol\/|^server\/src\/(?!node\/|testing\/)|^client\/src\/session\//;
/** Agreement and the replicated state are functions of their inputs. Each of the two imports only from its own list. */
const pure = {
  agreement: [
    'election',
    'zab',
    'observer',
    'peer',
    'quorum-peer',
    'ensemble',
    'identity',
    'membership',
    'byte-range',
    'fifo',
    'invariant',
    'ports',
  ],
  'the replicated state': [
    'tree',
    'session',
    'watch',
    'request',
    'offers',
    'txn-record',
    'apply-report',
    'database',
    'byte-range',
    'fifo',
    'invariant',
    'ports',
  ],
};

const TABLE_CELL_CHARACTERS_MAX = 160;

const banned: readonly [RegExp, string][] = [
  [/\bDate\b/, 'Date'],
  [/\bperformance\b/, 'performance'],
  [/\bMath\.random\b/, 'Math.random'],
  [/\b(setTimeout|setInterval|setImmediate|queueMicrotask)\b/, 'a timer'],
  [/\bprocess\b/, 'process'],
  [/\bconsole\.\w/, 'console'],
  [/\bcrypto\b/, 'crypto'],
  [/\bPromise\b/, 'Promise'],
  [/\basync\b|\bawait\b/, 'async'],
  [/\blocaleCompare\b|\bIntl\b/, 'locales'],
  [/\b(WeakRef|FinalizationRegistry)\b/, 'garbage collection'],
];

interface Source {
  /** From the root, with slashes. */
  readonly path: string;
  readonly package: PackageName;
  readonly text: string;
  /** Without comments and the contents of strings. */
  readonly code: string;
  readonly imports: readonly string[];
}

const filesBelow = (folder: string): string[] =>
  readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return filesBelow(path);
    return /\.(ts|cjs)$/.test(entry.name) ? [path] : [];
  });

const bare = (text: string): string =>
  text.replace(/\/\*[\s\S]*?\*\/|\/\/[^\n]*|'(?:[^'\\\n]|\\.)*'|"(?:[^"\\\n]|\\.)*"|`(?:[^`\\]|\\.)*`/g, (match) =>
    match.startsWith('`') ? match.replace(/[^`${}\w.()]/g, ' ') : '',
  );

const sources: Source[] = (Object.keys(packages) as PackageName[]).flatMap((name) =>
  filesBelow(`${name}/src`)
    // Tests, and what only tests use, are not part of the packages.
    .filter((path) => !/\.(test|fixture)\.ts$/.test(path))
    .map((path) => {
      const text = readFileSync(join(root, path), 'utf8');
      const imports = [
        ...text.matchAll(/(?:^|\n)\s*(?:import|export)\s[^;]*?from\s+'([^']+)'|\bimport\('([^']+)'\)/g),
      ].map((match) => match[1] ?? match[2] ?? '');
      return { path, package: name, text, code: bare(text), imports };
    }),
);
const byPath = new Map(sources.map((source) => [source.path, source]));

const resolved = (source: Source, target: string): string =>
  relative(root, join(root, dirname(source.path), target))
    .split(sep)
    .join('/');

/** Each import inside a package, as the paths of both files. */
const imports = sources.flatMap((source) =>
  source.imports.filter((target) => target.startsWith('.')).map((target) => [source.path, resolved(source, target)]),
);

const areaOf = (path: string): string => /^\w+\/src\/([^/.]+)/.exec(path)?.[1] ?? '';
const folderOf = (path: string): string => (dirname(path).endsWith('/src') ? path : dirname(path));
const layerOf = (path: string): number =>
  layers[path.split('/')[0]].findIndex((row) => row.split(' ').includes(areaOf(path)));

function cyclesIn(edges: readonly string[][]): string[] {
  const cycles = new Set<string>();
  const finished = new Set<string>();
  const visit = (node: string, trail: readonly string[]): void => {
    if (trail.includes(node)) return void cycles.add([...trail.slice(trail.indexOf(node)), node].join(' → '));
    if (finished.has(node)) return;
    for (const [from, to] of edges) if (from === node && to !== node) visit(to, [...trail, node]);
    finished.add(node);
  };
  for (const [from] of edges) visit(from, []);
  return [...cycles];
}

describe('the sources', () => {
  it('are found', () => {
    expect(sources.length).toBeGreaterThan(60);
    expect(sources.flatMap((source) => source.imports).length).toBeGreaterThan(150);
  });

  it('import only the packages that their own may stand on', () => {
    const wrong = sources.flatMap((source) =>
      source.imports
        .filter((target) => !target.startsWith('.') && !target.startsWith('node:'))
        .filter((target) => !(packages[source.package] as readonly string[]).includes(target))
        .map((target) => `${source.path} imports ${target}`),
    );
    expect(wrong).toEqual([]);
  });

  it('see the real machine only where it is adapted', () => {
    const wrong = sources
      .filter((source) => !machine.some((pattern) => pattern.test(source.path)))
      .flatMap((source) =>
        source.imports
          .filter((target) => target.startsWith('node:'))
          .map((target) => `${source.path} imports ${target}`),
      );
    expect(wrong).toEqual([]);
  });

  it('import files of their own package by a relative path with its ending', () => {
    const wrong = sources.flatMap((source) =>
      source.imports
        .filter((target) => target.startsWith('.'))
        .filter((target) => !byPath.has(resolved(source, target)))
        .map((target) => `${source.path} imports ${target}`),
    );
    expect(wrong).toEqual([]);
  });

  it('each belong to a listed area, and each listed area exists', () => {
    for (const [name, rows] of Object.entries(layers)) {
      const areas = sources.filter((source) => source.package === name).map(({ path }) => areaOf(path));
      expect(new Set(areas), name).toEqual(new Set(rows.join(' ').split(' ')));
    }
  });

  it('import only from lower layers', () => {
    expect(imports.filter(([from, to]) => areaOf(from) !== areaOf(to) && layerOf(to) >= layerOf(from))).toEqual([]);
  });

  it("keep jobs and Curator's queues apart, with what they share below both", () => {
    const [jobs, queue, work] = ['jobs', 'queue', 'work'].map((area) => layerOf(`recipes/src/${area}`));
    // Areas of one layer can't import each other, not even through a third.
    expect(jobs).toBe(queue);
    expect(work).toBeLessThan(queue);
  });

  it('have only entry points at the top of the recipes', () => {
    const atTop = sources.map(({ path }) => path).filter((path) => dirname(path) === 'recipes/src');
    expect(atTop.filter((path) => !entryPoints.some(({ source }) => source === path))).toEqual([]);
  });

  it('have at most 20 entries at the top of the client, beside its entry points', () => {
    const isEntryPoint = (name: string) => entryPoints.some(({ source }) => source === `client/src/${name}`);
    expect(readdirSync(join(root, 'client/src')).filter((name) => !isEntryPoint(name)).length).toBeLessThanOrEqual(20);
  });

  it('give each exported type of the client and the recipes a name of its own', () => {
    const types = sources
      .filter((source) => source.package === 'client' || source.package === 'recipes')
      .flatMap(({ path, code }) =>
        [...code.matchAll(/^export (?:abstract )?(?:class|interface|type) (\w+)/gm)].map(([, name]) => ({
          name,
          path,
        })),
      );
    expect(types.length).toBeGreaterThan(500);
    expect([...Map.groupBy(types, ({ name }) => name).values()].filter((same) => same.length > 1)).toEqual([]);
  });

  it.each(Object.entries(pure))('keep %s apart from the rest of the server', (_name, areas) => {
    const ofServer = imports.filter(([from]) => from.startsWith('server/'));
    expect(ofServer.filter(([from, to]) => areas.includes(areaOf(from)) && !areas.includes(areaOf(to)))).toEqual([]);
  });

  it('have no clock, timer, promise, randomness or console in the core', () => {
    const wrong = sources
      .filter(({ path }) => core.test(path) && !machine.some((pattern) => pattern.test(path)))
      .flatMap((source) =>
        banned.filter(([pattern]) => pattern.test(source.code)).map(([, what]) => `${source.path} uses ${what}`),
      );
    expect(wrong).toEqual([]);
  });

  it('have no import cycles between files, types included', () => {
    expect(cyclesIn(imports)).toEqual([]);
  });

  it('have no import cycles between folders', () => {
    expect(cyclesIn(imports.map((files) => files.map(folderOf)))).toEqual([]);
  });

  it('are all reachable from an entry point', () => {
    const reached = new Set<string>();
    const reach = (path: string): void => {
      const source = byPath.get(path);
      if (source === undefined || reached.has(path)) return;
      reached.add(path);
      for (const target of source.imports) if (target.startsWith('.')) reach(resolved(source, target));
    };
    for (const { source } of entryPoints) reach(source);
    expect(sources.map((source) => source.path).filter((path) => !reached.has(path))).toEqual([]);
  });

  it('hold no type holes but for the package of Prometheus, which may be missing', () => {
    const hole = /\bas any\b|[:=>] any\b|<any>/;
    const comment = /@ts-(ignore|expect-error|nocheck)/;
    const wrong = sources
      .filter((source) => hole.test(source.code) || comment.test(source.text))
      .map((source) => source.path);
    expect(wrong).toEqual(['recipes/src/telemetry/prom-client.ts']);
  });

  it('recognize the errors of Node in every realm', () => {
    const wrong = sources
      .filter((source) => source.path !== 'protocol/src/thrown.ts')
      .filter((source) => /\binstanceof (Aggregate)?Error\b/.test(source.code))
      .map((source) => source.path);
    expect(wrong).toEqual([]);
  });

  it('are named for what they hold', () => {
    const empty = /(^|[/-])(utils?|common|helpers?|types|constants|misc|manager|impl)(-|\.|\/)/i;
    expect(sources.map((source) => source.path).filter((path) => empty.test(path))).toEqual([]);
  });
});

it(`the manual has no table cell of more than ${TABLE_CELL_CHARACTERS_MAX} characters`, () => {
  const pages = [...USER_PAGES, 'CONTRIBUTING.md', ...pagesIn('docs/internals', 'docs/internals/decisions')];
  const tooLong = pages.flatMap((page) =>
    (readFileSync(join(root, page), 'utf8').match(/^ *\|.*/gm) ?? [])
      .flatMap((row) => row.split(/(?<!\\)\|/))
      .filter((cell) => cell.trim().length > TABLE_CELL_CHARACTERS_MAX)
      .map((cell) => `${page}: ${cell.trim().slice(0, 60)}…`),
  );
  expect(pages).toContain('docs/reference/recipes.md');
  expect(tooLong).toEqual([]);
});
