/**
 * A step of `build.js`, after `tsc -b`. It prepares each package's `dist` for publishing: it removes output
 * whose source is gone, and marks `dist/commonjs` as CommonJS. It also bundles the console's page and `zkserver`.
 */
import { existsSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'rolldown';
import { buildConsolePage } from './console-page.js';

const root = fileURLToPath(new URL('..', import.meta.url));
const filesBelow = (folder) =>
  readdirSync(folder, { recursive: true })
    .map((file) => join(folder, String(file)))
    .filter((file) => statSync(file).isFile());

for (const name of ['protocol', 'client', 'recipes', 'server']) {
  const dist = join(root, name, 'dist');
  for (const file of filesBelow(dist)) {
    const [, stem, isCommonJs] =
      /^(?:commonjs[\\/])?(.*?)\.(?:d\.)?(c?)[jt]s(?:\.map)?$/.exec(relative(dist, file)) ?? [];
    if (stem === undefined || !existsSync(join(root, name, 'src', `${stem}.${isCommonJs ? 'cjs' : 'ts'}`)))
      rmSync(file);
  }
  writeFileSync(join(dist, 'commonjs/package.json'), '{ "type": "commonjs" }\n');
}

await buildConsolePage('console/dist/page');

// Node loads a few large files much faster than hundreds of small ones.
await build({
  input: join(root, 'server/dist/node/zkserver/main.js'),
  platform: 'node',
  output: { dir: join(root, 'server/dist/zkserver'), keepNames: true, comments: { jsdoc: false } },
});
