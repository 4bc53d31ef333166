/** `node test/tools/pack.js FOLDER PACKAGE...` packs our packages (`.`, `client`, …) into FOLDER, and prints the path of each tarball. */
import { execFileSync } from 'node:child_process';
import { resolve } from 'node:path';
import { toFile } from '../../package/files.js';
import { manifestOf } from '../../package/manifests.js';

const [folder, ...packages] = process.argv.slice(2);
const sources = packages.map((name) => `./${name}`);
execFileSync('npm', ['pack', '--silent', '--pack-destination', resolve(folder), ...sources], { cwd: toFile('') });
for (const { name, version } of packages.map(manifestOf)) console.log(resolve(folder, `${name}-${version}.tgz`));
