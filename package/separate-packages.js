/**
 * Completes the `dist` of the four separate packages, after `tsc -b`. It removes output whose source is gone, marks
 * `dist/commonjs` as CommonJS, and joins the server's own `zkserver`.
 */
import { existsSync, readdirSync, rmSync, statSync } from 'node:fs';
import { toFile, write } from './files.js';
import { join } from './join.js';
import { SEPARATE_PACKAGES } from './manifests.js';

for (const name of SEPARATE_PACKAGES) {
  for (const path of readdirSync(toFile(`${name}/dist`), { recursive: true })) {
    const [, stem, isCommonJs] = /^(?:commonjs[\\/])?(.*?)\.(?:d\.)?(c?)[jt]s(?:\.map)?$/.exec(path) ?? [];
    const hasSource = stem !== undefined && existsSync(toFile(`${name}/src/${stem}.${isCommonJs ? 'cjs' : 'ts'}`));
    const file = toFile(`${name}/dist/${path}`);
    if (!hasSource && statSync(file).isFile()) rmSync(file);
  }
  write(`${name}/dist/commonjs/package.json`, '{ "type": "commonjs" }\n');
}

await join({
  input: 'server/dist/node/zkserver/main.js',
  // These maps hold their sources, because some belong to the protocol's package.
  output: { dir: 'server/dist/zkserver', sourcemapExcludeSources: false },
});
