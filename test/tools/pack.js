/** `node test/tools/pack.js FOLDER` packs `curator-ts` into FOLDER, and prints the path of the tarball. */
import { execSync } from 'node:child_process';
import { resolve } from 'node:path';
import { toFile } from '../../package/files.js';
import { manifestOf } from '../../package/manifests.js';

const folder = resolve(process.argv[2]);
// On Windows, npm is a script for the shell. In a variable, the folder needs no quotes.
execSync('npm pack --silent', { cwd: toFile(''), env: { ...process.env, npm_config_pack_destination: folder } });
const { name, version } = manifestOf('.');
console.log(resolve(folder, `${name}-${version}.tgz`));
