/**
 * Makes the package `curator-ts`, the folder `dist`, out of `entry` and the sources of the four packages.
 *
 * - `dist`: ES modules and commands. The code of the four packages is joined into few files: a program starts in half
 *   the time.
 * - `dist/page`: the console's page.
 * - `dist/commonjs`: the same entry points for `require`, and all declarations. The declarations beside the ES modules
 *   pass these on, so a client has one type, also in a program that is compiled partly as CommonJS.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path/posix';
import { fileURLToPath } from 'node:url';
import { rolldown } from 'rolldown';
import { buildConsolePage } from './console-page.js';
import { droppable } from './droppable.js';
import { droppableCroner } from './droppable-croner.js';
import { functionsAsArrows } from './functions-as-arrows.js';
import { inlineConstants } from './inline-constants.js';
import { inlineNumbers } from './inline-numbers.js';
import { plainErrors } from './plain-errors.js';

/** Paths in this file start at the root of the repository and have slashes. */
const toFile = (path) => fileURLToPath(new URL(`../${path}`, import.meta.url));
const read = (path) => readFileSync(toFile(path), 'utf8');

/** The compiler's temporary output folder. */
const COMPILED = 'dist/compiled';
const CONFIG = 'entry/tsconfig.package.json';
/** The compiled file behind each package name, without `.js` or `.d.ts`. */
const PACKAGES = Object.fromEntries(
  Object.entries(JSON.parse(read(CONFIG)).compilerOptions.paths).map(([name, [source]]) => [
    name,
    join(COMPILED, 'entry', source.replace(/\.ts$/, '')),
  ]),
);
const ENTRY_POINTS = [
  'index',
  'server',
  'testing',
  'testing-setup',
  'testing-simulate',
  'rx',
  'prom-client',
  'opentelemetry',
  'protocol',
];
/** These stay out of the shared files, so that only the commands and programs with TLS load them. */
const RARELY_NEEDED = /client.src.cli[\\/]|protocol.src.tls[\\/]|node.tls.credentials\.js$/;
/** It stays a file of its own, beside the entry point that imports it, so that users' bundlers see its `require` calls. */
const PROMETHEUS_REQUIRES = 'prometheus-requires.cjs';
const PACKAGE_COMMANDS = {
  zktxnlog: 'server/bin/zktxnlog.js',
  zksnapshot: 'server/bin/zksnapshot.js',
  zkcli: 'client/bin/zkcli.js',
};
const COMMANDS = { ...PACKAGE_COMMANDS, zkserver: 'entry/zkserver.js', zkconsole: 'entry/zkconsole.js' };
/** Shared code goes into one file for each package, `protocol` first: the others import it. */
const SHARED = ['protocol', 'client', 'server'].map((name, index) => ({
  name,
  test: (file) => new RegExp(`[\\\\/]${name}[\\\\/]src[\\\\/]`).test(file) && !RARELY_NEEDED.test(file),
  minShareCount: 2,
  priority: 3 - index,
}));

rmSync(toFile('dist'), { recursive: true, force: true });
compile();
const protocol = await import(new URL(`../${PACKAGES['zookeeper-protocol-ts']}.js`, import.meta.url));
const entryPoints = ['node-version', ...ENTRY_POINTS].map((name) => [name, `${COMPILED}/entry/${name}.js`]);
const commands = Object.entries(COMMANDS).map(([name, path]) => [`commands/${name}`, `${COMPILED}/${path}`]);
await joinCode([...entryPoints, ...commands], 'esm', 'dist');
await joinCode(entryPoints, 'cjs', 'dist/commonjs');
write('dist/commonjs/package.json', '{ "type": "commonjs" }\n');
for (const name of Object.keys(COMMANDS)) {
  write(`dist/${name}.js`, `#!/usr/bin/env node\nimport './node-version.js';\nimport './commands/${name}.js';\n`);
}
for (const name of ENTRY_POINTS) write(`dist/${name}.d.ts`, `export * from './commonjs/${name}.js';\n`);
copyDeclarations();
await buildConsolePage('dist/page');
// package.json leads older compilers here: they say that this file is not a module.
write('dist/needs-typescript-5.0-or-later.d.ts', '');
rmSync(toFile(COMPILED), { recursive: true });

function write(path, text) {
  mkdirSync(toFile(dirname(path)), { recursive: true });
  writeFileSync(toFile(path), text);
}

/** Types are not checked: a mistake in them must not keep anybody from installing a commit. */
function compile() {
  const { status } = spawnSync(process.execPath, [toFile('node_modules/typescript/bin/tsc'), '-p', toFile(CONFIG)], {
    stdio: 'inherit',
  });
  if (status !== 0) throw new Error('curator-ts could not be compiled');
  for (const path of Object.values(PACKAGE_COMMANDS))
    write(`${COMPILED}/${path}`, read(path).replaceAll('../dist/', '../src/'));
}

async function joinCode(files, format, folder) {
  const bundle = await rolldown({
    cwd: toFile(''),
    input: Object.fromEntries(files),
    platform: 'node',
    plugins: [inlineConstants(protocol), inlineNumbers, plainErrors, droppable, droppableCroner, functionsAsArrows],
    // On a busy machine, it would advise those who install the package to tune these plugins.
    checks: { bundlerTimings: false },
    external: [/^(croner|debug|retry|rxjs|@opentelemetry)\b/, `./${PROMETHEUS_REQUIRES}`],
    makeAbsoluteExternalsRelative: false,
    resolve: {
      alias: Object.fromEntries(Object.entries(PACKAGES).map(([name, path]) => [`${name}$`, toFile(`${path}.js`)])),
    },
  });
  await bundle.write({
    dir: toFile(folder),
    format,
    exports: 'named',
    keepNames: true,
    topLevelVar: true,
    comments: { jsdoc: false },
    chunkFileNames: 'shared/[name].js',
    codeSplitting: { groups: SHARED },
  });
  await bundle.close();
  write(`${folder}/${PROMETHEUS_REQUIRES}`, read(`recipes/src/telemetry/${PROMETHEUS_REQUIRES}`));
}

/** Copies the declarations that the entry points reach. Imports between the packages become relative. */
function copyDeclarations() {
  const files = ENTRY_POINTS.map((name) => `${COMPILED}/entry/${name}`);
  const seen = new Set(files);
  for (const file of files) {
    const toImported = (target) => {
      if (target.startsWith('.')) return join(dirname(file), target.replace(/\.ts$/, ''));
      return PACKAGES[target];
    };
    const text = read(`${file}.d.ts`)
      .replace(/^(import '.*;|\/\/# sourceMappingURL=.*)\n?/gm, '')
      .replace(/\b(from |import\()(['"])([^'"]+)\2/g, (match, before, quote, target) => {
        const imported = toImported(target);
        if (imported === undefined) return match;
        if (!seen.has(imported)) files.push(imported);
        seen.add(imported);
        const path = relative(dirname(toPublished(file)), toPublished(imported));
        return `${before}${quote}${path.startsWith('.') ? path : `./${path}`}.js${quote}`;
      });
    write(`${toPublished(file)}.d.ts`, text);
  }
}

/** `client/src/rx` becomes `dist/commonjs/client/rx`, and `entry/rx` becomes `dist/commonjs/rx`. */
function toPublished(path) {
  return join('dist/commonjs', path.slice(COMPILED.length).replace('/src/', '/').replace('/entry/', '/'));
}
