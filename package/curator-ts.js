/**
 * Makes the package `curator-ts`, the folder `dist`, out of the ES modules that `tsc -b` has written.
 *
 * - `dist`: ES modules and commands, joined into few files.
 * - `dist/commonjs`: the same entry points for `require`, and all declarations. The declarations beside the ES modules
 *   pass these on, so a client has one type, also in a program that is compiled partly as CommonJS.
 */
import { copyFileSync, existsSync, rmSync } from 'node:fs';
import { buildConsolePage, withPageFiles } from './console-page.js';
import { copyDeclarations } from './declarations.js';
import { read, toFile, write } from './files.js';
import { join } from './join.js';
import { entryPointsOf, manifestOf, SEPARATE_PACKAGES } from './manifests.js';

/** These stay out of the shared files, so that only the commands and programs with TLS load them. */
const RARELY_NEEDED = /client.dist.cli[\\/]|protocol.dist.tls[\\/]|node.tls.credentials\.js$/;
/** Shared code goes into one file for each package, `protocol` first: the others import it. */
const SHARED = ['protocol', 'client', 'server'].map((name, index) => ({
  name,
  test: (file) => file.startsWith(toFile(`${name}/dist/`)) && !RARELY_NEEDED.test(file),
  minShareCount: 2,
  priority: 3 - index,
}));
/** It stays a file of its own, beside the entry point that imports it, so that users' bundlers see its `require` calls. */
const PROMETHEUS_REQUIRES = 'prometheus-requires.cjs';

const { bin, dependencies, optionalDependencies, peerDependencies } = manifestOf('.');
const libraries = Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies });
const stems = entryPointsOf('package').map(({ stem }) => stem);
const entryPoints = ['node-version', ...stems].map((stem) => [stem, `package/dist/${stem}.js`]);
const commands = Object.keys(bin).map((name) => [`commands/${name}`, commandOf(name)]);

rmSync(toFile('dist'), { recursive: true, force: true });
await buildConsolePage();
await joinInto('dist', 'esm', [...entryPoints, ...commands]);
await joinInto('dist/commonjs', 'cjs', entryPoints);
write('dist/commonjs/package.json', '{ "type": "commonjs" }\n');
for (const [name, path] of Object.entries(bin)) {
  write(path, `#!/usr/bin/env node\nimport './node-version.js';\nimport './commands/${name}.js';\n`);
}
copyDeclarations(stems);
copyFileSync(toFile('node_modules/preact/LICENSE'), toFile('dist/LICENSE-preact'));

/** A command in `package/src` takes the place of a separate package's. */
function commandOf(name) {
  const candidates = [`package/dist/${name}.js`, ...SEPARATE_PACKAGES.map((folder) => `${folder}/bin/${name}.js`)];
  return candidates.find((path) => existsSync(toFile(path)));
}

async function joinInto(dir, format, files) {
  await join({
    input: Object.fromEntries(files),
    external: [new RegExp(`^(${libraries.join('|')})(/|$)`), `./${PROMETHEUS_REQUIRES}`],
    plugins: [withPageFiles],
    makeAbsoluteExternalsRelative: false,
    output: {
      dir,
      format,
      exports: 'named',
      topLevelVar: true,
      chunkFileNames: 'shared/[name].js',
      codeSplitting: { groups: SHARED },
    },
  });
  write(`${dir}/${PROMETHEUS_REQUIRES}`, read(`recipes/src/telemetry/${PROMETHEUS_REQUIRES}`));
}
