/** `node test/tools/pack.js FOLDER PACKAGE...` packs our packages (`.`, `client`, …) into FOLDER, and prints the path of each tarball. */
import { execSync } from 'node:child_process';
import { resolve } from 'node:path';
import { toFile } from '../../package/files.js';
import { manifestOf } from '../../package/manifests.js';

const [folder, ...packages] = process.argv.slice(2);
const sources = packages.map((name) => `./${name}`);
// On Windows, npm is a script for the shell. In a variable, the folder needs no quotes.
const env = { ...process.env, npm_config_pack_destination: resolve(folder) };
execSync(`npm pack --silent ${sources.join(' ')}`, { cwd: toFile(''), env });
for (const { name, version } of packages.map(manifestOf)) console.log(resolve(folder, `${name}-${version}.tgz`));
