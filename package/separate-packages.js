/**
 * Completes the `dist` of the four separate packages, after `tsc -b`. It removes output whose source is gone, marks
 * `dist/commonjs` as CommonJS, joins the server's own `zkserver`, and shortens the source maps.
 */
import { existsSync, rmSync } from 'node:fs';
import { filesBelow, toFile, write } from './files.js';
import { join } from './join.js';
import { SEPARATE_PACKAGES } from './manifests.js';
import { keepOnlyLines } from './source-maps.js';

for (const name of SEPARATE_PACKAGES) {
  for (const path of filesBelow(`${name}/dist`)) {
    const [, stem, isCommonJs] = /^(?:commonjs\/)?(.*?)\.(?:d\.)?(c?)(?:ts|js|js\.map)$/.exec(path) ?? [];
    const hasSource = stem !== undefined && existsSync(toFile(`${name}/src/${stem}.${isCommonJs ? 'cjs' : 'ts'}`));
    if (!hasSource) rmSync(toFile(`${name}/dist/${path}`));
  }
  write(`${name}/dist/commonjs/package.json`, '{ "type": "commonjs" }\n');
}

await join({ input: 'server/dist/node/zkserver/main.js', output: { dir: 'server/dist/zkserver' } });
for (const name of SEPARATE_PACKAGES) keepOnlyLines(`${name}/dist`);
