/**
 * Lets Node itself load what the tests import. Vitest would evaluate each module anew for each test file, and turn each
 * imported name into a property look-up. That costs seconds for each file.
 *
 * So all sources and fixtures are compiled once, and a test's imports lead to those files. Three cases
 * keep Vitest's module graph: a run that follows changes, a file that mocks modules, and one with `@uncompiled`.
 */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, statSync } from 'node:fs';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build } from 'rolldown';
import type { Plugin } from 'vitest/config';

const root = fileURLToPath(new URL('../..', import.meta.url));
const OUTPUT = join(root, 'test/dist/modules');
const FOLDERS = [
  ...['protocol', 'client', 'recipes', 'server', 'console', 'shell', 'simulator'].map((name) => `${name}/src`),
  ...['support', 'unit', 'property', 'simulation', 'integration', 'interop'].map((name) => `test/${name}`),
];
/** These load large libraries, or are no part of a package. */
const RARELY_NEEDED =
  /fixture|recipes.src.telemetry|protocol.src.tls|tls.credentials|\b(rx|observables?|watch-leader|prom-client|opentelemetry)\.ts$/;
/** Node loads a few large files much faster than hundreds of small ones. Lower packages come first. */
const SHARED = ['protocol', 'client', 'recipes', 'server'].map((name, index) => ({
  name,
  test: (file: string) => file.startsWith(join(root, name, 'src')) && !RARELY_NEEDED.test(relative(root, file)),
  priority: 4 - index,
}));
const KEPT_MS = 3_600_000;

/** For `server.deps.external`. */
export const COMPILED = /\/test\/dist\/modules\//;

/** The source file behind each package name. */
type Aliases = Readonly<Record<string, string>>;

/** Shared by the projects of one run. */
let compiling: Promise<ReadonlyMap<string, string>> | undefined;

export function compiledModules(aliases: Aliases): Plugin {
  let followsChanges = false;
  return {
    name: 'compiled-modules',
    enforce: 'pre',
    // A test file from Vitest's cache would import the sources as they were compiled at that time.
    config: () => ({ test: { fsModuleCache: false } }),
    configureVitest({ vitest: { config } }) {
      followsChanges = Boolean(config.watch || config.changed || config.related || config.coverage.enabled);
    },
    async resolveId(id, importer) {
      const source = aliases[id] ?? (importer && id.startsWith('.') ? resolve(dirname(importer), id) : undefined);
      if (source === undefined) return undefined;
      if (followsChanges || !importer?.endsWith('.test.ts') || needsSources(importer)) return aliases[id];
      compiling ??= compile(aliases);
      return (await compiling).get(source);
    },
  };
}

const needsSources = (file: string): boolean =>
  /\bvi\.(mock|doMock|resetModules)\(|@uncompiled/.test(readFileSync(file, 'utf8'));

/** @returns the compiled file of each source. Their folder is named for the sources, so runs side by side share it. */
async function compile(aliases: Aliases): Promise<ReadonlyMap<string, string>> {
  const sources = FOLDERS.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
      .filter((file) => /(?<!\.test|\.setup|\.d)\.ts$/.test(file))
      .map((file) => join(root, folder, file)),
  ).sort();
  const hash = createHash('sha1').update(JSON.stringify(aliases)).update(`${bundle}${RARELY_NEEDED}`);
  for (const file of sources) hash.update(file).update(readFileSync(file));
  const folder = join(OUTPUT, hash.digest('hex').slice(0, 12));
  if (!existsSync(folder)) {
    removeOld();
    const unfinished = `${folder}-${process.pid}`;
    await bundle(sources, aliases, unfinished);
    if (existsSync(folder)) rmSync(unfinished, { recursive: true });
    else renameSync(unfinished, folder);
  }
  const toCompiled = (file: string) => join(folder, relative(root, file)).replace(/\.ts$/, '.js').replaceAll(sep, '/');
  return new Map(sources.map((file) => [file, toCompiled(file)]));
}

async function bundle(sources: readonly string[], aliases: Aliases, dir: string): Promise<void> {
  const known = new Set(sources);
  await build({
    input: Object.fromEntries(sources.map((file) => [relative(root, file).replace(/\.ts$/, ''), file])),
    platform: 'node',
    tsconfig: false,
    treeshake: false,
    logLevel: 'silent',
    transform: { target: 'es2025' },
    plugins: [
      {
        name: 'stay-in-place',
        resolveId(id, importer) {
          if (importer === undefined || id.startsWith('\0') || id.startsWith('@oxc-project/')) return undefined;
          if (!id.startsWith('.')) return aliases[id] ?? { id, external: true };
          const file = resolve(dirname(importer), id);
          return known.has(file) ? file : { id: pathToFileURL(file).href, external: true };
        },
        // Fixtures find other files from where their source is.
        load: (file) =>
          known.has(file)
            ? readFileSync(file, 'utf8').replaceAll('import.meta.url', JSON.stringify(pathToFileURL(file)))
            : undefined,
      },
    ],
    preserveEntrySignatures: 'allow-extension',
    output: {
      dir,
      // Tests tell the frames of a stack apart by their folders.
      chunkFileNames: ({ moduleIds }) => {
        const source = moduleIds.findLast((id) => known.has(id));
        return `${source ? `${relative(root, dirname(source)).replaceAll(sep, '/')}/` : ''}[name]-[hash].js`;
      },
      keepNames: true,
      sourcemap: true,
      sourcemapExcludeSources: true,
      comments: { jsdoc: false },
      codeSplitting: { groups: SHARED },
    },
  });
}

function removeOld(): void {
  for (const name of existsSync(OUTPUT) ? readdirSync(OUTPUT) : []) {
    const folder = join(OUTPUT, name);
    if (Date.now() - statSync(folder).mtimeMs > KEPT_MS) rmSync(folder, { recursive: true, force: true });
  }
}
